//! Detects that this cell runs on old volumes: other cells know of a committed entry that its log cannot contain.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cell_core::LogPosition;
use cell_raft::Replica;
use cell_raft::runtime::spawn;
use cell_raft::seams::Entropy;
use cell_types::ReplicaName;
use tokio::time::{sleep, timeout};

use super::DescriptorSet;
use super::exchange::exchange_with;
use super::marks::CommitMark;
use crate::cluster::peers::Mesh;

/// The interval between two marks of a leader.
const MARK_INTERVAL: Duration = Duration::from_millis(500);

/// How often a replica that knows of a rollback contacts the others of its cell, one of which may have been down.
const REMIND_INTERVAL: Duration = Duration::from_secs(5);

/// The most terms that a process remembers. The earliest ones are the most informative, because the log grows.
const TERMS_MAX: usize = 1_024;

/// Runs until the process exits.
pub(crate) async fn watch(
    replica: Replica,
    descriptors: Arc<DescriptorSet>,
    mesh: Arc<Mesh>,
    siblings: Vec<ReplicaName>,
    entropy: Arc<dyn Entropy>,
) {
    let (mut status, mut changes) = (replica.status(), descriptors.changes());
    let mut detector = Detector::default();
    while mesh.fencing().rolled_back().is_none() {
        detector.check(&replica, &descriptors, &mesh, &*entropy).await;
        let is_closed = timeout(MARK_INTERVAL, async {
            tokio::select! {
                changed = changes.changed() => changed.is_err(),
                changed = status.changed() => changed.is_err(),
            }
        });
        if is_closed.await == Ok(true) {
            return;
        }
    }
    loop {
        // The handshake reports the rollback.
        for sibling in &siblings {
            spawn(exchange_with(descriptors.clone(), mesh.clone(), sibling.clone()));
        }
        sleep(REMIND_INTERVAL).await;
    }
}

#[derive(Default)]
struct Detector {
    /// For each term, the first index that this process saw applied in it.
    first_applied: BTreeMap<u64, u64>,
    period: Option<LeaderPeriod>,
}

/// A period in which this process leads.
#[derive(Clone, Copy)]
struct LeaderPeriod {
    term: u64,
    author: u64,
    /// The end of the log when the period began. Earlier leaders have committed nothing beyond it.
    log_end: u64,
}

impl Detector {
    async fn check(&mut self, replica: &Replica, descriptors: &DescriptorSet, mesh: &Mesh, entropy: &dyn Entropy) {
        let status = replica.status();
        let (term, is_leader) = {
            let status = status.borrow();
            (status.term, status.term_led().is_some())
        };
        // An entry of an earlier term may belong to the state from before a restore.
        let Some(at) = applied(replica).filter(|at| at.term == term) else { return };
        if self.first_applied.len() < TERMS_MAX {
            self.first_applied.entry(term).or_insert(at.index);
        }
        if !is_leader {
            return;
        }
        if self.period.is_none_or(|period| period.term != term) {
            let Some(confirmed) = confirm(replica, term).await else { return };
            let log_end = status.borrow().last_log.max(confirmed.index);
            self.period = Some(LeaderPeriod { term, author: entropy.u64(), log_end });
        }
        let period = self.period.expect("it was just set");
        let (cell, incarnation) = (&mesh.identity().cell, mesh.identity().incarnation);
        let known = descriptors.mark(cell);
        match known.filter(|mark| mark.incarnation == incarnation && self.contradicts(period, mark)) {
            None => descriptors.publish_mark(
                cell,
                known,
                CommitMark { incarnation, index: at.index, term, author: period.author },
            ),
            // Leadership is confirmed after the mark was read, because a deposed leader also receives marks for entries
            // that it lacks.
            Some(CommitMark { index, term: entry_term, .. }) => {
                if confirm(replica, term).await.is_some() {
                    mesh.fencing().roll_back(format!(
                        "other cells know that {cell} committed log entry {index} in term {entry_term}, which its volumes lack"
                    ));
                }
            }
        }
    }

    /// Neither rule depends on how far the log has grown since. The second one also holds after a failover.
    fn contradicts(&self, period: LeaderPeriod, mark: &CommitMark) -> bool {
        let is_beyond = mark.author != period.author && mark.index > period.log_end;
        let is_out_of_order = self.first_applied.iter().any(|(term, index)| {
            (*term > mark.term && *index <= mark.index) || (*term < mark.term && *index >= mark.index)
        });
        is_beyond || is_out_of_order || mark.term > period.term
    }
}

fn applied(replica: &Replica) -> Option<LogPosition> {
    replica.read(|state| state.applied().0)?
}

/// The last applied entry, if a quorum confirms that this replica leads in this term.
async fn confirm(replica: &Replica, term: u64) -> Option<LogPosition> {
    replica.read_index().await.ok()?;
    applied(replica).filter(|at| at.term == term)
}

#[cfg(test)]
mod tests {
    use cell_types::Incarnation;

    use super::*;

    const OWN: u64 = 7;
    const OTHER: u64 = 8;

    /// This process followed in term 4 from entry 100, and leads in term 6 from entry 300.
    fn is_rolled_back((term, index, author): (u64, u64, u64)) -> bool {
        let detector = Detector { first_applied: [(4, 100), (6, 300)].into(), period: None };
        let period = LeaderPeriod { term: 6, author: OWN, log_end: 300 };
        detector.contradicts(period, &CommitMark { incarnation: Incarnation::new(1), index, term, author })
    }

    #[test]
    fn marks_of_earlier_leaders_and_its_own_raise_no_alarm() {
        let marks = [(3, 99, OTHER), (4, 50, OTHER), (4, 299, OTHER), (5, 299, OTHER), (6, 9_000, OWN)];
        assert_eq!(marks.map(is_rolled_back), [false; 5]);
    }

    #[test]
    fn a_log_that_was_shorter_at_the_election_is_detected_even_in_the_same_term() {
        assert_eq!([(4, 301, OTHER), (6, 301, OTHER), (9, 200, OTHER)].map(is_rolled_back), [true; 3]);
    }

    #[test]
    fn growing_past_the_mark_before_a_failover_does_not_help() {
        assert!(is_rolled_back((3, 200, OTHER)));
    }
}
