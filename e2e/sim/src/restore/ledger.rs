//! Records what clients were sent and what each cell had backed up. Together, these determine what a restore may lose.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_protocol::{Answer, Command, EventKind, Message, Welcome, WhyFresh};
use cell_types::{Body, ConversationId, Cseq, Incarnation, KeyRange, MessageId, PlacementKey, Timestamp, UserId};

use super::now;
use crate::check::{Check, ClientInfo, Observation, Violation};
use crate::cluster::Replica;
use crate::network::Slot;

/// More than the interval between two polls of a replica.
const SLACK: Duration = Duration::from_millis(100);

/// A cell's number, and one of its incarnations.
pub(super) type CellIncarnation = (u32, Incarnation);

/// A ledger that clones share.
#[derive(Clone, Default)]
pub(super) struct SharedLedger(Arc<Mutex<Ledger>>);

#[derive(Default)]
pub(super) struct Ledger {
    pub(super) acked: Vec<Acked>,
    /// When a command that may change a conversation was sent or answered.
    pub(super) changes: Vec<(ConversationId, Timestamp)>,
    pub(super) devices: BTreeMap<UserId, Device>,
    /// When each range was first and last seen in a cell.
    owned: BTreeMap<(CellIncarnation, KeyRange), (Timestamp, Timestamp)>,
    /// The last `storedUntil` that was reported before the loss.
    pub(super) stored: BTreeMap<CellIncarnation, Timestamp>,
    pub(super) lost: BTreeSet<CellIncarnation>,
    /// Incarnations whose successors did not use their backups.
    pub(super) abandoned: BTreeSet<CellIncarnation>,
    /// The ranges that only a lost cell had, and when it was lost.
    pub(super) restored: Vec<(KeyRange, Timestamp)>,
    pub(super) revoked: Vec<UserId>,
    pub(super) quarantined: BTreeSet<Slot>,
    pub(super) orders: u32,
    /// The events of the run, for the final table.
    pub(super) events: Vec<&'static str>,
}

pub(super) struct Acked {
    pub(super) conversation: ConversationId,
    pub(super) cseq: Cseq,
    pub(super) ts: Timestamp,
    pub(super) sender: UserId,
    pub(super) mid: MessageId,
    pub(super) body: Body,
}

/// The state of a user's only device.
#[derive(Default)]
pub(super) struct Device {
    /// The `ep` in its last `hello`.
    resumes: Option<String>,
    /// Each `ep` that it received in a `welcome`, and since when.
    pub(super) eps: Vec<(String, Timestamp)>,
    /// The messages that it received under the last `ep`.
    pub(super) received: Vec<Message>,
}

impl SharedLedger {
    pub(super) fn lock(&self) -> MutexGuard<'_, Ledger> {
        self.0.lock().expect("no panic happens under this lock")
    }
}

impl Ledger {
    pub(super) fn observe(&mut self, replica: &Replica) {
        let Some(assembly) = replica.assembly() else { return };
        let (incarnation, now) = ((replica.slot.cell, replica.incarnation()), now());
        for (range, _) in assembly.replica.read(|state| state.ranges().to_vec()).unwrap_or_default() {
            self.owned.entry((incarnation, range)).or_insert((now, now)).1 = now;
        }
        if let Some(until) = assembly.backups.status().and_then(|status| status.stored_until)
            && !self.lost.contains(&incarnation)
        {
            self.stored.insert(incarnation, until);
        }
        if assembly.replica.status().borrow().messages.iter().any(|message| message.contains("quarantined")) {
            self.quarantined.insert(replica.slot);
        }
    }

    /// Whether a write at this time was accepted by an incarnation that is lost, and had not stored it.
    pub(super) fn may_be_lost(&self, key: PlacementKey, at: Timestamp) -> bool {
        self.owned.iter().any(|((incarnation, range), (from, until))| {
            let is_unstored =
                from.minus(SLACK) <= at && self.stored.get(incarnation).is_none_or(|stored| at >= *stored);
            let is_lost = self.abandoned.contains(incarnation) || (self.lost.contains(incarnation) && is_unstored);
            is_lost && range.contains(key) && at <= until.plus(SLACK)
        })
    }

    fn note_command(&mut self, user: &UserId, command: &Command) {
        let reads = matches!(command, Command::History { .. } | Command::Read { .. } | Command::Members { .. });
        if let (false, Ok(Some(conversation))) = (reads, command.decided_by(user)) {
            self.changes.push((conversation, now()));
        }
    }
}

impl Device {
    fn welcome(&mut self, welcome: &Welcome) -> Result<(), Violation> {
        if self.eps.last().is_none_or(|(ep, _)| *ep != welcome.ep) {
            self.eps.push((welcome.ep.clone(), now()));
            self.received.clear();
        }
        // A session that is reset gets a second `welcome`, for the same reason.
        match self.resumes.replace(welcome.ep.clone()) {
            Some(ep) if ep != welcome.ep && welcome.fresh != Some(WhyFresh::Epoch) => {
                Err(format!("{} went from ep {ep} to {} with {:?}", welcome.user, welcome.ep, welcome.fresh))
            }
            _ => Ok(()),
        }
    }
}

impl Check for SharedLedger {
    fn name(&self) -> &'static str {
        "restored devices start over"
    }

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, _: Duration) -> Result<(), Violation> {
        let ledger = &mut *self.lock();
        let device = ledger.devices.entry(client.user.clone()).or_default();
        match observation {
            Observation::Hello { resume } => device.resumes = resume.map(|resume| resume.ep.clone()),
            Observation::Welcome(welcome) => device.welcome(welcome)?,
            Observation::Event(event) => {
                if let EventKind::Message(message) = &event.kind {
                    device.received.push(message.clone());
                }
            }
            Observation::Request { command } => ledger.note_command(&client.user, command),
            Observation::Response { command, answer: Ok(answer), .. } => {
                ledger.note_command(&client.user, command);
                if let (Command::Send { mid, body, .. }, &Answer::Sent { conversation, cseq, ts, .. }) =
                    (command, answer)
                {
                    let (sender, mid, body) = (client.user.clone(), *mid, body.clone());
                    ledger.acked.push(Acked { conversation, cseq, ts, sender, mid, body });
                }
            }
            _ => {}
        }
        Ok(())
    }
}
