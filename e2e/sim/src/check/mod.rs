//! The checkers of the guarantees in docs/concepts/guarantees.md, one per file.

mod acked_is_durable;
mod amendments_arrive;
mod applied_as_sent;
mod bounded;
mod decisions_arrive;
mod decisions_hold;
mod diary;
mod exactly_once;
mod groups_complete;
mod heads_arrive;
mod hidden_stays_hidden;
mod linearizable;
mod listed_once;
mod mailbox_complete;
mod mailbox_goes_on;
mod members_as_asked;
mod messages_end;
mod never_trimmed_unacked;
mod nothing_passed_over;
mod one_history;
mod one_order;
mod one_owner;
mod order_is_kept_inside;
mod presence_is_true;
mod pushes_go_on;
mod receipts_are_true;
mod receipts_arrive;
mod register;
mod replaced_by_later;
mod seen;
mod seen_once;
#[cfg(test)]
mod tests;
mod truth;
mod watermarks;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_core::State;
use cell_core::stored::OwnedRange;
use cell_core::view::MailboxBounds;
use cell_protocol::Command;
use cell_raft::Status;
use cell_types::{ConversationId, Cseq, Epoch, PushRegistration, UserId};

use crate::network::Slot;
use crate::story;
use diary::Diary;
pub use seen::{Seen, Who};
pub use truth::Truth;
use truth::{Group, Mailbox};

/// A description of a violation.
pub type Violation = String;

/// The checker of one guarantee. Its methods are called in the order of events, and return an error for a violation.
pub trait Check: Send {
    /// The guarantee's short name, as printed in reports.
    fn name(&self) -> &'static str;

    /// Called for each frame on a client's connection.
    fn client(&mut self, _who: &Who, _seen: Seen<'_>, _now: Duration) -> Result<(), Violation> {
        Ok(())
    }

    /// Called when a replica's status changes.
    fn replica(&mut self, _replica: Slot, _status: &Status) -> Result<(), Violation> {
        Ok(())
    }

    /// Called with a replica's state digest.
    fn applied(&mut self, _at: Applied, _digest: u64) -> Result<(), Violation> {
        Ok(())
    }

    /// Called with a replica's state of a mailbox that its cell owns at `epoch`.
    fn mailbox(&mut self, _at: Applied, _epoch: Epoch, _user: &UserId, _now: &MailboxBounds) -> Result<(), Violation> {
        Ok(())
    }

    /// Called with the ranges that a replica's cell owns.
    fn ranges(&mut self, _at: Applied, _owned: &[OwnedRange]) -> Result<(), Violation> {
        Ok(())
    }

    /// Called when the push provider accepts a notification for a device.
    fn pushed(&mut self, _to: &PushRegistration, _now: Duration) -> Result<(), Violation> {
        Ok(())
    }

    /// Called with the final state, once the cluster is idle.
    fn end(&mut self, _truth: &Truth) -> Result<(), Violation> {
        Ok(())
    }

    /// Called after [`Self::finish`], once this user has been offline for long enough that every watcher must know.
    fn farewell(&mut self, _gone: &UserId) -> Result<(), Violation> {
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
    diary: Diary,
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
            Box::<order_is_kept_inside::OrderIsKeptInside>::default(),
            Box::<mailbox_complete::MailboxComplete>::default(),
            Box::<groups_complete::GroupsComplete>::default(),
            Box::<heads_arrive::HeadsArrive>::default(),
            Box::<seen_once::SeenOnce>::default(),
            Box::<nothing_passed_over::NothingPassedOver>::default(),
            Box::<members_as_asked::MembersAsAsked>::default(),
            Box::<watermarks::WatermarksNeverBack>::default(),
            Box::<receipts_are_true::ReceiptsAreTrue>::default(),
            Box::<receipts_arrive::ReceiptsArrive>::default(),
            Box::<mailbox_goes_on::MailboxGoesOn>::default(),
            Box::<never_trimmed_unacked::NeverTrimmedUnacked>::default(),
            Box::new(replaced_by_later::ReplacedByLater::new(skew)),
            Box::<one_history::OneHistory>::default(),
            Box::<one_owner::OneOwner>::default(),
            Box::<listed_once::ListedOnce>::default(),
            Box::<bounded::Bounded>::default(),
            Box::<linearizable::Linearizable>::default(),
            Box::<amendments_arrive::AmendmentsArrive>::default(),
            Box::<decisions_hold::DecisionsHold>::default(),
            Box::<decisions_arrive::DecisionsArrive>::default(),
            Box::<hidden_stays_hidden::HiddenStaysHidden>::default(),
            Box::<messages_end::MessagesEnd>::default(),
            Box::<presence_is_true::PresenceIsTrue>::default(),
            Box::<pushes_go_on::PushesGoOn>::default(),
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
            diary: Diary::default(),
            groups: BTreeMap::new(),
            shown: BTreeMap::new(),
        })))
    }

    pub fn client(&self, who: &Who, seen: Seen<'_>) {
        let now = story::now();
        if let Seen::Asked { command: Command::MakeGroup { mid, users, .. } } = seen {
            let group = Group { maker: who.user.clone(), users: users.clone() };
            self.inner().groups.insert(ConversationId::group(&who.user, *mid), group);
        }
        self.ask(|check| check.client(who, seen, now));
    }

    /// The groups whose creation was requested.
    pub fn groups(&self) -> BTreeMap<ConversationId, Group> {
        self.inner().groups.clone()
    }

    /// Records the newest `cseq` that a device shows for each conversation. The map is empty once the device has
    /// stopped.
    pub fn shows(&self, device: u32, user: &UserId, newest: &BTreeMap<ConversationId, Cseq>) {
        self.inner().shown.insert(device, (user.clone(), newest.clone()));
    }

    fn shown(&self) -> Vec<(UserId, BTreeMap<ConversationId, Cseq>)> {
        self.inner().shown.values().cloned().collect()
    }

    /// Whether this user requested the creation of this group.
    pub fn has_made(&self, user: &UserId, group: ConversationId) -> bool {
        self.inner().groups.get(&group).is_some_and(|known| known.maker == *user)
    }

    /// Records the entries added to a user's mailbox since it was last read from any replica.
    pub fn read_on(&self, state: &State, user: &UserId) {
        self.inner().diary.read_on(state, user);
    }

    /// Prepends the trimmed entries to a mailbox.
    fn with_what_was(&self, user: &UserId, now: Mailbox) -> Mailbox {
        let completed = self.inner().diary.complete(user, now);
        completed.unwrap_or_else(|what| {
            self.found("mailbox goes on", what);
            Mailbox::default()
        })
    }

    pub fn replica(&self, replica: Slot, status: &Status) {
        self.ask(|check| check.replica(replica, status));
    }

    pub fn applied(&self, at: Applied, digest: u64) {
        self.ask(|check| check.applied(at, digest));
    }

    pub fn mailbox(&self, at: Applied, epoch: Epoch, user: &UserId, bounds: &MailboxBounds) {
        self.ask(|check| check.mailbox(at, epoch, user, bounds));
    }

    pub fn ranges(&self, at: Applied, owned: &[OwnedRange]) {
        self.ask(|check| check.ranges(at, owned));
    }

    pub fn pushed(&self, to: &PushRegistration) {
        let now = story::now();
        self.ask(|check| check.pushed(to, now));
    }

    /// Allocates the ID of a new connection.
    pub fn next_connection(&self) -> u64 {
        let mut inner = self.inner();
        inner.connections += 1;
        inner.connections
    }

    /// Records client activity: a device received an event, fetched the messages behind a head, or became live.
    pub fn note_event(&self) {
        self.inner().last_event = story::now();
    }

    /// The time since the last client activity.
    pub fn quiet_for(&self) -> Duration {
        story::now() - self.inner().last_event
    }

    /// Runs the final check of every checker that has not reported a violation yet.
    pub fn end(&self, truth: &Truth) {
        self.ask(|check| check.end(truth));
    }

    pub fn farewell(&self, gone: &UserId) {
        self.ask(|check| check.farewell(gone));
    }

    /// Reports a violation that was detected outside the checkers.
    pub fn found(&self, check: &str, what: impl Into<String>) {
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
    fn ask(&self, mut ask: impl FnMut(&mut dyn Check) -> Result<(), Violation>) {
        let mut inner = self.inner();
        let mut found = Vec::new();
        inner.checks.retain_mut(|check| match ask(&mut **check) {
            Ok(()) => true,
            Err(what) => {
                found.push((check.name(), what));
                false
            }
        });
        for (check, what) in found {
            inner.note(check, what);
        }
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().expect("no panic happens under this lock")
    }
}

impl Inner {
    fn note(&mut self, check: &str, what: String) {
        story::tell(|| format!("BROKEN  {check}: {what}"));
        self.findings.push(Finding { check: check.to_owned(), what, at: story::now() });
    }
}

/// Formats a user for a violation message.
fn name(user: &UserId) -> &str {
    user.as_str()
}
