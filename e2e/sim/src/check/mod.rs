//! The checkers of the guarantees in docs/concepts/guarantees.md, one per file.

mod acked_is_durable;
mod amendments_arrive;
mod applied_as_sent;
mod bounded;
mod exactly_once;
mod groups_complete;
mod heads_arrive;
mod hidden_stays_hidden;
mod linearizable;
mod listed_once;
mod mailbox_complete;
mod mailbox_continuity;
mod mailbox_history;
mod members_as_requested;
mod messages_expire;
mod never_trimmed_unacked;
mod no_needless_out_of_order;
mod nothing_skipped;
mod observation;
mod one_history;
mod one_order;
mod one_owner;
mod presence_is_true;
mod push_delivery;
mod receipts_are_true;
mod receipts_arrive;
mod register;
mod replaced_by_later;
mod seen_once;
mod settings_arrive;
mod settings_hold;
#[cfg(test)]
mod tests;
mod truth;
mod watermarks;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_core::State;
use cell_core::mailboxes::MailboxBounds;
use cell_protocol::Command;
use cell_raft::Status;
use cell_types::OwnedRange;
use cell_types::{ConversationId, Cseq, Epoch, PushRegistration, UserId};

use crate::network::Slot;
use crate::trace;
use mailbox_history::MailboxHistory;
pub use observation::{ClientInfo, Observation};
pub use truth::Truth;
use truth::{Group, Mailbox};

/// A description of a violation.
pub type Violation = String;

/// The checker of one guarantee. Its methods are called in the order of events, and return an error for a violation.
pub trait Check: Send {
    /// The guarantee's short name, as printed in reports.
    fn name(&self) -> &'static str;

    /// Called for each frame on a client's connection.
    fn on_client(
        &mut self,
        _client: &ClientInfo,
        _observation: Observation<'_>,
        _now: Duration,
    ) -> Result<(), Violation> {
        Ok(())
    }

    /// Called when a replica's status changes.
    fn on_status(&mut self, _replica: Slot, _status: &Status) -> Result<(), Violation> {
        Ok(())
    }

    /// Called with a replica's state digest.
    fn on_digest(&mut self, _at: Applied, _digest: u64) -> Result<(), Violation> {
        Ok(())
    }

    /// Called with a replica's state of a mailbox that its cell owns at `epoch`.
    fn on_mailbox(
        &mut self,
        _at: Applied,
        _epoch: Epoch,
        _user: &UserId,
        _now: &MailboxBounds,
    ) -> Result<(), Violation> {
        Ok(())
    }

    /// Called with the ranges that a replica's cell owns.
    fn on_ranges(&mut self, _at: Applied, _owned: &[OwnedRange]) -> Result<(), Violation> {
        Ok(())
    }

    /// Called when the push provider accepts a notification for a device.
    fn on_push(&mut self, _to: &PushRegistration, _now: Duration) -> Result<(), Violation> {
        Ok(())
    }

    /// Called with the final state, once the cluster is idle.
    fn finish(&mut self, _truth: &Truth) -> Result<(), Violation> {
        Ok(())
    }

    /// Called after [`Self::finish`], once this user has been offline for long enough that every watcher must know.
    fn after_departure(&mut self, _departed: &UserId) -> Result<(), Violation> {
        Ok(())
    }
}

/// The observed replica, and the index of its last applied entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Applied {
    pub replica: Slot,
    pub index: u64,
}

/// A violated guarantee.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Finding {
    pub check: String,
    pub what: String,
    /// The time since the start of the run.
    pub at: Duration,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {:.3} s: {}", self.check, self.at.as_secs_f64(), self.what)
    }
}

/// All checkers of one run. Clones share them.
#[derive(Clone)]
pub struct Checks(Arc<Mutex<Inner>>);

struct Inner {
    checks: Vec<Box<dyn Check>>,
    findings: Vec<Finding>,
    connections: u64,
    last_event: Duration,
    mailbox_history: MailboxHistory,
    groups: BTreeMap<ConversationId, Group>,
    shown: BTreeMap<u32, (UserId, BTreeMap<ConversationId, Cseq>)>,
}

impl Checks {
    /// Creates all checkers for a run in which the clocks of two cells differ by at most `skew`.
    pub fn new(skew: Duration) -> Self {
        let checks: Vec<Box<dyn Check>> = vec![
            Box::<acked_is_durable::AckedIsDurable>::default(),
            Box::<exactly_once::ExactlyOnce>::default(),
            Box::<one_order::OneOrder>::default(),
            Box::<applied_as_sent::AppliedAsSent>::default(),
            Box::<no_needless_out_of_order::NoNeedlessOutOfOrder>::default(),
            Box::<mailbox_complete::MailboxComplete>::default(),
            Box::<groups_complete::GroupsComplete>::default(),
            Box::<heads_arrive::HeadsArrive>::default(),
            Box::<seen_once::SeenOnce>::default(),
            Box::<nothing_skipped::NothingSkipped>::default(),
            Box::<members_as_requested::MembersAsRequested>::default(),
            Box::<watermarks::WatermarksNeverDecrease>::default(),
            Box::<receipts_are_true::ReceiptsAreTrue>::default(),
            Box::<receipts_arrive::ReceiptsArrive>::default(),
            Box::<mailbox_continuity::MailboxContinuity>::default(),
            Box::<never_trimmed_unacked::NeverTrimmedUnacked>::default(),
            Box::new(replaced_by_later::ReplacedByLater::new(skew)),
            Box::<one_history::OneHistory>::default(),
            Box::<one_owner::OneOwner>::default(),
            Box::<listed_once::ListedOnce>::default(),
            Box::<bounded::Bounded>::default(),
            Box::<linearizable::Linearizable>::default(),
            Box::<amendments_arrive::AmendmentsArrive>::default(),
            Box::<settings_hold::SettingsHold>::default(),
            Box::<settings_arrive::SettingsArrive>::default(),
            Box::<hidden_stays_hidden::HiddenStaysHidden>::default(),
            Box::<messages_expire::MessagesExpire>::default(),
            Box::<presence_is_true::PresenceIsTrue>::default(),
            Box::<push_delivery::PushDelivery>::default(),
        ];
        Self::only(checks)
    }

    /// Uses only these checkers, for a run with other guarantees.
    pub fn only(checks: Vec<Box<dyn Check>>) -> Self {
        Self(Arc::new(Mutex::new(Inner {
            checks,
            findings: Vec::new(),
            connections: 0,
            last_event: Duration::ZERO,
            mailbox_history: MailboxHistory::default(),
            groups: BTreeMap::new(),
            shown: BTreeMap::new(),
        })))
    }

    pub fn on_client(&self, client: &ClientInfo, observation: Observation<'_>) {
        let now = trace::now();
        if let Observation::Request { command: Command::MakeGroup { mid, users, .. } } = observation {
            let group = Group { creator: client.user.clone(), users: users.clone() };
            self.inner().groups.insert(ConversationId::group(&client.user, *mid), group);
        }
        self.dispatch(|check| check.on_client(client, observation, now));
    }

    /// The groups whose creation was requested.
    pub fn groups(&self) -> BTreeMap<ConversationId, Group> {
        self.inner().groups.clone()
    }

    /// Records the newest `cseq` that a device shows for each conversation. The map is empty once the device has
    /// stopped.
    pub fn record_shown(&self, device: u32, user: &UserId, newest: &BTreeMap<ConversationId, Cseq>) {
        self.inner().shown.insert(device, (user.clone(), newest.clone()));
    }

    fn shown(&self) -> Vec<(UserId, BTreeMap<ConversationId, Cseq>)> {
        self.inner().shown.values().cloned().collect()
    }

    /// Whether this user requested the creation of this group.
    pub fn has_created(&self, user: &UserId, group: ConversationId) -> bool {
        self.inner().groups.get(&group).is_some_and(|known| known.creator == *user)
    }

    /// Records the entries added to a user's mailbox since it was last read from any replica.
    pub fn record_mailbox(&self, state: &State, user: &UserId) {
        self.inner().mailbox_history.catch_up(state, user);
    }

    /// Prepends the trimmed entries to a mailbox.
    fn with_trimmed(&self, user: &UserId, now: Mailbox) -> Mailbox {
        let completed = self.inner().mailbox_history.complete(user, now);
        completed.unwrap_or_else(|what| {
            self.report("mailbox goes on", what);
            Mailbox::default()
        })
    }

    pub fn on_status(&self, replica: Slot, status: &Status) {
        self.dispatch(|check| check.on_status(replica, status));
    }

    pub fn on_digest(&self, at: Applied, digest: u64) {
        self.dispatch(|check| check.on_digest(at, digest));
    }

    pub fn on_mailbox(&self, at: Applied, epoch: Epoch, user: &UserId, bounds: &MailboxBounds) {
        self.dispatch(|check| check.on_mailbox(at, epoch, user, bounds));
    }

    pub fn on_ranges(&self, at: Applied, owned: &[OwnedRange]) {
        self.dispatch(|check| check.on_ranges(at, owned));
    }

    pub fn on_push(&self, to: &PushRegistration) {
        let now = trace::now();
        self.dispatch(|check| check.on_push(to, now));
    }

    /// Allocates the ID of a new connection.
    pub fn next_connection(&self) -> u64 {
        let mut inner = self.inner();
        inner.connections += 1;
        inner.connections
    }

    /// Records client activity: a device received an event, fetched the messages behind a head, or became live.
    pub fn note_event(&self) {
        self.inner().last_event = trace::now();
    }

    /// The time since the last client activity.
    pub fn quiet_for(&self) -> Duration {
        trace::now() - self.inner().last_event
    }

    /// Runs the final check of every checker that has not reported a violation yet.
    pub fn finish(&self, truth: &Truth) {
        self.dispatch(|check| check.finish(truth));
    }

    pub fn after_departure(&self, departed: &UserId) {
        self.dispatch(|check| check.after_departure(departed));
    }

    /// Reports a violation that was detected outside the checkers.
    pub fn report(&self, check: &str, what: impl Into<String>) {
        self.inner().note(check, what.into());
    }

    pub fn has_findings(&self) -> bool {
        !self.inner().findings.is_empty()
    }

    pub fn findings(&self) -> Vec<Finding> {
        self.inner().findings.clone()
    }

    /// Calls every checker. A checker is removed after its first finding, because follow-up findings would hide the
    /// cause.
    fn dispatch(&self, mut call: impl FnMut(&mut dyn Check) -> Result<(), Violation>) {
        let mut inner = self.inner();
        let mut violations = Vec::new();
        inner.checks.retain_mut(|check| match call(&mut **check) {
            Ok(()) => true,
            Err(what) => {
                violations.push((check.name(), what));
                false
            }
        });
        for (check, what) in violations {
            inner.note(check, what);
        }
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().expect("no panic happens under this lock")
    }
}

impl Inner {
    fn note(&mut self, check: &str, what: String) {
        trace::log(|| format!("BROKEN  {check}: {what}"));
        self.findings.push(Finding { check: check.to_owned(), what, at: trace::now() });
    }
}

/// Formats a user for a violation message.
fn name(user: &UserId) -> &str {
    user.as_str()
}
