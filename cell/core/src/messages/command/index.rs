//! Indexes a conversation's messages at its home: their replies, and what the members of a large group need to count them.

use std::collections::BTreeSet;

use cell_store::Error;
use cell_types::{Body, ConversationId, Cseq, Timestamp, UserId, UserKey};

use super::publish::note_change;
use crate::groups::row::group_details::{GroupDetails, GroupDetailsKey};
use crate::mailboxes::stored::{Amendment, Message};
use crate::messages::content;
use crate::messages::row::details::{Changed, Mentioned, MentionedKey};
use crate::messages::row::replies::{Replies, RepliesKey};
use crate::state::tables::{Tables, expect_row};

/// The mentions that a large group keeps for each member. Counts are exact below 100, and some of these may expire or be hidden.
const MENTIONED_MAX: usize = 256;

/// Indexes the message after [`crate::messages::row::conversation::Conversation::indexed`]. The caller advances that.
pub(crate) fn add(tables: &mut Tables, id: ConversationId, message: &Message) -> Result<(), Error> {
    if let Some(parent) = message.re.filter(|_| message.body.is_some()) {
        add_reply(tables, id, parent, (message.cseq, message.exp))?;
    }
    if is_large(tables, id)? {
        if message.body.is_none() || message.exp.is_some() {
            uncount(tables, id, message.cseq, message.expiry())?;
        }
        change_mentions(tables, id, message.cseq, None, message.body.as_ref())?;
    }
    Ok(())
}

pub(crate) fn add_reply(
    tables: &mut Tables,
    id: ConversationId,
    parent: Cseq,
    (reply, exp): (Cseq, Option<Timestamp>),
) -> Result<(), Error> {
    let conversation = expect_row(tables.conversations.get_mut(&id)?, "conversation")?;
    if parent > conversation.floor.cseq {
        conversation.has_replies = true;
        tables.replies.get_mut_or(&RepliesKey::of(id, parent, reply), Replies::default)?.0.push((reply, exp));
    }
    Ok(())
}

/// Follows the edit or deletion of a message, which was as `before` shows it.
pub(crate) fn amend(
    tables: &mut Tables,
    id: ConversationId,
    before: &Message,
    amendment: &Amendment,
) -> Result<(), Error> {
    let body = if let Amendment::Edited(body) = amendment { Some(body) } else { None };
    if let Some(key) = before.re.filter(|_| body.is_none()).map(|parent| RepliesKey::of(id, parent, before.cseq))
        && let Some(replies) = tables.replies.get_mut(&key)?
    {
        replies.0.retain(|(reply, _)| *reply != before.cseq);
        if replies.0.is_empty() {
            tables.replies.remove(&key);
        }
    }
    if is_large(tables, id)? {
        if body.is_none() {
            uncount(tables, id, before.cseq, None)?;
        }
        change_mentions(tables, id, before.cseq, before.body.as_ref(), body)?;
    }
    Ok(())
}

/// Removes the replies to the messages that retention is removing. Returns the number of rows.
pub(crate) fn remove_replies(tables: &mut Tables, id: ConversationId, first: Cseq, last: Cseq) -> Result<u32, Error> {
    let (first, last) = RepliesKey::between(id, first, last);
    let keys: Vec<_> =
        tables.replies.range(first, last)?.map(|row| row.map(|(key, _)| key)).collect::<Result<_, _>>()?;
    keys.iter().for_each(|key| tables.replies.remove(key));
    Ok(u32::try_from(keys.len()).unwrap_or(u32::MAX))
}

fn is_large(tables: &Tables, id: ConversationId) -> Result<bool, Error> {
    Ok(tables.group(id)?.is_some_and(|group| group.is_large))
}

fn uncount(tables: &mut Tables, id: ConversationId, cseq: Cseq, exp: Option<Timestamp>) -> Result<(), Error> {
    let details = tables.group_details.get_mut_or(&GroupDetailsKey(id), GroupDetails::default)?;
    details.uncounted.note_in_group(cseq, exp, tables.position.log_time);
    note_change(tables, id, Changed::State)
}

fn change_mentions(
    tables: &mut Tables,
    id: ConversationId,
    cseq: Cseq,
    old: Option<&Body>,
    new: Option<&Body>,
) -> Result<(), Error> {
    let (old, new, group) = (mentioned_in(old), mentioned_in(new), expect_row(tables.group(id)?, "group")?);
    let was_delivered =
        !old.is_empty() && cseq <= tables.group_details.get(&GroupDetailsKey(id))?.unwrap_or_default().large_after;
    for &member in old.symmetric_difference(&new).filter(|member| group.member(**member).is_some()) {
        let Mentioned(messages) =
            tables.mentioned.get_mut_or(&MentionedKey { conversation: id, member }, Mentioned::default)?;
        messages.retain(|(known, _)| *known != cseq);
        let is_mentioned = new.contains(&member);
        if is_mentioned || was_delivered {
            messages.insert(messages.partition_point(|(known, _)| *known < cseq), (cseq, is_mentioned));
            messages.drain(..messages.len().saturating_sub(MENTIONED_MAX));
        }
        note_change(tables, id, Changed::State)?;
    }
    Ok(())
}

fn mentioned_in(body: Option<&Body>) -> BTreeSet<UserKey> {
    let ids = body
        .map(Body::as_bytes)
        .filter(|body| content::may_have_mentions(body))
        .into_iter()
        .flat_map(content::mentions);
    ids.filter_map(|id| id.parse::<UserId>().ok()).map(|user| user.key()).collect()
}
