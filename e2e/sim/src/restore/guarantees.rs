//! The guarantees about restores (docs/concepts/guarantees.md) that are checked once the cluster is idle.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_core::mailboxes::Message;
use cell_types::{ConversationId, ConversationKind, Cseq, Era, PlacementKey, UserId};

use super::fixture::Fixture;
use super::ledger::{Acked, Ledger};
use super::{Failure, fail};
use crate::check::Truth;

/// A command takes effect within this time after it was sent, unless a cell is lost.
const APPLIED_WITHIN: Duration = Duration::from_secs(1);

/// Limits that exceed any user's conversation list in a run.
const LIST_LEN_MAX: usize = 10_000;
const LIST_BYTES_MAX: usize = 1 << 24;

impl Fixture<'_> {
    /// A healthy cell restarts only when the scenario kills it.
    pub(super) fn check_starts(&self, before: &[u64]) -> Result<(), Failure> {
        let ledger = self.ledger.lock();
        for (replica, before) in self.cluster.replicas().zip(before) {
            let cell = replica.slot.cell;
            let kills = self.scenario.kills.iter().filter(|kill| kill.cell == cell).count() as u64;
            if ledger.lost.iter().all(|(lost, _)| *lost != cell) && replica.starts() > before + kills {
                return fail("healthy cells continue", format!("{} was restarted", replica.slot));
            }
        }
        Ok(())
    }

    pub(super) fn check_guarantees(&self, erased: Option<&UserId>) -> Result<(), Failure> {
        let users: Vec<_> = self.users.iter().chain(erased).cloned().collect();
        let truth = Truth::read_from(&self.cluster, &users, &self.checks);
        let truth = truth.or_else(|error| fail("the state is readable", error.to_string()))?;
        let ledger = &self.ledger.lock();
        one_owner(&truth)?;
        histories_are_dense(&truth)?;
        erased_stays_erased(&truth, erased)?;
        stored_stays(&truth, ledger, erased)?;
        restored_devices_start_over(&truth, ledger, erased)?;
        // An erasure changes conversations without a command, and a second restore may rewind further than what was lost.
        if erased.is_none() && ledger.orders == 1 {
            self.other_devices_resume(&truth, ledger)?;
        }
        self.users.iter().try_for_each(|user| list_agrees(&truth, user, &self.heads(user), erased))
    }

    fn other_devices_resume(&self, truth: &Truth, ledger: &Ledger) -> Result<(), Failure> {
        let at_risk = ledger.changes.iter().filter(|(id, at)| {
            ledger.may_be_lost(id.home(), *at) || ledger.may_be_lost(id.home(), at.plus(APPLIED_WITHIN))
        });
        let at_risk: BTreeSet<_> = at_risk.map(|(id, _)| *id).collect();
        let has_group_at_risk = at_risk.iter().any(|id| id.kind() == ConversationKind::Group);
        for (user, device) in ledger.devices.iter().filter(|(user, _)| !is_restored(truth, user.placement())) {
            let is_at_risk = self.users.iter().any(|other| at_risk.contains(&ConversationId::direct(user, other)));
            if device.eps.len() > 1 && !is_at_risk && !has_group_at_risk {
                return fail("other devices resume", format!("{user} lost nothing, but had {:?}", device.eps));
            }
        }
        Ok(())
    }

    /// The user's list of conversations.
    fn heads(&self, user: &UserId) -> BTreeMap<ConversationId, Cseq> {
        let mut leaders = self.cluster.cells.iter().filter_map(|cell| cell.leader()?.assembly());
        let page = leaders.find_map(|leader| {
            leader.replica.read(|state| state.conversations(user, None, LIST_LEN_MAX, LIST_BYTES_MAX))?.ok()?.ok()
        });
        page.into_iter().flat_map(|page| page.conversations).map(|listed| (listed.id, listed.head)).collect()
    }
}

fn one_owner(truth: &Truth) -> Result<(), Failure> {
    let mut ranges = truth.owned.iter().map(|((range, _), _)| range);
    let end = ranges.try_fold(0, |end, range| (u128::from(range.start().get()) == end).then(|| range.end()));
    if end == Some(1 << 64) { Ok(()) } else { fail("one owner", format!("the cells own {:?}", truth.owned)) }
}

/// Checks that numbers have no gaps, and that a retried message is stored once.
fn histories_are_dense(truth: &Truth) -> Result<(), Failure> {
    for (id, conversation) in &truth.conversations {
        let mut mids = BTreeSet::new();
        for (cseq, message) in (1..).zip(&conversation.messages) {
            if message.cseq.get() != cseq || message.mid.is_some_and(|mid| !mids.insert((&message.sender, mid))) {
                return fail("histories are dense", format!("message {cseq} of {id} is {message:?}"));
            }
        }
    }
    Ok(())
}

fn erased_stays_erased(truth: &Truth, erased: Option<&UserId>) -> Result<(), Failure> {
    let mut messages = truth.conversations.values().flat_map(|conversation| &conversation.messages);
    match messages.find(|message| Some(&message.sender) == erased && message.body.is_some()) {
        Some(message) => fail("erased stays erased", format!("{message:?} is back")),
        None => Ok(()),
    }
}

/// Checks that every acknowledged message exists, unless a lost cell had not backed it up. This covers every message
/// that a healthy cell has accepted.
fn stored_stays(truth: &Truth, ledger: &Ledger, erased: Option<&UserId>) -> Result<(), Failure> {
    for Acked { conversation, cseq, ts, sender, mid, body } in &ledger.acked {
        let stored = message(truth, *conversation, *cseq);
        let is_stored = stored.is_some_and(|stored| {
            (&stored.sender, stored.mid) == (sender, Some(*mid))
                && (stored.revision > 0 || stored.body.as_ref() == Some(body))
        });
        if !is_stored && Some(sender) != erased && !ledger.may_be_lost(conversation.home(), *ts) {
            let what = format!(
                "{mid} of {sender} became message {cseq} of {conversation} at {ts:?}, and now {stored:?} is there"
            );
            return fail("stored stays", format!("{what}; stored until {:?}", ledger.stored));
        }
    }
    Ok(())
}

/// Checks that a restored user has a new `ep`, and that no device has a lost message under its current `ep`.
fn restored_devices_start_over(truth: &Truth, ledger: &Ledger, erased: Option<&UserId>) -> Result<(), Failure> {
    const GUARANTEE: &str = "restored devices start over";
    for (user, device) in ledger.devices.iter().filter(|(user, _)| Some(*user) != erased) {
        let Some((last, _)) = device.eps.last() else { continue };
        for (_, lost_at) in ledger.restored.iter().filter(|(range, _)| range.contains(user.placement())) {
            if device.eps.iter().any(|(ep, since)| ep == last && since <= lost_at) {
                return fail(GUARANTEE, format!("{user} was restored, and still has the ep {last}"));
            }
        }
        for received in
            device.received.iter().filter(|received| Some(&received.from) != erased && received.mid.is_some())
        {
            if message(truth, received.conversation, received.cseq).is_none_or(|stored| stored.mid != received.mid) {
                return fail(GUARANTEE, format!("{user} still has the ep {last}, and with it the lost {received:?}"));
            }
        }
    }
    Ok(())
}

/// Checks that the list has exactly the user's existing conversations, each with its newest message.
fn list_agrees(
    truth: &Truth,
    user: &UserId,
    listed: &BTreeMap<ConversationId, Cseq>,
    erased: Option<&UserId>,
) -> Result<(), Failure> {
    let with_erased = erased.map(|erased| ConversationId::direct(user, erased));
    for id in truth.conversations.keys().chain(listed.keys()).filter(|id| Some(**id) != with_erased) {
        let known = truth.conversations.get(id).filter(|known| known.members.contains(user));
        let (head, shown) = (known.map(|known| Cseq::new(known.messages.len() as u64)), listed.get(id).copied());
        if head != shown {
            return fail("lists agree", format!("{user} lists {id} at {shown:?}, and its history is at {head:?}"));
        }
    }
    Ok(())
}

fn message(truth: &Truth, conversation: ConversationId, cseq: Cseq) -> Option<&Message> {
    truth.conversations.get(&conversation)?.messages.iter().find(|message| message.cseq == cseq)
}

fn is_restored(truth: &Truth, key: PlacementKey) -> bool {
    truth.owned.iter().any(|((range, epoch), _)| range.contains(key) && Era::of_epoch(*epoch) > Era::ZERO)
}
