//! The output of `up`: one line for each step, and then nothing until the state changes.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use cell_types::ReplicaName;
use operator_terminal::amount::counted;
use planner::{Action, ConditionKind, Health, Verb};
use tokio::time::Instant;

use super::background_writer::BackgroundWriter;
use super::processes::Exited;

/// Problems that clear within this time, such as an election or a restart, are not reported.
const GRACE_PERIOD: Duration = Duration::from_secs(3);

/// Prints lines without repeating them.
pub(crate) struct Report<W> {
    out: W,
    started: BTreeSet<ReplicaName>,
    /// The lines that were printed since the cluster was last healthy and idle.
    printed: BTreeSet<String>,
    ready: Ready,
    unhealthy_since: Option<Instant>,
    /// The reason of `StorageLow`, while it is true.
    storage_low: Option<&'static str>,
}

#[derive(PartialEq, Eq)]
enum Ready {
    NotYet,
    Yes,
    Lost,
}

impl Report<BackgroundWriter> {
    pub(crate) fn to_stdout() -> io::Result<Self> {
        BackgroundWriter::spawn(io::stdout()).map(Self::new)
    }
}

impl<W: Write> Report<W> {
    pub(super) fn new(out: W) -> Self {
        Self {
            out,
            started: BTreeSet::new(),
            printed: BTreeSet::new(),
            ready: Ready::NotYet,
            unhealthy_since: None,
            storage_low: None,
        }
    }

    pub(crate) fn line(&mut self, text: &str) {
        // `up` continues even if its output is closed.
        drop(self.out.write_all(format!("{text}\n").as_bytes()));
    }

    /// Prints a line that is not repeated until the cluster has been healthy and idle in between.
    pub(crate) fn line_once(&mut self, text: &str) {
        if self.printed.insert(text.to_owned()) {
            self.line(text);
        }
    }

    /// Deduplicates by the verb alone, because the reason may contain numbers that change between passes.
    fn action_once(&mut self, action: &Action) {
        if self.printed.insert(action.verb.to_string()) {
            self.line(&action.to_string());
        }
    }

    pub(crate) fn exited(&mut self, exited: &Exited, log: &Path) {
        let Exited { replica, status, restart_in: again_in } = exited;
        self.printed.remove(&format!("starting {replica} again"));
        let (seconds, log) = (again_in.as_secs_f64(), log.display());
        self.line(&format!("{replica} exited ({status}), see {log}; restarting in {seconds:.1} s"));
    }

    /// Reports an action before it is performed.
    pub(crate) fn action(&mut self, action: &Action) {
        match &action.verb {
            Verb::StartReplica { replica } => {
                let again = if self.started.insert(replica.clone()) { "" } else { " again" };
                self.line_once(&format!("starting {replica}{again}"));
            }
            Verb::RecordInitialMembers(record) => {
                self.line(&format!(
                    "bootstrapping cell {} ({})",
                    record.cell,
                    counted(record.initial_members.len(), "replica")
                ));
            }
            Verb::StopReplica { .. }
            | Verb::RestartReplica { .. }
            | Verb::ReplaceReplica { .. }
            | Verb::ReleaseVolume { .. }
            | Verb::TransferLeadership { .. }
            | Verb::SetVoters { .. }
            | Verb::Split { .. }
            | Verb::Merge { .. }
            | Verb::Move { .. }
            | Verb::AbortMove { .. }
            | Verb::Activate { .. }
            | Verb::Decommission { .. }
            | Verb::Promote { .. }
            | Verb::RecordRestore(_)
            | Verb::RestoreStep { .. }
            | Verb::Load { .. }
            | Verb::RepeatErasure { .. }
            | Verb::ConfirmDecommission { .. }
            | Verb::ForgetCell { .. } => self.action_once(action),
            Verb::Bootstrap { .. } | Verb::ConfirmBootstrap { .. } | Verb::Wait { .. } | Verb::Blocked { .. } => {}
        }
    }

    /// Reports the health after each pass. Returns true when the cluster is ready for the first time.
    pub(crate) fn health(&mut self, health: &Health, actions: &[Action]) -> bool {
        if health.is_ready() && actions.is_empty() {
            self.printed.clear();
        }
        self.report_lasting_problems(health, actions);
        self.warn_of_storage(health);
        if health.is_ready() {
            let before = std::mem::replace(&mut self.ready, Ready::Yes);
            if before == Ready::Lost {
                self.line("ready again");
            }
            return before == Ready::NotYet;
        }
        false
    }

    fn warn_of_storage(&mut self, health: &Health) {
        let low =
            health.conditions.iter().find(|condition| condition.kind == ConditionKind::StorageLow && condition.holds);
        let before = std::mem::replace(&mut self.storage_low, low.map(|low| low.reason));
        if let Some(low) = low.filter(|low| before != Some(low.reason)) {
            self.line(&format!("warning: {}", low.message));
        }
    }

    fn report_lasting_problems(&mut self, health: &Health, actions: &[Action]) {
        let blocked = actions.iter().find(|action| matches!(action.verb, Verb::Blocked { .. }));
        if health.is_ready() && blocked.is_none() {
            self.unhealthy_since = None;
            return;
        }
        let since = *self.unhealthy_since.get_or_insert_with(Instant::now);
        if since.elapsed() < GRACE_PERIOD {
            return;
        }
        if let Some(action) = blocked {
            self.line_once(&format!("BLOCKED: {}", action.why));
            if let Verb::Blocked { remedy: clears, .. } = &action.verb {
                self.line_once(&format!("         {clears}."));
            }
        } else if self.ready == Ready::Yes {
            self.ready = Ready::Lost;
            let why = health.conditions.iter().find(|condition| condition.kind == ConditionKind::Ready);
            self.line(&format!("not ready: {}", why.map_or("", |condition| condition.message.as_str())));
        } else if let Some(action) = actions.iter().find(|action| matches!(action.verb, Verb::Wait { .. })) {
            self.line_once(&format!("waiting: {}", action.why));
        }
    }
}

#[cfg(test)]
mod tests {
    use planner::{Condition, action::Gate};

    use super::*;

    fn health(ready: bool) -> Health {
        let ready =
            Condition { kind: ConditionKind::Ready, holds: ready, reason: "X", message: "c0 has no leader".into() };
        Health { conditions: vec![ready] }
    }

    fn action(verb: Verb) -> Action {
        Action { verb, why: "because".into() }
    }

    fn printed(report: &Report<Vec<u8>>) -> Vec<&str> {
        std::str::from_utf8(&report.out).unwrap().lines().collect()
    }

    #[tokio::test(start_paused = true)]
    async fn a_transient_problem_is_not_reported() {
        let mut report = Report::new(Vec::new());
        assert!(report.health(&health(true), &[]), "ready for the first time");
        assert!(!report.health(&health(false), &[]));
        tokio::time::advance(GRACE_PERIOD / 2).await;
        assert!(!report.health(&health(true), &[]));
        assert!(printed(&report).is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn a_lasting_problem_and_its_recovery_are_each_reported_once() {
        let mut report = Report::new(Vec::new());
        report.health(&health(true), &[]);
        for _ in 0..4 {
            report.health(&health(false), &[]);
            tokio::time::advance(GRACE_PERIOD).await;
        }
        report.health(&health(true), &[]);
        assert_eq!(printed(&report), ["not ready: c0 has no leader", "ready again"]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_block_is_reported_with_its_remedy() {
        let mut report = Report::new(Vec::new());
        let verb = Verb::Blocked {
            gate: Gate::QuorumLost,
            object: planner::Object::Cell("c0".parse().unwrap()),
            remedy: "Put it back".into(),
        };
        for _ in 0..3 {
            report.health(&health(false), &[action(verb.clone())]);
            tokio::time::advance(GRACE_PERIOD).await;
        }
        assert_eq!(printed(&report), ["BLOCKED: because", "         Put it back."]);
    }

    #[test]
    fn an_action_is_reported_once_although_its_reason_changes() {
        let mut report = Report::new(Vec::new());
        let verb = Verb::Decommission { cell: "c1".parse().unwrap(), leader: "c1-0".parse().unwrap() };
        for why in ["it owns nothing", "it has owned nothing for 2 s"] {
            report.action(&Action { verb: verb.clone(), why: why.into() });
        }
        assert_eq!(printed(&report), ["decommission c1: it owns nothing"]);
    }

    #[test]
    fn a_replica_is_started_and_then_started_again() {
        let mut report = Report::new(Vec::new());
        let start = action(Verb::StartReplica { replica: "c0-0".parse().unwrap() });
        (0..3).for_each(|_| report.action(&start));
        assert_eq!(printed(&report), ["starting c0-0", "starting c0-0 again"]);
    }
}
