//! The pinned messages of a conversation, at its home.

use cell_store::Error;
use cell_types::{ConversationId, Cseq, UserId};

use crate::record::reply::Rejection;
use crate::state::State;
use crate::users::row::member_settings::MemberSettingsKey;

impl State {
    /// Ascending, without the messages that this user cannot see.
    pub fn pins(&self, user: &UserId, id: ConversationId) -> Result<Result<Vec<Cseq>, Rejection>, Error> {
        if let Err(rejection) = self.tables.check_owner(id.home()) {
            return Ok(Err(rejection));
        }
        let Some((conversation, floor)) = self.tables.readable(user, id)? else {
            return Ok(Err(Rejection::NoSuchConversation));
        };
        let settings = self.tables.member_settings.get(&MemberSettingsKey { conversation: id, member: user.key() })?;
        let is_hidden = |cseq: Cseq| settings.as_ref().is_some_and(|settings| settings.hidden.contains(cseq));
        let pins = conversation.current_pins(self.log_time()).map(|pinned| pinned.cseq);
        Ok(Ok(pins.filter(|cseq| *cseq > floor && !is_hidden(*cseq)).collect()))
    }
}
