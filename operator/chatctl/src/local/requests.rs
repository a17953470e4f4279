//! Handles control requests: validates each against the latest observation, persists the change, and responds.

use operator_plan::{Action, Desired, Observed, rebalance, restore};

use super::control::{Answer, Request};
use super::execute::{self, Executor};
use super::{capacity, move_list, wish};
use operator_plan::asked::WantedMove;

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    Refused(#[from] wish::Refusal),
    #[error(transparent)]
    NotRestorable(#[from] restore::Refusal),
    #[error(transparent)]
    TooManyMoves(#[from] move_list::TooMany),
    #[error(transparent)]
    Failed(#[from] execute::Error),
}

/// An accepted request is only persisted here. The reconcile loop carries it out.
pub(crate) fn answer(executor: &mut Executor, observed: &Observed, request: Request) -> Answer {
    match take(executor, observed, request) {
        Ok(actions) => Answer::Accepted { actions: actions.iter().map(ToString::to_string).collect() },
        Err(error) => Answer::Refused { why: error.to_string() },
    }
}

/// Returns the first actions, if they are already known.
fn take(executor: &mut Executor, observed: &Observed, request: Request) -> Result<Vec<Action>, Error> {
    let desired = executor.desired.clone();
    match request {
        Request::Scale { cells } => want(executor, &wish::scale(&desired, observed, cells, capacity::cores())?)?,
        Request::Drain { cell } => want(executor, &wish::drain(&desired, observed, &cell)?)?,
        Request::Undrain { cell } => want(executor, &wish::undrain(&desired, observed, &cell)?)?,
        Request::Restore { order, era } => {
            // The record may have advanced since the observation.
            let observed = Observed { restore: executor.cluster.restore.clone(), ..observed.clone() };
            executor.record_restore(restore::begin(&observed, &order, era.get().into())?)?;
        }
        Request::Move { range, to } => {
            wish::check_move(&desired, observed, range, &to)?;
            let mut moves = executor.cluster.moves.clone();
            moves.add(WantedMove { range, to })?;
            executor.write(|cluster| cluster.moves = moves)?;
        }
        Request::Rebalance => {
            let actions = rebalance(&desired, observed);
            executor.write(|cluster| cluster.rebalancing = !actions.is_empty())?;
            return Ok(executor.cluster.moves.over(actions, &desired, observed));
        }
        Request::CancelRebalance => executor.write(|cluster| cluster.rebalancing = false)?,
    }
    Ok(Vec::new())
}

fn want(executor: &mut Executor, desired: &Desired) -> Result<(), execute::Error> {
    executor.write(|cluster| cluster.spec = desired.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::cluster_file::ClusterFile;
    use crate::local::data_dir::DataDir;
    use crate::local::example::{cell, observed, range};
    use crate::local::prepare::{Ask, prepare};

    fn executor() -> (tempfile::TempDir, Executor) {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(temp.path()).unwrap();
        let flags = crds::chat_cluster::Spec { cells: Some(2), ..Default::default() };
        let executor = prepare(dir, Ask { flags, ..Ask::default() }, |_| true).unwrap().executor;
        (temp, executor)
    }

    fn accepted() -> Answer {
        Answer::Accepted { actions: Vec::new() }
    }

    #[tokio::test]
    async fn what_is_accepted_is_written_down_and_known_at_once() {
        let (_temp, mut executor) = executor();
        let seen = observed(&[("c0", &["0-10000000000000000"]), ("c1", &[])]);
        let mut ask = |request| answer(&mut executor, &seen, request);
        assert_eq!(ask(Request::Scale { cells: 3 }), accepted());
        assert_eq!(ask(Request::Drain { cell: cell("c0") }), accepted());
        assert_eq!(ask(Request::Move { range: range("0-10"), to: cell("c1") }), accepted());
        assert_eq!((executor.desired.cells(), executor.desired.offline.len()), (3, 1));
        let written = ClusterFile::read(&executor.dir).unwrap().unwrap();
        assert_eq!(written.desired().unwrap(), executor.desired);
        assert_eq!(written.moves.wanted(), [WantedMove { range: range("0-10"), to: cell("c1") }]);
    }

    #[tokio::test]
    async fn what_is_refused_changes_nothing() {
        let (_temp, mut executor) = executor();
        let seen = observed(&[("c0", &["0-10000000000000000"])]);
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
            let answered = answer(&mut executor, &seen, request);
            assert!(matches!(answered, Answer::Refused { .. }), "{answered:?}");
        }
        assert_eq!(ClusterFile::read(&executor.dir).unwrap(), before);
    }
}
