//! The output of `up`: one line for each step, and then nothing until the state changes.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use cell_types::ReplicaName;
use operator_plan::{Action, ConditionKind, Health, Verb};
use operator_show::amount::counted;
use tokio::time::Instant;

use super::outlet::Outlet;
use super::processes::Ended;

/// Problems that clear within this time, such as an election or a restart, are not reported.
const PATIENCE: Duration = Duration::from_secs(3);

/// Prints lines without repeating them.
pub(crate) struct Report<W> {
    out: W,
    started: BTreeSet<ReplicaName>,
    /// The lines that were printed since the cluster was last healthy and idle.
    said: BTreeSet<String>,
    ready: Ready,
    unwell_since: Option<Instant>,
    /// The reason of `StorageLow`, while it is true.
    storage_low: Option<&'static str>,
}

#[derive(PartialEq, Eq)]
enum Ready {
    NotYet,
    Yes,
    NoMore,
}

impl Report<Outlet> {
    pub(crate) fn to_stdout() -> io::Result<Self> {
        Outlet::to(io::stdout()).map(Self::new)
    }
}

impl<W: Write> Report<W> {
    pub(super) fn new(out: W) -> Self {
        Self {
            out,
            started: BTreeSet::new(),
            said: BTreeSet::new(),
            ready: Ready::NotYet,
            unwell_since: None,
            storage_low: None,
        }
    }

    pub(crate) fn line(&mut self, text: &str) {
        // `up` continues even if its output is closed.
        drop(self.out.write_all(format!("{text}\n").as_bytes()));
    }

    /// Prints a line that is not repeated until the cluster has been healthy and idle in between.
    pub(crate) fn line_once(&mut self, text: &str) {
        if self.said.insert(text.to_owned()) {
            self.line(text);
        }
    }

    /// Deduplicates by the verb alone, because the reason may contain numbers that change between passes.
    fn action_once(&mut self, action: &Action) {
        if self.said.insert(action.verb.to_string()) {
            self.line(&action.to_string());
        }
    }

    pub(crate) fn ended(&mut self, ended: &Ended, log: &Path) {
        let Ended { replica, status, again_in } = ended;
        self.said.remove(&format!("starting {replica} again"));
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
            Verb::RecordFounders(record) => {
                self.line(&format!(
                    "bootstrapping cell {} ({})",
                    record.cell,
                    counted(record.founders.len(), "replica")
                ));
            }
            Verb::StopReplica { .. }
            | Verb::RestartReplica { .. }
            | Verb::ReplaceReplica { .. }
            | Verb::SetVolumeAside { .. }
            | Verb::HandOver { .. }
            | Verb::SetVoters { .. }
            | Verb::Split { .. }
            | Verb::Merge { .. }
            | Verb::Move { .. }
            | Verb::TakeBack { .. }
            | Verb::Activate { .. }
            | Verb::Retire { .. }
            | Verb::RecordRestore(_)
            | Verb::RestoreStep { .. }
            | Verb::Load { .. }
            | Verb::RepeatErasure { .. }
            | Verb::ConfirmEnd { .. }
            | Verb::ForgetCell { .. } => self.action_once(action),
            Verb::Found { .. } | Verb::ConfirmFounding { .. } | Verb::Wait { .. } | Verb::Blocked { .. } => {}
        }
    }

    /// Reports the health after each pass. Returns true when the cluster is ready for the first time.
    pub(crate) fn health(&mut self, health: &Health, actions: &[Action]) -> bool {
        if health.is_ready() && actions.is_empty() {
            self.said.clear();
        }
        self.say_what_lasts(health, actions);
        self.warn_of_storage(health);
        if health.is_ready() {
            let before = std::mem::replace(&mut self.ready, Ready::Yes);
            if before == Ready::NoMore {
                self.line("ready again");
            }
            return before == Ready::NotYet;
        }
        false
    }

    fn warn_of_storage(&mut self, health: &Health) {
        let low = health.conditions.iter().find(|one| one.kind == ConditionKind::StorageLow && one.holds);
        let before = std::mem::replace(&mut self.storage_low, low.map(|low| low.reason));
        if let Some(low) = low.filter(|low| before != Some(low.reason)) {
            self.line(&format!("warning: {}", low.message));
        }
    }

    fn say_what_lasts(&mut self, health: &Health, actions: &[Action]) {
        let blocked = actions.iter().find(|action| matches!(action.verb, Verb::Blocked { .. }));
        if health.is_ready() && blocked.is_none() {
            self.unwell_since = None;
            return;
        }
        let since = *self.unwell_since.get_or_insert_with(Instant::now);
        if since.elapsed() < PATIENCE {
            return;
        }
        if let Some(action) = blocked {
            self.line_once(&format!("BLOCKED: {}", action.why));
            if let Verb::Blocked { clears, .. } = &action.verb {
                self.line_once(&format!("         {clears}."));
            }
        } else if self.ready == Ready::Yes {
            self.ready = Ready::NoMore;
            let why = health.conditions.iter().find(|condition| condition.kind == ConditionKind::Ready);
            self.line(&format!("not ready: {}", why.map_or("", |condition| condition.message.as_str())));
        } else if let Some(action) = actions.iter().find(|action| matches!(action.verb, Verb::Wait { .. })) {
            self.line_once(&format!("waiting: {}", action.why));
        }
    }
}

#[cfg(test)]
mod tests {
    use operator_plan::{Condition, action::Gate};

    use super::*;

    fn health(ready: bool) -> Health {
        let ready =
            Condition { kind: ConditionKind::Ready, holds: ready, reason: "X", message: "c0 has no leader".into() };
        Health { conditions: vec![ready] }
    }

    fn action(verb: Verb) -> Action {
        Action { verb, why: "because".into() }
    }

    fn said(report: &Report<Vec<u8>>) -> Vec<&str> {
        std::str::from_utf8(&report.out).unwrap().lines().collect()
    }

    #[tokio::test(start_paused = true)]
    async fn what_passes_quickly_is_not_said() {
        let mut report = Report::new(Vec::new());
        assert!(report.health(&health(true), &[]), "ready for the first time");
        assert!(!report.health(&health(false), &[]));
        tokio::time::advance(PATIENCE / 2).await;
        assert!(!report.health(&health(true), &[]));
        assert!(said(&report).is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn what_lasts_is_said_once_and_so_is_its_end() {
        let mut report = Report::new(Vec::new());
        report.health(&health(true), &[]);
        for _ in 0..4 {
            report.health(&health(false), &[]);
            tokio::time::advance(PATIENCE).await;
        }
        report.health(&health(true), &[]);
        assert_eq!(said(&report), ["not ready: c0 has no leader", "ready again"]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_block_is_said_loudly_with_what_clears_it() {
        let mut report = Report::new(Vec::new());
        let verb = Verb::Blocked {
            gate: Gate::QuorumLost,
            object: operator_plan::Object::Cell("c0".parse().unwrap()),
            clears: "Put it back".into(),
        };
        for _ in 0..3 {
            report.health(&health(false), &[action(verb.clone())]);
            tokio::time::advance(PATIENCE).await;
        }
        assert_eq!(said(&report), ["BLOCKED: because", "         Put it back."]);
    }

    #[test]
    fn a_move_is_said_once_though_its_reason_changes() {
        let mut report = Report::new(Vec::new());
        let verb = Verb::Retire { cell: "c1".parse().unwrap(), leader: "c1-0".parse().unwrap() };
        for why in ["it owns nothing", "it has owned nothing for 2 s"] {
            report.action(&Action { verb: verb.clone(), why: why.into() });
        }
        assert_eq!(said(&report), ["decommission c1: it owns nothing"]);
    }

    #[test]
    fn a_replica_is_started_and_then_started_again() {
        let mut report = Report::new(Vec::new());
        let start = action(Verb::StartReplica { replica: "c0-0".parse().unwrap() });
        (0..3).for_each(|_| report.action(&start));
        assert_eq!(said(&report), ["starting c0-0", "starting c0-0 again"]);
    }
}
