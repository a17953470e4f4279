//! A simulated cell: its bootstrap, its maintenance and its health.

use std::sync::Arc;
use std::time::Duration;

use cell_core::cell::Setting;
use cell_core::record::Sweep;
use cell_core::{Command, Rejection, Reply};
use cell_raft::{BootstrapRecord, Role, Status};
use cell_types::{Epoch, Incarnation, KeyRange};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use super::{CLUSTER, POLL_INTERVAL, Replica};
use crate::check::Checks;
use crate::client::RunPhase;
use crate::machine::{Seed, WallClock};
use crate::network::{Network, Slot, cell_name};
use crate::plan::Sizes;
use crate::trace;

/// How often mailboxes are trimmed. What takes days in production must happen within a minute here.
const SWEEP_PERIOD: Duration = Duration::from_secs(5);

/// The minimum retention of mailbox entries, whether or not they are acknowledged.
const KEEP_MILLIS: u64 = 3_000;

/// The machines that run the replicas of one cell.
#[derive(Clone)]
pub struct Cell {
    pub number: u32,
    pub replicas: Vec<Arc<Replica>>,
    pub(super) sizes: Sizes,
}

impl Cell {
    pub(super) fn new(
        cell: u32,
        sizes: &Sizes,
        seed: Seed,
        began: Instant,
        network: &Network,
        checks: &Checks,
    ) -> Self {
        let replica = |number| {
            let (slot, clock) = (Slot { cell, number }, WallClock::new(began));
            Replica::new(slot, sizes.clone(), seed, network.clone(), clock, checks.clone())
        };
        Self { number: cell, replicas: (0..sizes.replicas).map(replica).collect(), sizes: sizes.clone() }
    }

    /// Starts the machines. The last one may start late.
    pub(super) fn start(&self) {
        for replica in &self.replicas {
            let is_late = replica.slot.number + 1 == self.sizes.replicas;
            let late = Duration::from_millis(if is_late { self.sizes.late_ms } else { 0 });
            let replica = replica.clone();
            tokio::spawn(async move {
                sleep(late).await;
                replica.supervise().await;
            });
        }
    }

    /// Bootstraps the cell once all volume IDs are known, retrying until every initial member has accepted.
    pub(super) async fn bootstrap(&self) {
        let mut initial_members = Vec::new();
        for replica in &self.replicas {
            let volume = loop {
                match replica.status().and_then(|status| status.volume) {
                    Some(volume) => break volume,
                    None => sleep(POLL_INTERVAL).await,
                }
            };
            initial_members.push((replica.slot.name(), volume));
        }
        let record = BootstrapRecord {
            cluster: CLUSTER.parse().expect("a cluster's name"),
            cell: cell_name(self.number),
            incarnation: Incarnation::new(1),
            initial_members,
            voters: self.sizes.replicas,
            // The first cell owns the whole key space. The others get ranges only through moves.
            ranges: if self.number == 0 { vec![(KeyRange::ALL, Epoch::new(1))] } else { Vec::new() },
        };
        for replica in &self.replicas {
            loop {
                if let Some(assembly) = replica.assembly()
                    && assembly.replica.bootstrap(record.clone(), cell_types::Level::NEWEST).await.is_ok()
                {
                    break;
                }
                sleep(POLL_INTERVAL).await;
            }
        }
        trace::log(|| format!("{} is founded", record.cell));
    }

    /// Configures mailbox retention, and periodically trims the mailboxes while users chat.
    pub(super) async fn maintain(self, run_phase: watch::Receiver<RunPhase>) {
        for setting in [Setting::MailboxKeepEntries(self.sizes.keep_entries), Setting::MailboxKeepMillis(KEEP_MILLIS)] {
            loop {
                match self.propose(Command::ChangeSetting(setting)).await {
                    Some(Reply::Done) => break,
                    Some(Reply::Rejected(Rejection::BadSetting)) => {
                        panic!("no cell takes {setting:?}: change the plan")
                    }
                    _ => sleep(POLL_INTERVAL).await,
                }
            }
        }
        let mut from = Vec::new();
        while *run_phase.borrow() == RunPhase::Active {
            sleep(SWEEP_PERIOD).await;
            let sweep = Command::Sweep(Sweep { from: std::mem::take(&mut from), entities_max: 64 });
            if let Some(Reply::Swept { next }) = self.propose(sweep).await {
                from = next;
            }
        }
    }

    async fn propose(&self, command: Command) -> Option<Reply> {
        let assembly = self.leader()?.assembly()?;
        assembly.replica.propose(command).await.ok()
    }

    /// The replica with the highest term among those that consider themselves leader.
    pub fn leader(&self) -> Option<&Arc<Replica>> {
        let leads = |status: &Status| status.role == Role::Leader;
        let statuses = self.replicas.iter().filter_map(|replica| Some((replica.status()?, replica)));
        let leaders = statuses.filter(|(status, _)| leads(status));
        leaders.max_by_key(|(status, _)| (status.term, status.node)).map(|(_, replica)| replica)
    }

    /// Whether the leader can confirm a read with a quorum.
    pub(super) async fn serves(&self) -> bool {
        let Some(assembly) = self.leader().and_then(|leader| leader.assembly()) else { return false };
        assembly.replica.read_index().await.is_ok()
    }

    /// Whether a majority of the replicas are running voters.
    pub fn has_majority(&self) -> bool {
        self.replicas.iter().filter(|replica| replica.is_voter()).count() > self.replicas.len() / 2
    }

    /// Whether every replica is a ready voter that knows a leader.
    pub fn is_healthy(&self) -> bool {
        let statuses = self.statuses();
        let ready = |status: &Status| status.is_ready() && status.leader.is_some();
        statuses.len() == self.replicas.len() && statuses.iter().all(ready)
    }

    /// Whether the cell has no move in progress, no rows left from one, and no backlog for other cells.
    pub(super) fn is_idle(&self) -> bool {
        let Some(assembly) = self.leader().and_then(|leader| leader.assembly()) else { return false };
        let is_idle = assembly.replica.read(|state| {
            let moves = state.transfers();
            let has_no_moves = moves.outgoing.is_empty() && moves.incoming.is_empty() && moves.leftovers.is_empty();
            has_no_moves && state.backlog_len() == 0
        });
        is_idle == Some(true)
    }

    /// Whether this replica's volume may be lost now, because every other replica is an up-to-date voter.
    pub(super) fn can_spare(&self, replica: &Replica) -> bool {
        let newest = self.statuses().iter().map(|status| status.committed).max().unwrap_or_default();
        let is_good = |other: &&Arc<Replica>| {
            !other.is_volume_deleting()
                && other.status().is_some_and(|status| status.is_ready() && status.committed + 100 >= newest)
        };
        let others = self.replicas.iter().filter(|other| other.slot != replica.slot);
        self.replicas.len() > 1 && others.filter(is_good).count() == self.replicas.len() - 1
    }

    fn statuses(&self) -> Vec<Status> {
        self.replicas.iter().filter_map(|replica| replica.status()).collect()
    }
}
