//! The backend's reads of a conversation, at its home. It is no member, and sees everything that is retained.

use std::sync::Arc;

use cell_store::Error;
use cell_types::{ConversationId, Cseq, UserId};

use crate::groups::row::group_details::GroupDetailsKey;
use crate::mailboxes::stored::Message;
use crate::messages::row::conversation::Conversation;
use crate::messages::row::message::MessageBlockKey;
use crate::messages::row::restrictions::RestrictionsKey;
use crate::messages::view::Description;
use crate::record::reply::Rejection;
use crate::state::State;
use crate::state::tables::{Tables, expect_row};

impl State {
    pub fn describe(&self, id: ConversationId) -> Result<Result<Description, Rejection>, Error> {
        self.tables.with_existing(id, |conversation| {
            let group = self.tables.group(id)?;
            let details = self.tables.group_details.get(&GroupDetailsKey(id))?.unwrap_or_default();
            let restrictions = self.tables.restrictions.get(&RestrictionsKey(id))?.unwrap_or_default();
            Ok(Ok(Description {
                head: conversation.head,
                eseq: conversation.eseq,
                ttl: conversation.ttl,
                users: conversation.direct_users(id),
                name: group.as_ref().map(|group| group.name.clone()),
                key: details.key.clone(),
                data: details.data.clone(),
                members: group.map(|group| u32::try_from(group.present_count()).unwrap_or(u32::MAX)),
                tags: details.tags.clone(),
                rules: self.tables.rules(id)?,
                frozen: restrictions.frozen,
                silenced: restrictions.silenced.clone(),
            }))
        })
    }

    /// `None` for a direct conversation, and for a group without an owner.
    pub fn group_owner(&self, id: ConversationId) -> Result<Result<Option<UserId>, Rejection>, Error> {
        self.tables.with_existing(id, |_| Ok(Ok(self.tables.owner_of(id)?)))
    }

    pub fn retained_message(&self, id: ConversationId, cseq: Cseq) -> Result<Result<Message, Rejection>, Error> {
        self.tables.with_existing(id, |conversation| {
            let message = self.tables.retained_message(id, &conversation, cseq)?;
            Ok(message.map(|message| Message::clone(&message).shown(self.log_time())).ok_or(Rejection::NoSuchMessage))
        })
    }

    /// Ascending.
    pub fn all_pins(&self, id: ConversationId) -> Result<Result<Vec<Cseq>, Rejection>, Error> {
        self.tables.with_existing(id, |conversation| {
            Ok(Ok(conversation.current_pins(self.log_time()).map(|pinned| pinned.cseq).collect()))
        })
    }
}

impl Tables {
    /// Reads from a conversation that this cell owns and that [exists](Conversation::exists).
    pub(crate) fn with_existing<T>(
        &self,
        id: ConversationId,
        read: impl FnOnce(Arc<Conversation>) -> Result<Result<T, Rejection>, Error>,
    ) -> Result<Result<T, Rejection>, Error> {
        if let Err(rejection) = self.check_owner(id.home()) {
            return Ok(Err(rejection));
        }
        match self.conversations.get(&id)?.filter(|conversation| conversation.exists()) {
            Some(conversation) => read(conversation),
            None => Ok(Err(Rejection::NoSuchConversation)),
        }
    }

    /// The owner of a conversation that has a row.
    pub(crate) fn owner_of(&self, id: ConversationId) -> Result<Option<UserId>, Error> {
        Ok(self.group(id)?.and_then(|group| group.owner().cloned()))
    }

    /// `None` unless the message exists, and is neither deleted nor expired.
    pub(crate) fn message_with_body(&self, id: ConversationId, cseq: Cseq) -> Result<Option<Arc<Message>>, Error> {
        let Some(conversation) = self.conversations.get(&id)?.filter(|known| known.exists()) else { return Ok(None) };
        let message = self.retained_message(id, &conversation, cseq)?;
        Ok(message.filter(|message| message.body.is_some() && !message.has_expired(self.position.log_time)))
    }

    pub(crate) fn retained_message(
        &self,
        id: ConversationId,
        conversation: &Conversation,
        cseq: Cseq,
    ) -> Result<Option<Arc<Message>>, Error> {
        if cseq <= conversation.floor.cseq || cseq > conversation.head {
            return Ok(None);
        }
        let block = expect_row(self.block(MessageBlockKey::of(id, cseq))?, "message")?;
        Ok(Some(Arc::clone(expect_row(block.get(cseq), "message")?)))
    }
}
