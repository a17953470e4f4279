//! Which unanswered commands wait for which (ADR 0027).

use cell_protocol::{Command, Order};

use super::{HomeCommand, Pending, State};

impl Pending {
    /// Whether its effect depends on its order among the others. Read receipts and acks take a maximum, so theirs does
    /// not.
    pub(super) fn is_ordered(&self) -> bool {
        matches!(self.kind.order(), Order::Message | Order::Change)
    }

    /// Whether this changes the mark that the other command clears. They can have different homes.
    fn marks_what_is_read_by(&self, other: &Self) -> bool {
        matches!(
            (&self.command, &other.command),
            (
                HomeCommand::Client(Command::Arrange { conversation: marked, marked: Some(_), .. }),
                HomeCommand::Client(Command::Read { conversation: read, .. }),
            ) if marked == read
        )
    }

    /// Whether it must wait for this earlier, unanswered command.
    pub(super) fn waits_for(&self, earlier: &Self) -> bool {
        if self.marks_what_is_read_by(earlier) || earlier.marks_what_is_read_by(self) {
            return true;
        }
        if self.key != earlier.key || !self.is_ordered() || earlier.is_page() {
            return false;
        }
        // A `set` has the user's key, but may wait for its conversation's home. That must not delay other
        // conversations.
        if let (Some(own), HomeCommand::Client(Command::Arrange { conversation: Ok(conversation), .. })) =
            (self.conversation, &earlier.command)
            && own != *conversation
        {
            return false;
        }
        let are_sends = self.message().is_some() && earlier.message().is_some();
        earlier.state != State::Sent || (earlier.is_ordered() && !are_sends)
    }
}
