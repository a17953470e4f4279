//! Checks that each user's final membership in a group results from a request that no later request has superseded.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_protocol::Command;
use cell_types::{ConversationId, MessageId, UserId};

use super::{Check, Seen, Truth, Violation, Who, name};

/// A membership command, including its retries. Without an `ok`, it may have taken effect at any time.
struct Wish {
    by: UserId,
    is_in: bool,
    /// The retry of a `leave` that changed nothing may undo a later `add` (docs/reference/protocol.md).
    may_repeat: bool,
    asked: Duration,
    done: Option<Duration>,
}

#[derive(Default)]
pub(super) struct MembersAsAsked {
    wishes: BTreeMap<(ConversationId, UserId), BTreeMap<Option<MessageId>, Wish>>,
    /// Every block that was ever requested, as (blocker, blocked). An `add` by the blocked user may have omitted the
    /// blocker.
    blocks: BTreeSet<(UserId, UserId)>,
}

impl Check for MembersAsAsked {
    fn name(&self) -> &'static str {
        "members as asked"
    }

    fn client(&mut self, who: &Who, seen: Seen<'_>, now: Duration) -> Result<(), Violation> {
        let (command, is_done) = match seen {
            Seen::Asked { command } => (command, false),
            Seen::Answered { command, answer: Ok(_), .. } => (command, true),
            _ => return Ok(()),
        };
        let own = std::slice::from_ref(&who.user);
        let (id, mid, users, is_in) = match command {
            Command::MakeGroup { mid, users, .. } => {
                (ConversationId::group(&who.user, *mid), Some(*mid), [users, own].concat(), true)
            }
            Command::AddMembers { mid, conversation: Ok(id), users } => (*id, Some(*mid), users.clone(), true),
            Command::RemoveMembers { mid, conversation: Ok(id), users } => (*id, Some(*mid), users.clone(), false),
            Command::Leave { mid, conversation: Ok(id) } => (*id, *mid, own.to_vec(), false),
            Command::Block { user, on: true } => {
                self.blocks.insert((who.user.clone(), user.clone()));
                return Ok(());
            }
            _ => return Ok(()),
        };
        let may_repeat = matches!(command, Command::Leave { .. });
        for user in users {
            let wishes = self.wishes.entry((id, user)).or_default();
            let wish =
                wishes.entry(mid).or_insert(Wish { by: who.user.clone(), is_in, may_repeat, asked: now, done: None });
            wish.done = wish.done.or(is_done.then_some(now));
        }
        Ok(())
    }

    fn end(&mut self, truth: &Truth) -> Result<(), Violation> {
        for ((id, user), wishes) in &self.wishes {
            let is_in = truth.conversations.get(id).is_some_and(|known| known.members.contains(user));
            let may_be_void = |wish: &Wish| wish.is_in && self.blocks.contains(&(user.clone(), wish.by.clone()));
            let last_asked =
                wishes.values().filter(|wish| wish.done.is_some() && !may_be_void(wish)).map(|wish| wish.asked).max();
            let is_replaced = |wish: &Wish| !wish.may_repeat && wish.done.is_some() && wish.done < last_asked;
            let is_explained = wishes.values().any(|wish| wish.is_in == is_in && !is_replaced(wish));
            if !is_explained && (is_in || last_asked.is_some()) {
                let is = if is_in { "is" } else { "is not" };
                return Err(format!("{} {is} in {id}, against what was answered", name(user)));
            }
        }
        Ok(())
    }
}
