//! Sends a message: deduplicates it, assigns the next numbers, fills the local mailboxes, and adds backlog rows for
//! members in other cells.

use std::sync::Arc;

use cell_store::Error;
use cell_types::planted::{Planted, is_planted};
use cell_types::policy::Deed;
use cell_types::{Body, ConversationId, ConversationKind, Cseq, Eseq, MessageId, Timestamp, UserId};
use sha2::{Digest, Sha256};

use super::log::push_event;
use super::mark_read::send_read_receipt;
use crate::files::row::FileKey;
use crate::groups::row::group::GroupKey;
use crate::mailboxes::command::fan_out::{NewEvent, adds_to_backlog, deliver_to_all, lacks_room};
use crate::mailboxes::stored::{Lineage, MailboxEntry, MailboxKind, Message};
use crate::messages::actions::{Recipient, SendMessage};
use crate::messages::dedupe::{self, Lookup};
use crate::messages::extras::Extras;
use crate::messages::extras::MessageFlags;
use crate::messages::row::conversation::Conversation;
use crate::messages::row::event::Event;
use crate::messages::row::message::{BodyHash, ERASED, MessageBlockKey, NewMessage};
use crate::messages::row::restrictions::{Conduct, ConductKey};
use crate::record::actor::Actor;
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::removal::appending::{SURPLUS_STEP, append_expiring};
use crate::state::key::ChatEntity;
use crate::state::tables::{Tables, expect_row};

/// Below level 7, the number of participants beyond which a system message cannot come from a new ID: the limit of past and present
/// members, plus 256.
const PARTICIPANTS_MAX: usize = 20_256;

pub(crate) const NO_NEW_DIRECT: Rejection = Rejection::Denied("only the application can start a direct conversation");

/// Whose rules apply to a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Author {
    Client,
    Backend,
    /// The backend, with a system message.
    System,
}

impl Author {
    pub(crate) const fn of(actor: &Actor, is_system: bool) -> Self {
        match actor {
            Actor::User(_) => Self::Client,
            _ if is_system => Self::System,
            _ => Self::Backend,
        }
    }
}

#[derive(Clone, Copy)]
struct SendRequest<'a> {
    sender: &'a UserId,
    author: Author,
    send: &'a SendMessage,
}

/// The inputs that decide whether a user may send a message.
#[derive(Clone, Copy)]
pub(crate) struct Intent<'a> {
    pub(crate) sender: &'a UserId,
    pub(crate) to: &'a Recipient,
    pub(crate) re: Option<Cseq>,
    pub(crate) author: Author,
    pub(crate) deed: Deed,
}

/// Whether the backend's message may start its conversation: a direct one, but not with a system message.
pub(crate) fn may_start(sender: &UserId, send: &SendMessage) -> bool {
    // A reservation for a user answers with the ID of a direct conversation that may have no message yet.
    let names_users = matches!(send.to, Recipient::User(_))
        || (!send.files.is_empty() && send.to.conversation(sender).kind() == ConversationKind::Direct);
    names_users && !send.is_system
}

/// Stores the replacement if there is one. A sender who saw no answer may send again, and repeats are compared with the original body.
pub(crate) fn send(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    (actor, sender): (&Actor, &UserId),
    send: &SendMessage,
    replacement: Option<&Body>,
) -> Result<Reply, Error> {
    let (id, author, files) = (send.to.conversation(sender), Author::of(actor, send.is_system), &send.files);
    let request = SendRequest { sender, author, send };
    let hash = body_hash(request);
    if let Some(reply) = refuse_or_repeat(tables, id, request, &hash, send.after)? {
        return Ok(reply);
    }
    if tables.backlog.is_full() && exceeds_backlog(tables, id, request)? {
        return Ok(Reply::Rejected(Rejection::Backlog));
    }
    let mut extras = Extras { is_streaming: send.is_stream, push: send.push.clone(), ..Extras::default() };
    if let Some(file) = files.first().filter(|_| tables.level() >= cell_types::Level::APPS) {
        extras.attachment =
            expect_row(tables.files.get(&FileKey(id, *file))?, "file")?.info.content.map(|content| content.media_type);
    }
    let stored = store(tables, id, request, (replacement.unwrap_or(&send.body), extras), hash)?;
    tables.attach(id, stored.message.cseq, files)?;
    if author == Author::System && tables.level() >= cell_types::Level::ACCOUNT_RECORDS {
        tables.note_if_outsider(id, sender)?;
    }
    let reply = Reply::Sent { conversation: id, cseq: stored.message.cseq, ts: stored.message.ts, again: false };
    fan_out(tables, effects, id, stored)?;
    Ok(reply)
}

/// The reply that a message would get, or `None` if it would be stored once its predecessor is.
pub(crate) fn earlier_answer_or_refusal(
    tables: &Tables,
    id: ConversationId,
    (actor, sender): (&Actor, &UserId),
    send: &SendMessage,
) -> Result<Option<Reply>, Error> {
    let request = SendRequest { sender, author: Author::of(actor, send.is_system), send };
    refuse_or_repeat(tables, id, request, &body_hash(request), None)
}

/// Returns the reply to a retry or a rejection, or `None` if the message can be stored.
fn refuse_or_repeat(
    tables: &Tables,
    id: ConversationId,
    SendRequest { sender, author, send }: SendRequest<'_>,
    hash: &BodyHash,
    after: Option<MessageId>,
) -> Result<Option<Reply>, Error> {
    let conversation = tables.conversations.get(&id)?;
    let index = conversation.as_deref().and_then(|conversation| conversation.index_of(sender));
    let look_up = |mid| match (conversation.as_deref(), index.or(outsider_index(id, author))) {
        (Some(conversation), Some(index)) => dedupe::find(tables, id, conversation, (index, sender), mid),
        _ => Ok(Lookup::New),
    };
    let own = look_up(send.mid)?;
    // This precedes every other check: a committed send always gets the same reply, whatever has changed since.
    if let Lookup::Known(cseq) = own
        && !(is_planted(Planted::RepeatStoredAgain) && send.after.is_some())
    {
        let block = expect_row(tables.block(MessageBlockKey::of(id, cseq))?, "message")?;
        let (first, first_hash) = expect_row(block.get(cseq).zip(block.hash(cseq)), "message")?;
        return Ok(Some(if first_hash == hash || *first_hash == ERASED {
            Reply::Sent { conversation: id, cseq, ts: first.ts, again: true }
        } else {
            Reply::Rejected(Rejection::MidReuse)
        }));
    }
    let intent = Intent { sender, to: &send.to, re: send.re, author, deed: Deed::Send };
    if let Some(rejection) = refusal(tables, id, intent, conversation.as_deref(), index)? {
        return Ok(Some(Reply::Rejected(rejection)));
    }
    if author == Author::Client && conversation.as_ref().is_some_and(|conversation| conversation.uses.rules) {
        let sent_at =
            tables.conduct.get(&ConductKey { conversation: id, member: sender.key() })?.unwrap_or_default().sent_at;
        let passed = u64::try_from(tables.position.log_time.since(sent_at).as_millis()).unwrap_or(u64::MAX);
        if let wait_ms @ 1.. = tables.slow_ms(id, sender)?.saturating_sub(passed) {
            return Ok(Some(Reply::Rejected(Rejection::TooSoon(wait_ms))));
        }
    }
    if !tables.can_attach(id, sender, &send.files)? {
        return Ok(Some(Reply::Rejected(Rejection::NoSuchFile)));
    }
    if matches!(own, Lookup::Crowded) {
        let what = "similar message ids; use random ids";
        return Ok(Some(Reply::Rejected(Rejection::LimitReached(what))));
    }
    let Some(after) = after.filter(|_| !is_planted(Planted::AfterIgnored)) else { return Ok(None) };
    if let (Some(conversation), Some(index)) = (conversation.as_deref(), index)
        && dedupe::is_newest(tables, id, conversation, (index, sender), after)?
    {
        return Ok(None);
    }
    let is_present = matches!(look_up(after)?, Lookup::Known(_));
    Ok((!is_present).then_some(Reply::Rejected(Rejection::OutOfOrder)))
}

/// Why the sender, who has this participant index, cannot send a new message, if so.
pub(crate) fn refusal(
    tables: &Tables,
    id: ConversationId,
    Intent { sender, to, re, author, deed }: Intent<'_>,
    conversation: Option<&Conversation>,
    index: Option<usize>,
) -> Result<Option<Rejection>, Error> {
    let may_send = match (id.kind(), to) {
        _ if author == Author::System => conversation.is_some(),
        (ConversationKind::Direct, Recipient::User(_)) => index.is_some() || conversation.is_none(),
        (ConversationKind::Direct, Recipient::Conversation(_)) => index.is_some(),
        (ConversationKind::Group, _) => {
            tables.groups.get(&GroupKey(id))?.is_some_and(|group| group.member(sender.key()).is_some())
        }
    };
    if !may_send {
        return Ok(Some(Rejection::NoSuchConversation));
    }
    let Some(conversation) = conversation else { return Ok(re.map(|_| Rejection::NoSuchMessage)) };
    if tables.is_blocked(id, conversation, sender)? {
        return Ok(Some(Rejection::Blocked));
    }
    if re.is_some_and(|re| re == Cseq::ZERO || re > conversation.head) {
        return Ok(Some(Rejection::NoSuchMessage));
    }
    match author {
        Author::Client => tables.forbids(sender, id, deed),
        Author::System
            if index.is_none()
                && conversation.participants.len() >= PARTICIPANTS_MAX
                && (tables.level() < cell_types::Level::APPS || conversation.is_crowded()) =>
        {
            Ok(Some(Rejection::LimitReached("different senders per group")))
        }
        Author::System | Author::Backend => Ok(None),
    }
}

/// The participant under which deduplication counts a message whose sender is not a participant and cannot become one.
fn outsider_index(id: ConversationId, author: Author) -> Option<usize> {
    (author == Author::System && id.kind() == ConversationKind::Direct).then_some(Conversation::OUTSIDER_INDEX)
}

/// Whether the message would exceed the backlog limit. Before its first message, a direct conversation has no stored
/// members.
fn exceeds_backlog(
    tables: &Tables,
    id: ConversationId,
    SendRequest { sender, send, .. }: SendRequest<'_>,
) -> Result<bool, Error> {
    match &send.to {
        Recipient::User(other) => lacks_room(tables, id, [sender.key(), other.key()]),
        Recipient::Conversation(_) => adds_to_backlog(tables, id),
    }
}

/// A message in its conversation.
struct Stored {
    message: Message,
    lineage: Lineage,
    prev: Eseq,
}

/// Numbers the message and puts it into the conversation's tables.
fn store(
    tables: &mut Tables,
    id: ConversationId,
    SendRequest { sender, author, send }: SendRequest<'_>,
    (body, extras): (&Body, Extras),
    hash: BodyHash,
) -> Result<Stored, Error> {
    let (ts, level) = (tables.position.log_time, tables.level());
    let conversation = match &send.to {
        Recipient::User(other) => tables
            .conversations
            .get_mut_or(&id, || Conversation::direct(sender, other, tables.cell.first_lineage(id)))?,
        Recipient::Conversation(_) => expect_row(tables.conversations.get_mut(&id)?, "conversation")?,
    };
    let outsider = outsider_index(id, author).filter(|_| conversation.index_of(sender).is_none());
    let index = outsider.unwrap_or_else(|| conversation.index_or_insert(sender));
    let prev = conversation.eseq;
    let (cseq, eseq) = (conversation.head.next(), prev.next());
    (conversation.head, conversation.eseq) = (cseq, eseq);
    let is_indexed = level >= cell_types::Level::VIEWS && conversation.indexed.next() == cseq;
    if is_indexed {
        conversation.indexed = cseq;
    }
    if outsider.is_none() {
        // Senders have read their own messages.
        conversation.participants[index].read = cseq;
    }
    dedupe::insert(&mut tables.dedupe, id, conversation, index, (send.mid, cseq), dedupe::clock(level, ts))?;
    let entries = conversation.participants[index].entries;
    let mut flags = MessageFlags { system: author == Author::System, ..MessageFlags::default() };
    flags.change_extras(|none| *none = extras);
    let exp = conversation.ttl.map(|ttl| ts.plus(ttl.as_duration()));
    let message = Message { exp, flags, ..message(sender, send, body, cseq, eseq, ts) };
    let (lineage, has_rules) = (conversation.lineage, conversation.uses.rules);
    let key = MessageBlockKey::of(id, cseq);
    let to = (key, key.block, MessageBlockKey::begins_with(cseq));
    append_expiring(&mut tables.messages, &mut tables.expiries, to, NewMessage(&message, hash), message.expiry())?;
    push_event(tables, id, eseq, Event::Message(cseq))?;
    if entries > tables.cell.settings.dedupe_keep_entries && entries.is_multiple_of(SURPLUS_STEP) {
        tables.mark_for_sweep(cell_store::Entity::conversation(id))?;
    }
    if is_indexed {
        super::index::add(tables, id, &message)?;
    }
    if message.flags.extras().is_streaming {
        super::stream::open(tables, (id, cseq))?;
    }
    if has_rules && author == Author::Client && tables.slow_ms(id, sender)? > 0 {
        tables.conduct.get_mut_or(&ConductKey { conversation: id, member: sender.key() }, Conduct::default)?.sent_at =
            ts;
    }
    Ok(Stored { message, lineage, prev })
}

fn message(sender: &UserId, send: &SendMessage, body: &Body, cseq: Cseq, eseq: Eseq, ts: Timestamp) -> Message {
    Message {
        cseq,
        eseq,
        sender: sender.clone(),
        mid: Some(send.mid),
        ts,
        body: Some(body.clone()),
        flags: MessageFlags::default(),
        revision: 0,
        re: send.re,
        reactions: Vec::new(),
        exp: None,
    }
}

fn fan_out(tables: &mut Tables, effects: &mut Vec<Effect>, id: ConversationId, stored: Stored) -> Result<(), Error> {
    let Stored { message, lineage, prev } = stored;
    let (eseq, at) = (message.eseq, tables.position.log_time);
    let (sender, cseq) = (message.sender.clone(), message.cseq);
    let entry = &Arc::new(MailboxEntry { at, kind: MailboxKind::Message { conversation: id, message } });
    deliver_to_all(tables, effects, &NewEvent { conversation: id, lineage, eseq, entry }, prev)?;
    if tables.group(id)?.is_some_and(|group| group.is_large && group.member(sender.key()).is_some()) {
        // No mailbox gets the message, so the sender's mailbox needs a receipt to know that it is read.
        send_read_receipt(tables, effects, (id, lineage), (&sender, cseq), &sender)?;
    }
    Ok(())
}

/// Hashes everything that the sender chose.
fn body_hash(SendRequest { send, author, .. }: SendRequest<'_>) -> BodyHash {
    let mut hasher = Sha256::new_with_prefix(send.body.as_bytes());
    if let Some(re) = send.re {
        hasher.update(re.get().to_be_bytes());
    }
    if author == Author::System {
        // No JSON text has this byte.
        hasher.update([0xff]);
    }
    for file in &send.files {
        // Nor does it have this one.
        hasher.update([0xfe]);
        hasher.update(file.to_bytes());
    }
    cell_store::key::take(&hasher.finalize()[..16])
}

#[cfg(test)]
mod tests;
