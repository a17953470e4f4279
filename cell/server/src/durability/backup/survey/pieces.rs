//! For the store `cells`: decides whether the pieces of the newest chain are good enough. It repairs missing and damaged ones.

use std::collections::BTreeSet;
use std::time::Duration;

use cell_backup::cells::{Depth, Problem, Report};
use cell_backup::{Chain, Code, Holder, HolderState, Holders};
use cell_types::ReplicaName;
use tokio::time::Instant;

use crate::durability::backup::Destination;
use crate::durability::backup::error::Error;
use crate::durability::backup::leader::Leader;
use crate::durability::backup::ledger::{Defect, Placement};
use crate::durability::backup::session::Session;

/// The replicas of a new cell start within this time of each other, and one base should use them all.
const BETTER_CODE_DELAY: Duration = Duration::from_secs(3);

/// Tracks the conditions that matter only if they persist.
#[derive(Default)]
pub(super) struct PieceWatch {
    /// When missing pieces are rebuilt.
    missing_until: Option<Instant>,
    weak_until: Option<Instant>,
    checked_at: Option<Instant>,
}

/// The holders at the time of a check.
struct Volumes<'a> {
    holders: &'a [Holder],
    best_code: Option<Code>,
    replace_after: Duration,
}

impl PieceWatch {
    /// Whether a delay has ended since the last check.
    pub(super) fn is_due(&self) -> bool {
        let has_ended = |until: Instant| Some(until) > self.checked_at && until <= Instant::now();
        self.missing_until.into_iter().chain(self.weak_until).any(has_ended)
    }

    pub(super) async fn check(
        &mut self,
        leader: &Leader,
        session: &Session,
        chain: &Chain,
    ) -> Result<Option<Defect>, Error> {
        let Some(cells) = &session.cells else { return Ok(None) };
        let holders = leader.parts.pieces.holders();
        let mut report = cells.check(&chain.names(), Depth::Listing).await?;
        let is_damaged = report.problems.iter().any(|problem| matches!(problem, Problem::Damaged { .. }));
        // A better code needs a new base anyway.
        let is_due = is_damaged || self.missing_until.is_some_and(|until| until <= Instant::now());
        if is_due
            && !report.problems.is_empty()
            && cells.best_code() <= report.code
            && cells.repair(&chain.names()).await?
        {
            tracing::info!(problem = %report.problems[0], "rebuilt pieces of the backup");
            report = cells.check(&chain.names(), Depth::Listing).await?;
        }
        let volumes =
            Volumes { holders: &holders, best_code: cells.best_code(), replace_after: leader.settings.replace_after };
        let defect = self.evaluate(&report, &volumes, Instant::now());
        // A holder that does not respond may have the missing pieces.
        let placement = report.problems.is_empty().then_some(Placement { holders, replicas: report.holders });
        let mut ledger = leader.ledger();
        if ledger.base().is_some_and(|base| base.at.index == chain.base.index) {
            (ledger.code, ledger.placement) = (report.code, placement);
        }
        Ok(defect)
    }

    fn evaluate(&mut self, report: &Report, volumes: &Volumes<'_>, now: Instant) -> Option<Defect> {
        let persists = |until: &mut Option<Instant>, holds: bool, delay| {
            *until = holds.then(|| until.unwrap_or(now + delay));
            until.is_some_and(|until| until <= now)
        };
        let is_damage = |problem: &&Problem| matches!(problem, Problem::Damaged { .. });
        let is_missing = report.problems.iter().any(|problem| !is_damage(&problem));
        let stays_missing = persists(&mut self.missing_until, is_missing, volumes.replace_after);
        let stays_weak = persists(&mut self.weak_until, volumes.best_code > report.code, BETTER_CODE_DELAY);
        self.checked_at = Some(now);

        let unreadable = report.problems.iter().find(|problem| matches!(problem, Problem::Unreadable { .. }));
        let retires =
            |holder: &Holder| holder.state == HolderState::Retiring && report.holders.contains(&holder.replica);
        if let Some(problem) = unreadable.filter(|_| stays_missing) {
            Some(Defect::Broken(problem.to_string()))
        } else if let Some(problem) = report.problems.iter().find(is_damage) {
            Some(Defect::DamagedPiece(problem.to_string()))
        } else if stays_missing {
            Some(Defect::Misplaced("pieces are missing"))
        } else if volumes.holders.iter().any(retires) {
            Some(Defect::Misplaced("a cell that holds pieces is being decommissioned"))
        } else {
            stays_weak.then_some(Defect::Misplaced("a better code is possible"))
        }
    }
}

/// The replicas whose volumes the backup may need. Without a current check, these are the replicas of all other cells.
/// The set is empty if no cell could take over their pieces.
pub(in crate::durability::backup) fn needed_holders(leader: &Leader) -> BTreeSet<ReplicaName> {
    let (descriptors, own) = (&leader.parts.descriptors, &leader.parts.cell);
    let is_alone =
        || descriptors.cells().iter().all(|cell| cell == own) && descriptors.undiscovered_owners().is_empty();
    if !matches!(leader.settings.store, Destination::Cells) || is_alone() || descriptors.is_decommissioned(own) {
        return BTreeSet::new();
    }
    let (holders, ledger) = (leader.parts.pieces.holders(), leader.ledger());
    match &ledger.placement {
        Some(placement) if placement.holders == holders && ledger.base_progress.is_none() => placement.replicas.clone(),
        _ => holders.into_iter().filter(|holder| holder.cell != *own).map(|holder| holder.replica).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CODE: Code = Code { k: 2, m: 1 };
    const SAME: Volumes<'_> = Volumes { holders: &[], best_code: Some(CODE), replace_after: Duration::from_secs(10) };

    fn report(problems: Vec<Problem>) -> Report {
        Report { code: Some(CODE), holders: ["c1-0".parse().unwrap()].into(), problems }
    }

    #[test]
    fn missing_pieces_need_a_base_only_if_they_stay_missing() {
        let (mut watch, start) = (PieceWatch::default(), Instant::now());
        let missing = report(vec![Problem::Missing { object: "c0/x".into(), code: CODE, count: 1 }]);
        let checks = [(0, &missing), (9, &report(Vec::new())), (11, &missing), (20, &missing), (21, &missing)];
        let needs_base =
            checks.map(|(s, report)| watch.evaluate(report, &SAME, start + Duration::from_secs(s)).is_some());
        assert_eq!(needs_base, [false, false, false, false, true]);
    }

    #[test]
    fn a_retiring_holder_and_a_better_code_need_a_base() {
        let (mut watch, now, intact) = (PieceWatch::default(), Instant::now(), report(Vec::new()));
        let retiring = |replica: &str| {
            [Holder { cell: "c1".parse().unwrap(), replica: replica.parse().unwrap(), state: HolderState::Retiring }]
        };
        assert_eq!(watch.evaluate(&intact, &Volumes { holders: &retiring("c1-1"), ..SAME }, now), None);
        assert!(watch.evaluate(&intact, &Volumes { holders: &retiring("c1-0"), ..SAME }, now).is_some());

        let larger = Volumes { best_code: Code::for_holders(9), ..SAME };
        assert_eq!(watch.evaluate(&intact, &larger, now), None);
        assert!(watch.evaluate(&intact, &larger, now + BETTER_CODE_DELAY).is_some());
    }
}
