//! The checks of a batch that is not a repeat: its position first, its validity last.

use std::collections::{BTreeMap, BTreeSet};

use cell_store::Error;
use cell_types::{ConversationId, Cseq, Timestamp, UserId};

use crate::groups::row::group::Group;
use crate::messages::command::react::{OWN_REACTIONS_MAX, REACTIONS_MAX};
use crate::messages::import_batch::{Import, ImportOutcome, ImportedMessage, Violation};
use crate::messages::row::conversation::Conversation;
use crate::messages::row::message::MessageBlockKey;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::{Tables, expect_row};

/// Returns the reply that refuses the batch, or `None` if the batch can be stored.
pub(super) fn refusal(tables: &Tables, import: &Import, conversation: &Conversation) -> Result<Option<Reply>, Error> {
    let (id, head) = (import.conversation, conversation.head);
    if conversation.imported != head {
        return Ok(Some(Reply::Import(ImportOutcome::Live { head })));
    }
    if import.after != head {
        return Ok(Some(Reply::Import(ImportOutcome::Misplaced { head })));
    }
    let group = tables.group(id)?;
    if group.is_none() && import.messages.iter().any(|message| conversation.is_user_blocked(&message.sender)) {
        return Ok(Some(Reply::Rejected(Rejection::Blocked)));
    }
    let now = tables.position.log_time;
    let mut rules = Rules {
        conversation,
        group: group.as_deref(),
        members: BTreeSet::new(),
        now,
        retained_from: now.minus(tables.retention(id)?),
        previous_cseq: head,
        previous_ts: newest_ts(tables, id, conversation)?,
    };
    let mut messages = import.messages.iter().enumerate();
    let invalid = messages.find_map(|(index, message)| Some((index, rules.check(message).err()?)));
    Ok(invalid.map(|(index, violation)| Reply::Import(ImportOutcome::Invalid { index, violation })))
}

fn newest_ts(tables: &Tables, id: ConversationId, conversation: &Conversation) -> Result<Timestamp, Error> {
    if conversation.head == conversation.floor.cseq {
        return Ok(conversation.floor.oldest);
    }
    let block = expect_row(tables.block(MessageBlockKey::of(id, conversation.head))?, "message")?;
    Ok(expect_row(block.get(conversation.head), "message")?.ts)
}

/// Checks the messages of a batch in their order.
struct Rules<'a> {
    conversation: &'a Conversation,
    group: Option<&'a Group>,
    /// Caches the users who are known to be members, because a lookup in the group takes a SHA-256.
    members: BTreeSet<&'a UserId>,
    now: Timestamp,
    retained_from: Timestamp,
    previous_cseq: Cseq,
    previous_ts: Timestamp,
}

impl<'a> Rules<'a> {
    fn check(&mut self, message: &'a ImportedMessage) -> Result<(), Violation> {
        let require = |holds: bool, violation| if holds { Ok(()) } else { Err(violation) };
        require(message.ts >= self.retained_from, Violation::BeyondRetention(self.retained_from))?;
        require(message.ts >= self.previous_ts, Violation::Decreasing)?;
        require(message.ts <= self.now, Violation::Future)?;
        require(self.is_member(&message.sender), Violation::Sender)?;
        require(message.re.is_none_or(|re| re != Cseq::ZERO && re <= self.previous_cseq), Violation::Reply)?;
        require(message.reactions.len() <= REACTIONS_MAX, Violation::TooManyReactions)?;
        let mut counts = BTreeMap::new();
        for (user, _) in &message.reactions {
            require(self.is_member(user), Violation::Reactor)?;
            let count = counts.entry(user).or_insert(0);
            *count += 1;
            require(*count <= OWN_REACTIONS_MAX, Violation::TooManyReactions)?;
        }
        (self.previous_cseq, self.previous_ts) = (self.previous_cseq.next(), message.ts);
        Ok(())
    }

    fn is_member(&mut self, user: &'a UserId) -> bool {
        let Some(group) = self.group else { return self.conversation.index_of(user).is_some() };
        self.members.contains(user) || (group.member(user.key()).is_some() && self.members.insert(user))
    }
}
