//! Handles control requests: validates each against the latest observation, persists the change, and responds.

use planner::{Action, Desired, Observed, rebalance, restore};

use super::control::{Request, Response};
use super::execute::{self, Executor};
use super::{capacity, move_list, spec_changes};
use planner::manual_moves::RequestedMove;

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    Refused(#[from] spec_changes::Refusal),
    #[error(transparent)]
    NotRestorable(#[from] restore::Refusal),
    #[error(transparent)]
    TooManyMoves(#[from] move_list::TooMany),
    #[error(transparent)]
    Failed(#[from] execute::Error),
}

/// An accepted request is only persisted here. The reconcile loop carries it out.
pub(crate) fn handle(executor: &mut Executor, observed: &Observed, request: Request) -> Response {
    match accept(executor, observed, request) {
        Ok(actions) => Response::Accepted { actions: actions.iter().map(ToString::to_string).collect() },
        Err(error) => Response::Refused { why: error.to_string() },
    }
}

/// Returns the first actions, if they are already known.
fn accept(executor: &mut Executor, observed: &Observed, request: Request) -> Result<Vec<Action>, Error> {
    let desired = executor.desired.clone();
    match request {
        Request::Scale { cells } => {
            store_spec(executor, &spec_changes::scale(&desired, observed, cells, capacity::cores())?)?
        }
        Request::Drain { cell } => store_spec(executor, &spec_changes::drain(&desired, observed, &cell)?)?,
        Request::Undrain { cell } => store_spec(executor, &spec_changes::undrain(&desired, observed, &cell)?)?,
        Request::Restore { order, era } => {
            // The record may have advanced since the observation.
            let observed = Observed { restore: executor.cluster.restore.clone(), ..observed.clone() };
            executor.record_restore(restore::begin(&observed, &order, era.get().into())?)?;
        }
        Request::Move { range, to } => {
            spec_changes::check_move(&desired, observed, range, &to)?;
            let mut moves = executor.cluster.moves.clone();
            moves.add(RequestedMove { range, to })?;
            executor.write(|cluster| cluster.moves = moves)?;
        }
        Request::Rebalance => {
            let actions = rebalance(&desired, observed);
            executor.write(|cluster| cluster.rebalancing = !actions.is_empty())?;
            return Ok(executor.cluster.moves.merge_into(actions, &desired, observed));
        }
        Request::CancelRebalance => executor.write(|cluster| cluster.rebalancing = false)?,
    }
    Ok(Vec::new())
}

fn store_spec(executor: &mut Executor, desired: &Desired) -> Result<(), execute::Error> {
    executor.write(|cluster| cluster.spec = desired.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::cluster_file::ClusterFile;
    use crate::local::data_dir::DataDir;
    use crate::local::example::{cell, observed, range};
    use crate::local::prepare::{StartOptions, prepare};

    fn executor() -> (tempfile::TempDir, Executor) {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(temp.path()).unwrap();
        let flags = crds::chat_cluster::Spec { cells: Some(2), ..Default::default() };
        let executor = prepare(dir, StartOptions { flags, ..StartOptions::default() }, |_| true).unwrap().executor;
        (temp, executor)
    }

    fn accepted() -> Response {
        Response::Accepted { actions: Vec::new() }
    }

    #[tokio::test]
    async fn an_accepted_request_is_persisted_and_applied_at_once() {
        let (_temp, mut executor) = executor();
        let observation = observed(&[("c0", &["0-10000000000000000"]), ("c1", &[])]);
        let mut submit = |request| handle(&mut executor, &observation, request);
        assert_eq!(submit(Request::Scale { cells: 3 }), accepted());
        assert_eq!(submit(Request::Drain { cell: cell("c0") }), accepted());
        assert_eq!(submit(Request::Move { range: range("0-10"), to: cell("c1") }), accepted());
        assert_eq!((executor.desired.cells(), executor.desired.offline.len()), (3, 1));
        let written = ClusterFile::read(&executor.dir).unwrap().unwrap();
        assert_eq!(written.desired().unwrap(), executor.desired);
        assert_eq!(written.moves.wanted(), [RequestedMove { range: range("0-10"), to: cell("c1") }]);
    }

    #[tokio::test]
    async fn a_refused_request_changes_nothing() {
        let (_temp, mut executor) = executor();
        let observation = observed(&[("c0", &["0-10000000000000000"])]);
        let before = ClusterFile::read(&executor.dir).unwrap();
        let from_nothing =
            restore::Order { cells: [(cell("c0"), restore::Source::Nothing)].into(), ..restore::Order::default() };
        for request in [
            Request::Scale { cells: 0 },
            Request::Drain { cell: cell("c9") },
            Request::Undrain { cell: cell("c9") },
            Request::Restore { order: from_nothing, era: cell_types::Era::ZERO },
            Request::Move { range: range("0-10"), to: cell("c1") },
        ] {
            let response = handle(&mut executor, &observation, request);
            assert!(matches!(response, Response::Refused { .. }), "{response:?}");
        }
        assert_eq!(ClusterFile::read(&executor.dir).unwrap(), before);
    }
}
