//! What a command leaves to the next checkpoint, and to a replay after a crash: that decides when a checkpoint is due.

use crate::record::content_len;
use crate::{Command, Effect};

/// Between the small rows of a user and the blocks of a conversation.
const ROW_BYTES: u64 = 1 << 10;

/// A message between two is written to its conversation and to two mailboxes.
const COPIES: u64 = 3;

/// (commands, bytes) of as many messages between two as make the same work. A short command may be much more than one of them: it
/// removes rows, or fills the mailboxes of a whole group.
pub(crate) fn of(command: &Command, effects: &[Effect]) -> (u64, u64) {
    let weight = match command {
        Command::ForgetRows(forget) => u64::from(forget.rows_max) * ROW_BYTES,
        _ => command.weight(),
    };
    let (entries, bytes) = effects.iter().fold((0, 0), |(entries, bytes), effect| match effect {
        Effect::Appended { entry, .. } => (entries + 1, bytes + content_len(&entry.kind) as u64),
        _ => (entries, bytes),
    });
    ((entries / COPIES).max(1), (bytes / COPIES).max(weight))
}

#[cfg(test)]
mod tests {
    use cell_types::{Epoch, KeyRange};

    use super::*;
    use crate::record::{ForgetRows, Recipient, SendMessage};
    use crate::test_cell::*;

    fn work(cell: &mut TestCell, command: Command) -> (u64, u64) {
        cell.checkpoint();
        cell.apply(command);
        cell.state.since_checkpoint()
    }

    #[test]
    fn rows_to_be_removed_bring_the_next_checkpoint_nearer() {
        let forget = ForgetRows { range: KeyRange::ALL, epoch: Epoch::new(1), rows_max: 1_024 };
        assert_eq!(work(&mut TestCell::new(), forget.into()), (1, 1 << 20));
    }

    #[test]
    fn a_message_to_a_group_counts_for_all_its_mailboxes() {
        let (mut cell, text) = (TestCell::new(), "x".repeat(172));
        cell.send("alice", "bob", "hello");
        let direct = Command::Send(cell.message("alice", "bob", &text));
        assert_eq!(work(&mut cell, direct.clone()), (1, direct.weight()));
        let to = Recipient::Conversation(cell.group_of(240));
        let send = SendMessage { to, ..cell.message("alice", "alice", &text) };
        assert_eq!(work(&mut cell, Command::Send(send)), (80, 80 * 300));
    }
}
