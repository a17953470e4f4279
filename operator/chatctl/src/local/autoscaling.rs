//! Runs the planner's autoscaler for a local cluster.

use std::io;

use crds::chat_cluster::Spec;
use operator_terminal::amount::counted;
use planner::autoscale::{self, Decision, Outcome, State};
use planner::{Desired, Observed};
use serde::Serialize;

use super::execute::Executor;
use super::prepare::StartOptions;
use super::report::Report;
use super::view::View;
use super::{capacity, clock};

/// The autoscaler of one run of `up`.
#[derive(Default)]
pub(super) struct Autoscaler {
    /// The last line about a step that is not taken. It is printed again only after another step or line.
    reported: Option<String>,
}

impl Autoscaler {
    /// Stores the next state. The executor's desired state then has the chosen number of cells.
    pub(super) fn step<W: io::Write>(
        &mut self,
        executor: &mut Executor,
        observed: &Observed,
        now_s: u64,
        report: &mut Report<W>,
    ) {
        match advance(executor, observed, now_s) {
            Ok(Outcome::Steady | Outcome::Waiting | Outcome::LoadUnknown | Outcome::Concentrated) => {}
            Ok(step @ Outcome::Step(_)) => {
                report.line(&format!("autoscaling: {step}"));
                self.reported = None;
            }
            Ok(obstacle @ (Outcome::AtMaximum | Outcome::Held(_))) => self.report_once(obstacle.to_string(), report),
            // The next step of `up` tries again.
            Err(error) => self.report_once(error.to_string(), report),
        }
    }

    fn report_once<W: io::Write>(&mut self, text: String, report: &mut Report<W>) {
        if self.reported.as_ref() != Some(&text) {
            report.line(&format!("autoscaling: {text}"));
            self.reported = Some(text);
        }
    }
}

fn advance(executor: &mut Executor, observed: &Observed, now_s: u64) -> anyhow::Result<Outcome> {
    let stored = executor.cluster.autoscaling;
    autoscale::resume(&mut executor.desired, observed, stored);
    let Decision { state, outcome } = autoscale::decide(&executor.desired, observed, stored, now_s);
    if let Some(state) = state.filter(|state| state.cells > executor.desired.cells()) {
        capacity::check(state.cells, executor.desired.replicas, capacity::cores())?;
    }
    if state != stored {
        executor.write(|cluster| cluster.autoscaling = state)?;
    }
    Ok(outcome)
}

/// Chooses the number of cells with which `up` starts, and returns a note for the administrator.
///
/// Turning autoscaling off keeps the current number, unless the same start names another.
pub(super) fn resume(
    desired: &mut Desired,
    before: Option<&Desired>,
    stored: Option<State>,
    observed: &Observed,
    options: &StartOptions,
) -> Result<Option<String>, planner::Error> {
    let requested = options.flags.cells.or(options.file.as_ref().and_then(|file| file.spec.cells));
    if let Some(before) = before.filter(|before| before.autoscaling.is_some() && desired.autoscaling.is_none()) {
        *desired = Spec { cells: requested.or(Some(before.cells())), ..Spec::default() }.over(desired)?;
        return Ok(Some(format!("autoscaling is off; the cluster is set to {}", counted(desired.cells(), "cell"))));
    }
    autoscale::resume(desired, observed, stored);
    let cells = desired.cells();
    Ok(requested.filter(|requested| *requested != cells).map(|requested| {
        let chosen = counted(cells, "cell");
        format!("spec.cells ({requested}) is only the initial number: spec.autoscaling is set, and has chosen {chosen}")
    }))
}

/// `autoscaling` in the output of `chatctl status`.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Summary {
    pub(crate) desired_cells: u32,
    pending_cells: Option<u32>,
    pub(crate) message: String,
}

impl View {
    /// None while autoscaling is off.
    pub(crate) fn autoscaling(&self) -> Option<Summary> {
        let stored = self.desired.autoscaling.and(self.cluster.autoscaling)?;
        let decision = autoscale::decide(&self.desired, &self.observed, Some(stored), clock::unix_seconds());
        Some(Summary {
            desired_cells: self.desired.cells(),
            pending_cells: stored.pending.map(|pending| pending.cells),
            message: decision.outcome.to_string(),
        })
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{Epoch, KeyRange, RangeLoad};

    use super::*;
    use crate::local::cluster_file::ClusterFile;
    use crate::local::control::{Request, Response};
    use crate::local::example::{observed, status};
    use crate::local::prepare::{Prepared, prepare};
    use crate::local::requests;

    const AUTOSCALED: &str = "{ cells: 1, replicas: 1, capacity: { messagesPerSecond: 100 }, \
        autoscaling: { maxCells: 4, scaleUpAfterS: 60 } }";

    fn up(data: &tempfile::TempDir, spec: &str) -> Prepared {
        let text =
            format!("apiVersion: chatcells.dev/v1alpha1\nkind: ChatCluster\nmetadata: {{ name: a }}\nspec: {spec}");
        let options = StartOptions { file: Some(crds::from_yaml(&text).unwrap()), ..StartOptions::default() };
        prepare(crate::local::data_dir::DataDir::create(data.path()).unwrap(), options, |_| true).unwrap()
    }

    /// The lines of one step in which the only cell is full.
    fn overloaded_at(executor: &mut Executor, now_s: u64) -> String {
        let mut observation = observed(&[("c0", &["0-10000000000000000"])]);
        status(&mut observation, "c0").loads = vec![RangeLoad {
            range: KeyRange::ALL,
            epoch: Epoch::new(1),
            millimessages_per_s: 100_000,
            peak_millimessages_per_s: 0,
            bytes: 0,
            sessions: 0,
            middle: None,
        }];
        let mut lines = Vec::new();
        Autoscaler::default().step(executor, &observation, now_s, &mut Report::new(&mut lines));
        String::from_utf8(lines).unwrap()
    }

    fn scaled_to_two(data: &tempfile::TempDir) -> Executor {
        assert_eq!(overloaded_at(&mut up(data, AUTOSCALED).executor, 1_000), "");
        let mut executor = up(data, AUTOSCALED).executor;
        assert_eq!(overloaded_at(&mut executor, 1_059), "");
        let line = overloaded_at(&mut executor, 1_060);
        assert!(line.starts_with("autoscaling: scaling up from 1 to 2 cells: "), "{line}");
        executor
    }

    #[tokio::test]
    async fn the_timer_and_the_chosen_number_survive_a_restart_and_the_spec_stays() {
        let data = tempfile::tempdir().unwrap();
        drop(scaled_to_two(&data));
        let Prepared { executor, notes } = up(&data, AUTOSCALED);
        assert_eq!(executor.desired.cells(), 2);
        assert!(notes.iter().any(|note| note.contains("only the initial number")), "{notes:?}");
        let stored = ClusterFile::read(&executor.dir).unwrap().unwrap();
        assert_eq!((stored.spec.cells, stored.desired().unwrap().cells()), (Some(1), 2));
    }

    #[tokio::test]
    async fn scale_is_refused() {
        let data = tempfile::tempdir().unwrap();
        let mut executor = up(&data, AUTOSCALED).executor;
        let answer = requests::handle(&mut executor, &Observed::default(), Request::Scale { cells: 3 });
        assert_eq!(answer, Response::Refused { why: crds::autoscaling::SCALE_REFUSAL.to_owned() });
    }

    #[tokio::test]
    async fn turning_it_off_keeps_the_cells_unless_a_number_is_given() {
        for (spec, cells) in [("{ autoscaling: null }", 2), ("{ autoscaling: null, cells: 1 }", 1)] {
            let data = tempfile::tempdir().unwrap();
            drop(scaled_to_two(&data));
            let mut executor = up(&data, spec).executor;
            overloaded_at(&mut executor, 9_000);
            assert_eq!(
                (executor.desired.cells(), ClusterFile::read(&executor.dir).unwrap().unwrap().autoscaling),
                (cells, None),
                "{spec}"
            );
        }
    }
}
