//! What a client's command costs its cell, estimated before it runs.

use cell_core::INLINE_MEMBERS_MAX;
use cell_core::record::{Action, Change, ChangeMembers, Recipient};
use cell_protocol::Command;
use cell_types::{ConversationId, ConversationKind, MemberChange, UserId};

use super::query::Query;
use crate::chat::home::executor::Executor;
use crate::chat::home::fair_queue::Cost;
use crate::chat::home::leader::Leader;
use crate::chat::home::scheduler::READ;

/// A short direct message, which is the unit of work, is stored three times.
const COPIES_PER_UNIT: usize = 3;

/// Stored bytes that cost as much as one short message.
const BYTES_PER_UNIT: usize = 1 << 10;

/// Profiles that cost as much to read as one short message costs to store.
const PROFILES_PER_UNIT: u64 = 4;

/// The copies charged for any event of a large group. Its members are notified in the background, at a separate rate.
const LARGE_GROUP_COPIES: usize = 12;

/// A new member gets several rows, and may be a new user.
const NEW_MEMBER_COPIES: usize = 6;

/// `None` for a search, whose steps are scheduled individually.
pub(super) fn of_query(query: &Query) -> Option<Cost> {
    match query {
        Query::Member(Command::Search { .. }) => None,
        Query::Member(Command::Profiles { users }) => {
            Some(Cost { work: READ.work + users.len() as u64 / PROFILES_PER_UNIT, ..READ })
        }
        _ => Some(READ),
    }
}

pub(super) fn of_change(leader: &Leader, executor: &Executor, user: &UserId, change: &Change) -> Cost {
    let mailboxes = || change.conversation().map_or(Some(2), |id| mailboxes(leader, user, id));
    let len = || change.stored_body().map_or(0, |body| body.as_bytes().len());
    match &change.action {
        Action::Send(send) if matches!(send.to, Recipient::User(_)) => event(Some(2), len()),
        Action::MakeGroup(make) => members(&make.users, 0),
        Action::ChangeMembers(ChangeMembers { change: MemberChange::Add, users, .. }) => members(
            users,
            mailboxes().map_or(LARGE_GROUP_COPIES, |size| (size + users.len() / 2).min(INLINE_MEMBERS_MAX)),
        ),
        Action::ChangeMembers(ChangeMembers { change: MemberChange::Remove, users, .. }) => {
            members(users, mailboxes().map_or(LARGE_GROUP_COPIES, |size| size.saturating_sub(users.len() / 2)))
        }
        Action::ReadAll(_) => event(Some(INLINE_MEMBERS_MAX), 0),
        Action::Report(report) => event(Some(2), executor.evidence_len(report.conversation, report.cseq)),
        // No other member gets an event.
        Action::Clear(_) | Action::ReserveFile(_) | Action::MarkRead(_) | Action::ReleaseFile(_) | Action::Hide(_) => {
            event(Some(2), 0)
        }
        _ => event(mailboxes(), len()),
    }
}

/// How many mailboxes get a user's event. `None` in a large group.
fn mailboxes(leader: &Leader, user: &UserId, id: ConversationId) -> Option<usize> {
    if id.kind() == ConversationKind::Direct {
        return Some(2);
    }
    let known = leader.replica.query(|state| state.mailboxes_for(user, id)).flatten();
    Some(known.unwrap_or(1)).filter(|mailboxes| *mailboxes > 0)
}

/// The cost of an event with a body of `len` bytes, in its conversation and in the mailboxes.
fn event(mailboxes: Option<usize>, len: usize) -> Cost {
    let (entries, bodies) = mailboxes.map_or((LARGE_GROUP_COPIES, 1), |mailboxes| (mailboxes + 1, mailboxes + 1));
    Cost { work: (entries.div_ceil(COPIES_PER_UNIT) + bodies * len / BYTES_PER_UNIT) as u64, bytes: len }
}

/// The cost of users who join or leave. Each of them is an event for `mailboxes` mailboxes.
fn members(users: &[UserId], mailboxes: usize) -> Cost {
    let work = (users.len().max(1) * (NEW_MEMBER_COPIES + mailboxes)).div_ceil(COPIES_PER_UNIT);
    Cost { work: work as u64, bytes: users.iter().map(|user| user.as_str().len()).sum() }
}
