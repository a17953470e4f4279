//! Changes a group's members and their roles. Each change is an event in the group's log.

use std::collections::BTreeSet;
use std::sync::Arc;

use cell_store::Error;
use cell_types::planted::{Planted, is_planted};
use cell_types::policy::Deed;
use cell_types::{ConversationId, Level, MemberChange, MemberRole, MessageId, Timestamp, UserId, UserKey};
use sha2::{Digest, Sha256};

use super::former::{bring_back, shed};
use super::recall::recall_undelivered;
use super::standing;
use crate::groups::actions::ChangeMembers;
use crate::groups::row::group::{ChangeKey, Group, GroupKey, MemberEvent, RequestRecord};
use crate::groups::row::group_details::{GroupDetails, GroupDetailsKey};
use crate::mailboxes::command::fan_out::{NewEvent, adds_to_backlog, deliver_to_group, is_large, lacks_room};
use crate::mailboxes::stored::{MailboxEntry, MailboxKind};
use crate::messages::command::log::push_event;
use crate::messages::row::event::Event;
use crate::record::actor::Actor;
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::{Tables, expect_row};

/// The limit of current members.
const MEMBERS_MAX: usize = 10_000;

/// Below level 7, the limit including former members, who stay in the row so that no event is delivered twice when they rejoin.
const PAST_AND_PRESENT_MAX: usize = 20_000;

/// The limit of membership periods per user, each of which takes space in the row. Beyond it, the user cannot rejoin.
const PERIODS_MAX: usize = 1_000;

/// The limit of membership periods of all users together. With the longest IDs the row then has at most 4.5 MB, which a
/// move can send in one entry.
const TOTAL_PERIODS_MAX: usize = 100_000;

/// For this long, the later parts of a change rely on the permission check of its first part. An interrupted change is
/// checked again afterwards.
pub const ACCEPTED_FOR_MS: u64 = 60_000;

/// The capacity that is reserved for each accepted change with outstanding parts. No change names more users.
const RESERVED_PER_CHANGE: usize = 256;

/// Who changes the members.
#[derive(Clone, Copy)]
pub(crate) struct Requester<'a> {
    pub(crate) by: &'a UserId,
    /// It has the rights of `by`. Otherwise it has an owner's, also in a group without one.
    pub(crate) is_member: bool,
}

impl<'a> Requester<'a> {
    /// A user who is made to leave does so as a member.
    fn of(actor: &'a Actor, change: &'a ChangeMembers) -> Option<Self> {
        let is_member = actor.is_client() || change.change == MemberChange::Leave;
        Some(Self { by: change.requester(actor)?, is_member })
    }
}

/// A change that has no effect, such as adding a current member, creates no event.
pub(crate) fn change_members(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    actor: &Actor,
    change: &ChangeMembers,
) -> Result<Reply, Error> {
    let Some(requester) = Requester::of(actor, change) else { return Ok(Reply::Done) };
    let (id, request, now) = (change.conversation, RequestHash::of(requester.by, change), tables.position.log_time);
    let is_accepted = match decide(tables, actor, change)? {
        Decision::Reply(reply) => {
            if change.part > 0 && reply == Reply::Rejected(Rejection::MidReuse) {
                // Cancels the change. Otherwise its sender could hold back the remaining parts until after losing the
                // permission.
                expect_row(tables.groups.get_mut(&GroupKey(id))?, "group")?.forget(request.whole());
            }
            return Ok(reply);
        }
        Decision::Accepted => true,
        Decision::New => false,
    };
    if !is_accepted
        && tables.backlog.is_full()
        && exceeds_backlog(tables, &*expect_row(tables.group(id)?, "group")?, change)?
    {
        return Ok(Reply::Rejected(Rejection::Backlog));
    }
    if let Some(mid) = change.mid {
        let group = expect_row(tables.groups.get_mut(&GroupKey(id))?, "group")?;
        let is_last = change.part + 1 == change.parts();
        if is_last || !is_accepted {
            group.forget(request.whole());
        }
        if !is_last && !is_accepted {
            group.remember(request.whole(), RequestRecord::Accepted(now));
        }
        if change.part > 1 {
            group.forget(part_of(mid, change.part - 1));
        }
        group.remember(part_of(mid, change.part), request.part(change.part));
    }
    // The requester was a member at the first part, and must not rejoin through a later one.
    let adds_itself = |user: &UserId| requester.is_member && change.change == MemberChange::Add && user == requester.by;
    for user in change.part_users().iter().filter(|user| !adds_itself(user) && !change.left_out.contains(user)) {
        apply(tables, effects, requester, change, user)?;
    }
    Ok(Reply::Done)
}

/// The outcome of checking one part of a change.
pub(crate) enum Decision {
    /// It is a repeat, or is refused.
    Reply(Reply),
    /// The first part was accepted on behalf of all parts. The requester may have left since.
    Accepted,
    /// It is allowed.
    New,
}

pub(crate) fn decide(tables: &Tables, actor: &Actor, change: &ChangeMembers) -> Result<Decision, Error> {
    let id = change.conversation;
    let Some((group, requester)) = tables.groups.get(&GroupKey(id))?.zip(Requester::of(actor, change)) else {
        return Ok(Decision::Reply(Reply::Rejected(Rejection::NoSuchConversation)));
    };
    if let Some(user) = actor.client().filter(|_| change.change == MemberChange::Leave)
        && tables.visible(user, id)?.is_some()
        && let Some(rejection) = tables.forbids(user, id, Deed::Leave)?
    {
        return Ok(Decision::Reply(Reply::Rejected(rejection)));
    }
    // Checks that the recorded request is this exact part, because a client may use the derived ID of a later part as
    // its `mid`.
    let request = RequestHash::of(requester.by, change);
    let known =
        |part| change.mid.and_then(|mid| group.change(part_of(mid, part))).map(|before| before == request.part(part));
    // A retry gets the same reply, whatever has changed since. A part counts as applied if a later one is.
    if let Some(is_same) = known(change.part).or_else(|| (change.part + 1..change.parts()).find_map(known)) {
        return Ok(Decision::Reply(if is_same { Reply::Done } else { Reply::Rejected(Rejection::MidReuse) }));
    }
    if change.change == MemberChange::Leave
        && tables.departure(id, &group, requester.by.key())? == Some(MemberChange::Leave)
    {
        // The user has already left, so this is a retry.
        return Ok(Decision::Reply(Reply::Done));
    }
    let now = tables.position.log_time;
    if change.part > 0 && group.change(request.whole()).is_some_and(|whole| is_in_progress(whole, now)) {
        return Ok(Decision::Accepted);
    }
    let deed = match change.change {
        MemberChange::Add => Deed::Add,
        MemberChange::Remove => Deed::Remove,
        MemberChange::Role => Deed::Role,
        MemberChange::Leave => Deed::Leave,
    };
    let denial = actor.client().map_or(Ok(None), |user| tables.forbids(user, id, deed))?;
    let checked = match check(&group, requester, change, tables.level(), denial) {
        Ok(()) if change.change == MemberChange::Add => check_room(tables, &group, change)?,
        other => other,
    };
    Ok(match checked {
        Ok(()) => Decision::New,
        Err(rejection) => Decision::Reply(Reply::Rejected(rejection)),
    })
}

/// Whether later parts of a change may still rely on the permission check of its first part.
fn is_in_progress(change: RequestRecord, now: Timestamp) -> bool {
    let RequestRecord::Accepted(at) = change else { return false };
    now.as_millis().checked_sub(at.as_millis()).is_some_and(|age| age <= ACCEPTED_FOR_MS)
}

/// Whether the change would add to a full backlog. Leaving and removal are never refused.
fn exceeds_backlog(tables: &Tables, group: &Group, change: &ChangeMembers) -> Result<bool, Error> {
    let (id, named) = (change.conversation, change.users.iter().map(UserId::key));
    let new: Vec<_> = named.filter(|key| group.member(*key).is_none()).collect();
    match change.change {
        MemberChange::Add => Ok(!new.is_empty() && (lacks_room(tables, id, new)? || adds_to_backlog(tables, id)?)),
        MemberChange::Role => adds_to_backlog(tables, id),
        MemberChange::Remove | MemberChange::Leave => Ok(false),
    }
}

/// The hash of a change's arguments.
struct RequestHash(Sha256);

impl RequestHash {
    fn of(by: &UserId, change: &ChangeMembers) -> Self {
        let whole = (change.conversation, change.mid, by, change.change, &change.users);
        // An absent role adds no bytes, because groups store hashes that were computed without the role field.
        let whole = change.role.map_or_else(|| postcard::to_vec(&whole), |role| postcard::to_vec(&(whole, role)));
        Self(Sha256::new_with_prefix(whole.expect("writing to memory cannot fail")))
    }

    /// The ID under which the time of acceptance is stored while parts are outstanding. It is collision-resistant.
    fn whole(&self) -> MessageId {
        MessageId::from_u128(u128::from_be_bytes(*self.0.clone().finalize().first_chunk().expect("it has 32 bytes")))
    }

    fn part(&self, part: u32) -> RequestRecord {
        let hash = self.0.clone().chain_update(part.to_be_bytes()).finalize();
        RequestRecord::done(u64::from_be_bytes(*hash.first_chunk().expect("it has 32 bytes")))
    }
}

/// Derives a separate ID for each part of a change.
fn part_of(mid: MessageId, part: u32) -> MessageId {
    MessageId::from_u128(mid.as_u128().wrapping_add(u128::from(part) << 64))
}

/// Checks the group's limits for the users whom a change adds.
pub(crate) fn check_room(tables: &Tables, group: &Group, add: &ChangeMembers) -> Result<Result<(), Rejection>, Error> {
    let named: BTreeSet<UserKey> = add.users.iter().map(UserId::key).collect();
    let (mut joining, mut unknown, mut rejoins_too_often) = (0, 0, false);
    for user in named.into_iter().filter(|user| group.member(*user).is_none()) {
        let known = tables.known_member(add.conversation, group, user)?;
        (joining, unknown) = (joining + 1, unknown + usize::from(known.is_none()));
        rejoins_too_often |= known.is_some_and(|known| known.periods.len() >= PERIODS_MAX);
    }
    let periods: usize = group.members.iter().map(|member| member.periods.len()).sum();
    let in_progress = group.remembered().filter(|other| is_in_progress(*other, tables.position.log_time)).count();
    let is_crowded =
        unknown > 0 && expect_row(tables.conversations.get(&add.conversation)?, "conversation")?.is_crowded();
    let fits_beside = |others: usize| {
        group.present_count() + joining + others <= MEMBERS_MAX
            && periods + joining + others <= TOTAL_PERIODS_MAX
            && (tables.level() >= Level::APPS || group.members.len() + unknown + others <= PAST_AND_PRESENT_MAX)
    };
    Ok(if !fits_beside(0) || rejoins_too_often || is_crowded {
        Err(Rejection::LimitReached("members per group"))
    } else if !fits_beside(in_progress * RESERVED_PER_CHANGE) {
        Err(Rejection::GroupBusy)
    } else {
        Ok(())
    })
}

/// Checks the users of all parts against the requester. `denial` is the policy's answer.
fn check(
    group: &Group,
    Requester { by, is_member }: Requester<'_>,
    change: &ChangeMembers,
    level: Level,
    denial: Option<Rejection>,
) -> Result<(), Rejection> {
    let actor_role =
        if is_member { group.member(by.key()).ok_or(Rejection::NoSuchConversation)?.role } else { MemberRole::Owner };
    let role_of = |user: &UserId| group.member(user.key()).map(|member| member.role);
    match change.change {
        MemberChange::Leave | MemberChange::Add => denial.map_or(Ok(()), Err),
        // The owner cannot be removed, and admins can remove only ordinary members.
        MemberChange::Remove => {
            let is_above = change.users.iter().any(|user| role_of(user) >= Some(actor_role));
            denial.or(is_above.then_some(Rejection::RoleForbids)).map_or(Ok(()), Err)
        }
        MemberChange::Role => {
            let is_known = change.users.iter().all(|user| role_of(user).is_some());
            let gives_a_role = change.role.is_some_and(|role| match role {
                MemberRole::Member | MemberRole::Admin => true,
                MemberRole::Owner => level >= Level::PINS && change.users.len() == 1,
            });
            let is_own = if is_member {
                change.users.contains(by)
            } else {
                // A group loses its owner only to another member.
                change.role != Some(MemberRole::Owner)
                    && group.owner().is_some_and(|owner| change.users.contains(owner))
            };
            match (is_known, gives_a_role && !is_own) {
                (false, _) => Err(Rejection::NoSuchMember),
                (true, false) => Err(Rejection::RoleForbids),
                (true, true) => denial.map_or(Ok(()), Err),
            }
        }
    }
}

pub(crate) fn apply(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    Requester { by, is_member }: Requester<'_>,
    change: &ChangeMembers,
    user: &UserId,
) -> Result<(), Error> {
    let id = change.conversation;
    let (eseq, head) = {
        let conversation = expect_row(tables.conversations.get(&id)?, "conversation")?;
        (conversation.eseq.next(), conversation.head)
    };
    let (key, mut has_many_former) = (user.key(), false);
    let (was_member, was_empty) = {
        let group = expect_row(tables.group(id)?, "group")?;
        (group.member(key).is_some(), group.present().next().is_none())
    };
    if change.change == MemberChange::Add && !was_member {
        has_many_former = shed(tables, id)?;
        bring_back(tables, id, key)?;
        standing::lift_bar(tables, id, user)?;
    } else if change.change == MemberChange::Remove && !was_member {
        return standing::bar(tables, effects, id, user);
    }
    // All members may have left since the first part.
    let inherits = was_empty && is_member && user != by && standing::may_inherit(tables, id, user, MemberRole::Member)?;
    let group = expect_row(tables.groups.get_mut(&GroupKey(id))?, "group")?;
    let requester = if is_member { Some(by.clone()) } else { group.owner().cloned() };
    // A second member whose role changes as a result.
    let mut consequence = None;
    let role = match change.change {
        MemberChange::Add if is_planted(Planted::FormerMemberStaysOut) && group.known(key).is_some() => return Ok(()),
        MemberChange::Add => {
            let role = if inherits { MemberRole::Owner } else { MemberRole::Member };
            if !group.add(user, role, (eseq, head)) {
                return Ok(());
            }
            Some(role)
        }
        MemberChange::Role => {
            let Some(member) = group.member_mut(key).filter(|member| Some(member.role) != change.role) else {
                return Ok(());
            };
            member.role = change.role.unwrap_or(member.role);
            if member.role == MemberRole::Owner {
                consequence = requester.clone().map(|owner| (owner.clone(), MemberRole::Admin, owner));
            }
            change.role
        }
        MemberChange::Remove | MemberChange::Leave => {
            let Some(member) = group.member(key) else { return Ok(()) };
            let was_owner = member.role == MemberRole::Owner;
            // The user has inherited ownership since the first part.
            if was_owner && change.change == MemberChange::Remove {
                return Ok(());
            }
            group.leave(key, eseq);
            if was_owner {
                consequence =
                    standing::next_owner(tables, id)?.map(|successor| (successor, MemberRole::Owner, user.clone()));
            }
            None
        }
    };
    let group = expect_row(tables.groups.get_mut(&GroupKey(id))?, "group")?;
    if !group.is_large && (is_large(group.present_count()) || has_many_former) {
        group.is_large = true;
        if has_many_former {
            group.large_since = eseq;
        }
        recall_undelivered(tables, id)?;
        if tables.level() >= Level::VIEWS {
            tables.group_details.get_mut_or(&GroupDetailsKey(id), GroupDetails::default)?.large_after = head;
        }
    }
    let (kind, by, ts) = (change.change, requester.unwrap_or_else(|| user.clone()), tables.position.log_time);
    record(tables, effects, id, MemberEvent { user: user.clone(), change: kind, role, by, ts })?;
    if let Some((user, role, by)) = consequence {
        let group = expect_row(tables.groups.get_mut(&GroupKey(id))?, "group")?;
        if let Some(member) = group.member_mut(user.key()) {
            member.role = role;
        }
        record(tables, effects, id, MemberEvent { user, change: MemberChange::Role, role: Some(role), by, ts })?;
    }
    Ok(())
}

/// Assigns the change its event number, and delivers it to the affected members.
fn record(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: ConversationId,
    change: MemberEvent,
) -> Result<(), Error> {
    let conversation = expect_row(tables.conversations.get_mut(&id)?, "conversation")?;
    let eseq = conversation.eseq.next();
    conversation.eseq = eseq;
    let lineage = conversation.lineage;
    push_event(tables, id, eseq, Event::Change)?;
    let entry = &Arc::new(MailboxEntry { at: tables.position.log_time, kind: mailbox_kind(id, &change) });
    let concerned = change.user.key();
    tables.member_changes.insert_new(ChangeKey { conversation: id, eseq }, change);
    let group = expect_row(tables.groups.get(&GroupKey(id))?, "group")?;
    deliver_to_group(tables, effects, &NewEvent { conversation: id, lineage, eseq, entry }, &group, Some(concerned))
}

pub(crate) fn mailbox_kind(conversation: ConversationId, change: &MemberEvent) -> MailboxKind {
    let MemberEvent { user, change, role, by, ts } = change.clone();
    MailboxKind::Member { conversation, user, change, role, by, ts }
}

#[cfg(test)]
mod tests;
