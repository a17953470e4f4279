//! Erases a user's messages and reactions from a conversation at its home, in batches. The last batch removes the user
//! from a group, or hides a direct conversation's history from the user.

use cell_store::Error;
use cell_types::{ConversationId, ConversationKind, Cseq, Eseq, MemberChange, UserId};
use cell_types::{Level, Timestamp};

use crate::groups::actions::ChangeMembers;
use crate::groups::command::change_members::change_members;
use crate::groups::command::former::bring_back;
use crate::groups::command::recall::last_in_full;
use crate::groups::row::group::{ChangeKey, GroupKey};
use crate::mailboxes::command::fan_out::adds_to_backlog;
use crate::mailboxes::stored::{Amendment, Message};
use crate::messages::command::amend;
use crate::messages::command::report;
use crate::messages::hidden::HiddenMessages;
use crate::messages::row::conversation::Erasing;
use crate::messages::row::details::MentionedKey;
use crate::messages::row::message::{MessageBlock, MessageBlockKey};
use crate::messages::row::outsider::OutsiderKey;
use crate::messages::row::requests::RequestsKey;
use crate::messages::row::restrictions::ConductKey;
use crate::record::actor::Actor;
use crate::record::effect::Effect;
use crate::record::reply::{Erased, Rejection, Reply};
use crate::state::tables::{Tables, expect_row};
use crate::users::actions::administration::{EraseConversation, ErasedUpto};
use crate::users::command::member_settings::{change, sync};
use crate::users::row::member_settings::MemberSettingsKey;

/// Messages that one command scans: a few hundred rows.
const SCANNED_MAX: u64 = 4_096;

/// Messages of a direct conversation that are thawed at once.
const THAWED_MAX: u64 = 256;

/// Mailbox entries that one command creates, at a few microseconds each.
const DELIVERIES_MAX: usize = 512;

/// Changes per mailbox. After this many deletions a mailbox is scrubbed, which reads all of it.
const CHANGES_MAX: usize = 64;

/// What an erasure does with a sealed block.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sealed {
    Thaw,
    /// It leaves an [`Erasing`], and discards the user's files.
    Hide,
}

/// Idempotent: data that is already erased creates no event, so an interrupted run continues with the remainder.
///
/// With `before`, newer data is kept. If the ID's next owner takes part in the conversation, the reply's `upto` is the
/// default.
pub(crate) fn erase_conversation(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    erase: &EraseConversation,
) -> Result<Reply, Error> {
    let EraseConversation { user, conversation: id, after, .. } = erase;
    let (before, sealed) = (erase.before, if erase.hides_sealed { Sealed::Hide } else { Sealed::Thaw });
    let mut erased = Erased { next: None, messages: 0, reactions: 0, upto: ErasedUpto::default() };
    // A recovery may have lost the conversation.
    let Some(conversation) = tables.conversations.get(id)? else { return Ok(Reply::Erased(erased)) };
    if tables.backlog.is_full() && adds_to_backlog(tables, *id)? {
        return Ok(Reply::Rejected(Rejection::Backlog));
    }
    let (newest, has_reports) = (conversation.head, conversation.uses.reports);
    let head = before
        .map_or(Ok(newest), |before| last_before(tables, *id, (conversation.floor.cseq, newest), before, sealed))?;
    let is_taken_over = before.map_or(Ok(false), |before| is_taken_over(tables, *id, user, (head, newest), before))?;
    let index = conversation.index_of(user);
    let since = index.map_or(Cseq::ZERO, |index| conversation.participants[index].since).max(conversation.floor.cseq);
    // The deletion of a group removes all its bodies, and stays its last event.
    let from = if conversation.is_deleted { head } else { since.max(*after) };
    drop(conversation);
    let changes_max = changes_max(tables, *id, from.next().min(head))?;
    let mut changes_left = changes_max;
    let last = Cseq::new(from.get().saturating_add(SCANNED_MAX)).min(head);
    let mut cseq = from;
    while cseq < last {
        if cseq == from || MessageBlockKey::begins_with(cseq.next()) {
            // Most blocks of a group have nothing of this user, and the leader skips those.
            let ahead = if id.kind() == ConversationKind::Direct { last } else { cseq.next() };
            let is_sealed = tables.messages.get(&MessageBlockKey::of(*id, cseq.next()))?.is_none();
            if is_sealed && sealed == Sealed::Hide {
                hide_sealed(tables, MessageBlockKey::of(*id, cseq.next()), Erasing { user: user.clone(), upto: head })?;
                cseq = MessageBlockKey::end_of(cseq.next()).min(head);
                continue;
            } else if is_sealed && cseq > from {
                break;
            } else if is_sealed {
                tables.require_hot(*id, cseq.next(), ahead.min(Cseq::new(cseq.get() + THAWED_MAX)))?;
            }
        }
        let mut changes = changes_of(tables, *id, cseq.next(), user)?;
        // Reactions have no time, and a new member of a group may have placed them.
        changes
            .retain(|change| !is_taken_over || id.kind() == ConversationKind::Direct || *change == Amendment::Deleted);
        if changes.len() > changes_left && changes_left < changes_max {
            break;
        }
        changes_left = changes_left.saturating_sub(changes.len());
        for change in changes {
            let count = if change == Amendment::Deleted { &mut erased.messages } else { &mut erased.reactions };
            *count += 1;
            amend::record(tables, effects, (*id, cseq.next()), change)?;
        }
        cseq = cseq.next();
    }
    if cseq >= head && has_reports {
        report::erase(tables, *id, user, before.unwrap_or(Timestamp::MAX))?;
    }
    if cseq < head {
        erased.next = Some(cseq);
    } else if !is_taken_over {
        erased.upto = leave(tables, effects, *id, user, head == newest)?;
    } else if let Some(index) = index.filter(|_| id.kind() == ConversationKind::Direct) {
        let own = &mut expect_row(tables.conversations.get_mut(id)?, "conversation")?.participants[index];
        own.since = own.since.max(head);
    }
    Ok(Reply::Erased(erased))
}

fn hide_sealed(tables: &mut Tables, block: MessageBlockKey, new: Erasing) -> Result<(), Error> {
    tables.discard_attached(block, &new.user, new.upto)?;
    let erasing = &mut expect_row(tables.conversations.get_mut(&block.conversation)?, "conversation")?.erasing;
    match erasing.iter_mut().find(|known| known.user == new.user) {
        Some(known) => known.upto = known.upto.max(new.upto),
        None => erasing.push(new),
    }
    Ok(())
}

/// Does the work that erasures have left in a block that was sealed until now.
pub(crate) fn erase_thawed(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    MessageBlockKey { conversation: id, block }: MessageBlockKey,
    erasing: &[Erasing],
) -> Result<(), Error> {
    for Erasing { user, upto } in erasing {
        let first = block * MessageBlock::LEN + 1;
        for cseq in (first..=upto.get().min(first + MessageBlock::LEN - 1)).map(Cseq::new) {
            for change in changes_of(tables, id, cseq, user)? {
                amend::record(tables, effects, (id, cseq), change)?;
            }
        }
    }
    Ok(())
}

/// The last message after `older` and up to `newest` that is from before a time, or else `older`.
fn last_before(
    tables: &Tables,
    id: ConversationId,
    (mut older, newest): (Cseq, Cseq),
    before: Timestamp,
    sealed: Sealed,
) -> Result<Cseq, Error> {
    let mut newer = newest.next();
    while older.next() < newer {
        let middle = Cseq::new(older.get().midpoint(newer.get()));
        let key = MessageBlockKey::of(id, middle);
        let time = if sealed == Sealed::Hide && tables.messages.get(&key)?.is_none() {
            // The last message of the block before stands in for it. So the block that spans `before` counts as older, so that nothing is missed.
            let previous = key.block.checked_sub(1).map(|block| tables.extents_in(id, block..block + 1)).transpose()?;
            previous
                .iter()
                .flatten()
                .find_map(|extent| extent.mark(key.block - 1))
                .map_or_else(Timestamp::default, |it| it.ts)
        } else {
            expect_row(expect_row(tables.block(key)?, "message")?.get(middle), "message")?.ts
        };
        *if time < before { &mut older } else { &mut newer } = middle;
    }
    Ok(older)
}

/// Whether the ID has taken part since `before`. `last_old` is the last message from before then.
fn is_taken_over(
    tables: &Tables,
    id: ConversationId,
    user: &UserId,
    (last_old, newest): (Cseq, Cseq),
    before: Timestamp,
) -> Result<bool, Error> {
    let Some(group) = tables.group(id)? else {
        let settings = tables.member_settings.get(&MemberSettingsKey { conversation: id, member: user.key() })?;
        return Ok(last_old < newest || settings.is_some_and(|settings| settings.changed >= before));
    };
    let Some((joined, _)) = group.member(user.key()).and_then(|member| member.periods.last()) else { return Ok(false) };
    // A group's creation has no time, but its first message has.
    let change = tables.member_changes.get(&ChangeKey { conversation: id, eseq: *joined })?;
    Ok(change.map_or(last_old == Cseq::ZERO && last_old < newest, |change| change.ts >= before))
}

/// The limit of changes for the messages from `from` on. Former members count too, and so do a large group's members
/// for the messages from when it was small.
fn changes_max(tables: &Tables, id: ConversationId, from: Cseq) -> Result<usize, Error> {
    let Some(group) = tables.group(id)? else { return Ok(CHANGES_MAX) };
    let block = if from == Cseq::ZERO { None } else { tables.messages.get(&MessageBlockKey::of(id, from))? };
    let eseq = block.and_then(|block| block.get(from).map(|message| message.eseq));
    let is_in_mailboxes = eseq.is_some_and(|eseq| last_in_full(&group, eseq, eseq).is_some());
    let mailboxes = if is_in_mailboxes { group.members.len() } else { 1 };
    Ok((DELIVERIES_MAX / mailboxes).clamp(1, CHANGES_MAX))
}

/// The amendments that remove the user's data from a message.
fn changes_of(tables: &mut Tables, id: ConversationId, cseq: Cseq, user: &UserId) -> Result<Vec<Amendment>, Error> {
    let key = MessageBlockKey::of(id, cseq);
    let block = expect_row(tables.messages.get(&key)?, "message")?;
    let message: &Message = expect_row(block.get(cseq), "message")?;
    if message.sender != *user {
        let own = message.reactions.iter().filter(|(by, _)| by == user);
        let listed =
            own.map(|(_, reaction)| Amendment::Reacted { user: user.clone(), reaction: reaction.clone(), on: false });
        let counted = tables.unlisted_of(id, message, user)?.into_iter().map(|reaction| {
            let unlisted = message.flags.extras().unlisted_count(&reaction).saturating_sub(1);
            Amendment::Counted { user: user.clone(), reaction, on: false, is_listed: false, unlisted }
        });
        return Ok(listed.chain(counted).collect());
    }
    let has_body = message.body.is_some();
    let is_hashed = !block.is_hash_erased(cseq);
    drop(block);
    if is_hashed {
        // The hash would let an attacker confirm a guess of the body.
        expect_row(tables.messages.get_mut(&key)?, "message")?.erase_hash(cseq);
    }
    Ok(if has_body { vec![Amendment::Deleted] } else { Vec::new() })
}

/// Clears the user's block and hidden messages in the conversation.
fn clear_settings(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: ConversationId,
    user: &UserId,
) -> Result<(), Error> {
    let key = MemberSettingsKey { conversation: id, member: user.key() };
    if tables.member_settings.get(&key)?.is_none() {
        return Ok(());
    }
    let conversation = expect_row(tables.conversations.get_mut(&id)?, "conversation")?;
    if let Some(index) = conversation.index_of(user) {
        conversation.participants[index].blocks = false;
    }
    change(tables, key, user)?.hidden = HiddenMessages::default();
    sync(tables, effects, key)
}

/// The last step. Returns the position up to which the user's mailbox must ignore events.
fn leave(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: ConversationId,
    user: &UserId,
    is_complete: bool,
) -> Result<ErasedUpto, Error> {
    let key = user.key();
    let outsider = OutsiderKey { conversation: id, member: key };
    if is_complete && tables.outsiders.get(&outsider)?.is_some() {
        tables.outsiders.remove(&outsider);
    }
    if tables.group(id)?.is_some_and(|group| group.member(key).is_some()) {
        let leave = ChangeMembers::new(id, None, MemberChange::Leave, vec![user.clone()]);
        change_members(tables, effects, &Actor::Administrator, &leave)?;
    }
    clear_settings(tables, effects, id, user)?;
    tables.discard_unattached(id, user)?;
    if tables.level() >= Level::VIEWS {
        tables.requests.remove(&RequestsKey { conversation: id, member: key });
        tables.mentioned.remove(&MentionedKey { conversation: id, member: key });
        let (conduct, now) = (ConductKey { conversation: id, member: key }, tables.position.log_time);
        // A user must not shed a bar or a silence by asking for an erasure.
        if tables.level() < Level::POLICY
            || !tables.conduct.get(&conduct)?.is_some_and(|it| it.is_barred || now < it.silenced_until)
        {
            tables.conduct.remove(&conduct);
        }
    }
    let conversation = expect_row(tables.conversations.get_mut(&id)?, "conversation")?;
    let (head, eseq, incarnation) = (conversation.head, conversation.eseq, conversation.lineage.incarnation);
    if id.kind() == ConversationKind::Direct {
        if let Some(index) = conversation.index_of(user) {
            conversation.participants[index].since = head;
        }
        return Ok(ErasedUpto { incarnation, eseq, cseq: head });
    }
    bring_back(tables, id, key)?;
    let Some(member) = expect_row(tables.groups.get_mut(&GroupKey(id))?, "group")?.known_mut(key) else {
        return Ok(ErasedUpto { incarnation, eseq: Eseq::ZERO, cseq: head });
    };
    // The ID's next owner must not fetch messages of this membership period.
    member.since = head;
    // A former member's event sequence ends with the event of leaving.
    Ok(ErasedUpto { incarnation, eseq: member.previous_event(Eseq::new(u64::MAX)), cseq: head })
}
