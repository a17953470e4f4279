//! Decides what a reaction changes. A message lists its first reactions with their users, and only counts the others.

use cell_store::Error;
use cell_types::{ConversationId, Cseq, Level, Reaction, UserId};

use crate::mailboxes::stored::{Amendment, Message};
use crate::messages::row::unlisted::{Unlisted, UnlistedKey};
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::{Tables, expect_row};

/// The most listed reactions of a message, and the most keys that it counts. Every page that has the message includes them.
pub(crate) const REACTIONS_MAX: usize = 256;

/// The limit per user. Without it, one user could use up all reactions and make each member's mailbox store 50 KB for
/// one message.
pub(crate) const OWN_REACTIONS_MAX: usize = 32;

/// `None` if nothing changes.
pub(crate) fn decide(
    tables: &Tables,
    (id, message): (ConversationId, &Message),
    user: &UserId,
    reaction: &Reaction,
    on: bool,
) -> Result<Result<Option<Amendment>, Reply>, Error> {
    let (extras, limit) = (message.flags.extras(), |what| Err(Reply::Rejected(Rejection::LimitReached(what))));
    let unlisted = tables.unlisted_of(id, message, user)?;
    let listed = || message.reactions.iter().filter(|(by, _)| by == user).map(|(_, reaction)| reaction);
    let others = message.reactions.iter().map(|(_, known)| known).chain(extras.unlisted.iter().map(|(known, _)| known));
    let same = listed().chain(&unlisted).chain(others).find(|known| is_same(known, reaction));
    let reaction = same.filter(|_| tables.level() >= Level::EXACT_COUNTS).unwrap_or(reaction).clone();
    let (was_listed, is_full) = (listed().any(|known| *known == reaction), message.reactions.len() >= REACTIONS_MAX);
    let can_count = tables.level() >= Level::APPS
        && (extras.unlisted.len() < REACTIONS_MAX || extras.unlisted.iter().any(|(known, _)| *known == reaction));
    let (user, is_listed) = (user.clone(), if on { !is_full } else { was_listed });
    Ok(if (was_listed || unlisted.contains(&reaction)) == on {
        Ok(None)
    } else if on && is_full && !can_count {
        limit("reactions per message")
    } else if on && listed().count() + unlisted.len() >= OWN_REACTIONS_MAX {
        limit("reactions per user on one message")
    } else if is_listed && extras.unlisted.is_empty() {
        Ok(Some(Amendment::Reacted { user, reaction, on }))
    } else {
        let step = if is_listed { 0 } else { 2 * i32::from(on) - 1 };
        let unlisted = extras.unlisted_count(&reaction).saturating_add_signed(step);
        Ok(Some(Amendment::Counted { user, reaction, on, is_listed, unlisted }))
    })
}

/// Keyboards differ in whether they append the variation selector U+FE0F to an emoji.
fn is_same(one: &Reaction, other: &Reaction) -> bool {
    let is_kept = |character: &char| *character != '\u{fe0f}';
    one.as_str().chars().filter(is_kept).eq(other.as_str().chars().filter(is_kept))
}

/// Records whose reaction the message has counted.
pub(crate) fn store_unlisted(
    tables: &mut Tables,
    (id, cseq): (ConversationId, Cseq),
    amendment: &Amendment,
) -> Result<(), Error> {
    let Amendment::Counted { user, reaction, on, is_listed: false, .. } = amendment else { return Ok(()) };
    expect_row(tables.conversations.get_mut(&id)?, "conversation")?.uses.unlisted = true;
    let key = UnlistedKey::of(id, cseq, user);
    let Unlisted(reactions) = tables.unlisted.get_mut_or(&key, Unlisted::default)?;
    reactions.retain(|known| known != reaction);
    reactions.extend(on.then(|| reaction.clone()));
    if reactions.is_empty() {
        tables.unlisted.remove(&key);
    }
    Ok(())
}

impl Tables {
    /// The user's reactions that the message only counts.
    pub(crate) fn unlisted_of(
        &self,
        id: ConversationId,
        message: &Message,
        user: &UserId,
    ) -> Result<Vec<Reaction>, Error> {
        if message.flags.extras().unlisted.is_empty() {
            return Ok(Vec::new());
        }
        Ok(self.unlisted.get(&UnlistedKey::of(id, message.cseq, user))?.unwrap_or_default().0.clone())
    }

    /// Removes the rows of those messages of a block that have lost their bodies.
    pub(crate) fn review_unlisted(
        &mut self,
        block: crate::messages::row::message::MessageBlockKey,
    ) -> Result<(), Error> {
        let (id, len) = (block.conversation, crate::messages::row::message::MessageBlock::LEN);
        if self.conversations.get(&id)?.is_none_or(|conversation| !conversation.uses.unlisted) {
            return Ok(());
        }
        let messages = self.messages.get(&block)?;
        let has_body =
            |cseq: &Cseq| messages.as_ref().and_then(|block| block.get(*cseq)).is_some_and(|it| it.body.is_some());
        for cseq in (1..=len).map(|index| Cseq::new(block.block * len + index)).filter(|cseq| !has_body(cseq)) {
            let (first, last) = UnlistedKey::between(id, cseq, cseq);
            let rows = self.unlisted.range(first, last)?.collect::<Result<Vec<_>, _>>()?;
            rows.iter().for_each(|(key, _)| self.unlisted.remove(key));
        }
        Ok(())
    }
}
