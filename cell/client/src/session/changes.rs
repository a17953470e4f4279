//! Keeps the changes of a conversation in order with its sends. Its members and timer, for example, determine who gets
//! a message and for how long.
//!
//! A server preserves the order in which it receives commands, but a send may be held or temporarily refused, and
//! queries are sent before `live`.

use std::collections::BTreeSet;

use cell_protocol::{Command, Order};
use cell_types::{ConversationId, UserId};

use super::io::Turn;
use super::queries::Queries;
use super::sends::Sends;
use crate::target::SendTarget;

/// The changes that have no response yet.
pub(super) struct Changes<'a> {
    /// The session's user.
    user: &'a UserId,
    unanswered: Vec<(Turn, ConversationId, &'a Command)>,
}

impl<'a> Changes<'a> {
    pub(super) fn pending_in(queries: &'a Queries, user: &'a UserId) -> Self {
        let change = |(turn, command)| Some((turn, changed_by(command)?, command));
        Self { user, unanswered: queries.unanswered().filter_map(change).collect() }
    }

    /// Whether a send has to wait.
    pub(super) fn hold_send(&self, turn: Turn, to: &SendTarget) -> bool {
        self.before(turn, to).next().is_some()
    }

    /// Whether a query has to wait.
    pub(super) fn hold_query(&self, turn: Turn, command: &Command, sends: &Sends) -> bool {
        let (conversation, sends_before) = match (command, changed_by(command)) {
            // Sends to the group would be refused after the leave, so it waits for all of them. Nothing may therefore
            // wait for a leave.
            (Command::Leave { conversation: Ok(group), .. }, _) => (*group, Some(Turn::MAX)),
            // A removal does not wait for a backlog of sends, only for a pending addition of the same users.
            (Command::RemoveMembers { users, .. }, Some(group)) => {
                let removed: BTreeSet<&UserId> = users.iter().collect();
                return self.before(turn, &group.into()).any(|change| {
                    matches!(change, Command::AddMembers { users, .. } if users.iter().any(|user| removed.contains(user)))
                });
            }
            (Command::ChangeRole { .. }, Some(group)) => (group, None),
            (_, Some(conversation)) => (conversation, Some(turn)),
            (_, None) => return false,
        };
        self.hold_send(turn, &conversation.into())
            || sends_before.is_some_and(|before| sends.targets_before(before).any(|to| to.is(conversation, self.user)))
    }

    fn before(&self, turn: Turn, to: &SendTarget) -> impl Iterator<Item = &'a Command> {
        let earlier = self
            .unanswered
            .iter()
            .filter(move |(change, conversation, _)| *change < turn && to.is(*conversation, self.user));
        earlier.map(|(_, _, command)| *command)
    }
}

/// The conversation whose later sends and changes wait for this command.
fn changed_by(command: &Command) -> Option<ConversationId> {
    // A leave waits for later sends. The others affect no send, and must not time out behind a backlog.
    let is_exempt = matches!(
        command,
        Command::Leave { .. }
            | Command::Edit { .. }
            | Command::Delete { .. }
            | Command::React { .. }
            | Command::Hide { .. }
            | Command::Arrange { .. }
    );
    command.conversation().filter(|_| matches!(command.order(), Order::Change) && !is_exempt)
}
