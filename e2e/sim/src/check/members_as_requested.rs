//! Checks that each user's final membership in a group results from a request that no later request has superseded.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_protocol::Command;
use cell_types::{ConversationId, MessageId, UserId};

use super::{Check, ClientInfo, Observation, Truth, Violation, name};

/// A membership command, including its retries. Without an `ok`, it may have taken effect at any time.
struct MembershipRequest {
    by: UserId,
    is_member: bool,
    /// The retry of a `leave` that changed nothing may undo a later `add` (docs/reference/protocol.md).
    may_repeat: bool,
    sent_at: Duration,
    acked_at: Option<Duration>,
}

#[derive(Default)]
pub(super) struct MembersAsRequested {
    requests: BTreeMap<(ConversationId, UserId), BTreeMap<Option<MessageId>, MembershipRequest>>,
    /// Every block that was ever requested, as (blocker, blocked). An `add` by the blocked user may have omitted the
    /// blocker.
    blocks: BTreeSet<(UserId, UserId)>,
}

impl Check for MembersAsRequested {
    fn name(&self) -> &'static str {
        "members as asked"
    }

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, now: Duration) -> Result<(), Violation> {
        let (command, is_acked) = match observation {
            Observation::Request { command } => (command, false),
            Observation::Response { command, answer: Ok(_), .. } => (command, true),
            _ => return Ok(()),
        };
        let own = std::slice::from_ref(&client.user);
        let (id, mid, users, is_member) = match command {
            Command::MakeGroup { mid, users, .. } => {
                (ConversationId::group(&client.user, *mid), Some(*mid), [users, own].concat(), true)
            }
            Command::AddMembers { mid, conversation: Ok(id), users } => (*id, Some(*mid), users.clone(), true),
            Command::RemoveMembers { mid, conversation: Ok(id), users } => (*id, Some(*mid), users.clone(), false),
            Command::Leave { mid, conversation: Ok(id) } => (*id, *mid, own.to_vec(), false),
            Command::Block { user, on: true, .. } => {
                self.blocks.insert((client.user.clone(), user.clone()));
                return Ok(());
            }
            _ => return Ok(()),
        };
        let may_repeat = matches!(command, Command::Leave { .. });
        for user in users {
            let requests = self.requests.entry((id, user)).or_default();
            let request = requests.entry(mid).or_insert(MembershipRequest {
                by: client.user.clone(),
                is_member,
                may_repeat,
                sent_at: now,
                acked_at: None,
            });
            request.acked_at = request.acked_at.or(is_acked.then_some(now));
        }
        Ok(())
    }

    fn finish(&mut self, truth: &Truth) -> Result<(), Violation> {
        for ((id, user), requests) in &self.requests {
            let is_member = truth.conversations.get(id).is_some_and(|known| known.members.contains(user));
            let may_be_ignored = |request: &MembershipRequest| {
                request.is_member && self.blocks.contains(&(user.clone(), request.by.clone()))
            };
            let last_sent_at = requests
                .values()
                .filter(|request| request.acked_at.is_some() && !may_be_ignored(request))
                .map(|request| request.sent_at)
                .max();
            let is_replaced = |request: &MembershipRequest| {
                !request.may_repeat && request.acked_at.is_some() && request.acked_at < last_sent_at
            };
            let is_explained = requests.values().any(|request| request.is_member == is_member && !is_replaced(request));
            if !is_explained && (is_member || last_sent_at.is_some()) {
                let is = if is_member { "is" } else { "is not" };
                return Err(format!("{} {is} in {id}, against what was answered", name(user)));
            }
        }
        Ok(())
    }
}
