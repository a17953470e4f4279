//! Estimates the work that a command leaves for the next checkpoint and for a replay after a crash. That decides when a
//! checkpoint starts.

use crate::record::change::Action;
use crate::record::effect::Effect;
use crate::record::{Command, content_len};
use crate::state::tables::Tables;

/// The assumed size of a row: between a user's small rows and a conversation's blocks.
const ROW_BYTES: u64 = 1 << 10;

/// A direct message is written to its conversation and to two mailboxes, so three mailbox entries count as one command.
///
/// A message to a group of 256 is as short as a direct one but about 85 times the work. Counted as one command, 45 s of
/// 400 such messages per second left a killed replica with 19 s of log replay; counted by mailbox entries, 2 s.
const COPIES: u64 = 3;

/// A message usually shares its block with others of its length. Counting those made a cell a fifth slower with
/// messages of 4,000 bytes.
const NEIGHBOURS: u64 = 15;

/// The measured memory of a small changed row, and the extra memory of its key if it is in the backlog.
const ROW_MEMORY: u64 = 450;
const BACKLOG_KEY_MEMORY: u64 = 600;

/// The memory of a block of short messages, as a multiple of the length of its contents.
const DECODED_MULTIPLE: u64 = 2;

/// The number of changed rows before a command whose work is measured by the rows that it changes. `None` for other
/// commands, because counting visits every table.
pub(crate) fn rows_before(command: &Command, tables: &Tables) -> Option<usize> {
    matches!(command, Command::Sweep(_) | Command::SweepDue(_) | Command::WalkRestored(_) | Command::Cold(_))
        .then(|| tables.rows_in_memory().0)
}

/// The command's work, as the number and bytes of equivalent direct messages. A short command can count as many: it may
/// remove rows, fill the mailboxes of a whole group, or cause a large row to be rewritten.
pub(crate) fn of(command: &Command, effects: &[Effect], tables: &mut Tables, rows_before: Option<usize>) -> (u64, u64) {
    let carried = tables.take_carried();
    let rows = rows_before.map_or(0, |before| tables.rows_in_memory().0.saturating_sub(before));
    let weight = match command {
        Command::ForgetRows(forget) => u64::from(forget.rows_max) * ROW_BYTES,
        _ => command.weight() + rows as u64 * ROW_BYTES,
    };
    let (entries, bytes) = effects.iter().fold((0, 0), |(entries, bytes), effect| match effect {
        Effect::Appended { entry, .. } => (entries + 1, bytes + content_len(&entry.kind) as u64),
        _ => (entries, bytes),
    });
    let messages = imported(command) as u64 / COPIES;
    (
        (entries / COPIES).max(messages).max(1),
        (bytes / COPIES).max(weight) + carried.saturating_sub(NEIGHBOURS * weight) / COPIES,
    )
}

/// The number of messages that a command imports.
pub(crate) fn imported(command: &Command) -> usize {
    match command {
        Command::Change(change) if let Action::Import(import) = &change.action => import.messages.len(),
        _ => 0,
    }
}

/// See [`crate::State::memory_changed`]. Command sizes do not predict this: a message between two recently active users
/// needs almost no memory, while with very many users each message loads whole blocks.
///
/// Rows of large conversations are not counted: every message changes one, so checkpoints would run back to back.
pub(crate) fn memory(tables: &Tables) -> u64 {
    let rows = tables.rows_in_memory().0 as u64 * ROW_MEMORY;
    let backlog = tables.backlog.rows().changed_len() as u64 * BACKLOG_KEY_MEMORY;
    rows + backlog + tables.loaded_bytes() * DECODED_MULTIPLE
}

#[cfg(test)]
mod tests {
    use cell_types::{Cseq, Epoch, KeyRange, MemberChange, MessageId};

    use super::*;
    use crate::record::*;
    use crate::tests::test_cell::*;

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
    fn a_sweep_counts_for_the_rows_that_it_changes_and_not_for_those_that_it_reads() {
        let mut cell = TestCell::new();
        (0..50).for_each(|number| drop(cell.send("alice", &format!("u{number}"), "hello")));
        let sweep = || Command::Sweep(Sweep { from: Vec::new(), entities_max: 256 });
        cell.sweep();
        assert!(work(&mut cell, sweep()).1 < ROW_BYTES);
        cell.wait(DAY * 36);
        let (_, bytes) = work(&mut cell, sweep());
        assert!(bytes > 100 * ROW_BYTES, "{bytes} for 50 conversations and their buckets");
    }

    #[test]
    fn a_reaction_counts_for_the_long_bodies_that_are_written_again_with_it() {
        let (mut cell, text) = (TestCell::new(), "x".repeat(60_000));
        for _ in 0..16 {
            cell.send("alice", "bob", &text);
        }
        let react = |cseq| {
            let change = AmendKind::React { reaction: "+".parse().unwrap(), on: true };
            client(user("bob"), Amend::new(direct("alice", "bob"), Cseq::new(cseq), change))
        };
        let (_, first) = work(&mut cell, react(1).into());
        assert!((300_000..330_000).contains(&first), "{first}");
        cell.apply(react(2));
        assert!(cell.state.since_checkpoint().1 < first + 1_000, "the block is written once");
        cell.send("alice", "bob", &text);
        let alike = Command::from(cell.message("alice", "bob", &text));
        assert!(work(&mut cell, alike).1 < 61_000);
    }

    #[test]
    fn a_change_that_changes_nothing_counts_for_the_members_that_it_keeps_in_memory() {
        let mut cell = TestCell::new();
        let group = cell.group_of(5_000);
        let remove = members("alice", group, MemberChange::Remove, &["nobody"]);
        let (_, bytes) = work(&mut cell, Membership { mid: Some(MessageId::from_u128(9)), ..remove }.into());
        assert!(bytes * COPIES > 500_000, "{bytes}");
    }

    #[test]
    fn a_list_of_users_counts_for_what_it_takes_of_the_log() {
        let mut cell = TestCell::new();
        let users = (0..256).map(|number| user(&format!("{number:0128}"))).collect();
        let remove = Membership { users, ..members("alice", cell.group_of(2), MemberChange::Remove, &[]) };
        let len = postcard::to_vec(&remove.users).unwrap().len() as u64;
        assert!(work(&mut cell, remove.into()).1 >= len);
    }

    #[test]
    fn a_reaction_counts_for_those_that_every_mailbox_has_already() {
        let mut cell = TestCell::new();
        let conversation = cell.group_of(100);
        cell.send_to_group(conversation, "alice", "hello");
        let react = |number: u32| {
            let change = AmendKind::React { reaction: "+".parse().unwrap(), on: true };
            client(user(&format!("u{number}")), Amend::new(conversation, Cseq::new(1), change))
        };
        (1..99).for_each(|number| drop(cell.apply(react(number))));
        let (_, bytes) = work(&mut cell, react(99).into());
        assert!(bytes * COPIES > 500_000, "{bytes}");
    }

    #[test]
    fn a_message_holds_the_earlier_entries_of_the_blocks_that_it_brings_into_memory() {
        let mut cell = TestCell::new();
        let group = cell.group_of(240);
        (0..12).for_each(|_| drop(cell.send_to_group(group, "alice", "hi")));
        cell.checkpoint();
        assert_eq!(cell.state.memory_changed(), 0);
        cell.send_to_group(group, "alice", "hi");
        let first = cell.state.memory_changed();
        assert!(first > 240 * (4 << 10), "{first}");
        cell.send_to_group(group, "alice", "hi");
        assert!(cell.state.memory_changed() < first + first / 4, "they are there now");
    }

    #[test]
    fn a_message_to_a_group_counts_for_all_its_mailboxes() {
        let (mut cell, text) = (TestCell::new(), "x".repeat(172));
        cell.send("alice", "bob", "hello");
        let direct = Command::from(cell.message("alice", "bob", &text));
        assert_eq!(work(&mut cell, direct.clone()), (1, direct.weight()));
        let to = Recipient::Conversation(cell.group_of(240));
        let send = Sending { to, ..cell.message("alice", "alice", &text) };
        assert_eq!(work(&mut cell, Command::from(send)), (80, 80 * 300));
    }
}
