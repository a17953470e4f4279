//! The newest messages of a large group, which go to its members along with a `head`.

use cell_store::Error;
use cell_types::{ConversationId, Eseq, UserKey};

use crate::groups::row::group::GroupMember;
use crate::mailboxes::stored::Message;
use crate::messages::query::events::Events;
use crate::messages::query::frame_size::frame_bytes;
use crate::messages::view::LoggedEvent;
use crate::record::reply::Rejection;
use crate::state::State;

/// Every online member gets a copy. Members fetch what is larger, as a page.
const BYTES_MAX: usize = 8 << 10;

impl State {
    /// The longest run of events after `after` that ends at `upto` and consists of new, unchanged messages that all these members may
    /// read, in ascending order. It is empty if one of them is not a member.
    pub fn tail(
        &self,
        id: ConversationId,
        readers: &[UserKey],
        after: Eseq,
        upto: Eseq,
    ) -> Result<Result<Vec<Message>, Rejection>, Error> {
        if let Err(rejection) = self.tables.check_owner(id.home()) {
            return Ok(Err(rejection));
        }
        let (Some(conversation), Some(group)) = (self.tables.conversations.get(&id)?, self.tables.group(id)?) else {
            return Ok(Err(Rejection::NoSuchConversation));
        };
        let joined = |reader: &UserKey| group.member(*reader).and_then(GroupMember::joined_at);
        let after = readers.iter().try_fold(after, |after, reader| Some(after.max(joined(reader)?)));
        let Some(after) = after.filter(|_| upto <= conversation.eseq) else { return Ok(Ok(Vec::new())) };
        let mut events = Events::of(&self.tables, id, &conversation, Some(&group));
        let (mut messages, mut bytes) = (Vec::new(), 0);
        for eseq in (after.get()..upto.get()).rev() {
            let Some(LoggedEvent::MessageCreated(message)) = events.logged(Eseq::new(eseq + 1))? else { break };
            bytes += frame_bytes(&message);
            let is_unchanged = message.revision == 0 && message.reactions.is_empty() && message.body.is_some();
            if bytes > BYTES_MAX || !is_unchanged || message.has_expired(self.log_time()) {
                break;
            }
            messages.push(message);
        }
        messages.reverse();
        Ok(Ok(messages))
    }
}
