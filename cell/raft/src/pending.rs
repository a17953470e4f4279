//! The queue of commands for the next entries, and their order. Pure.

use std::collections::VecDeque;

use cell_core::Command;

/// The limit on the [`Command::effort`] of one entry, and thus on its commands. A process does nothing else while it
/// applies an entry, not even send a heartbeat.
pub(crate) const ENTRY_EFFORT_MAX: usize = 1_024;

/// The size limit of one entry. Several fit into one append message.
pub(crate) const ENTRY_BYTES_MAX: u64 = 256 << 10;

/// This many commands justify another entry while one is in flight, because an entry's overhead on every replica is
/// about the cost of that many commands.
const WORTH_AN_ENTRY: usize = 64;

/// After this many bytes have overtaken them, the other commands get an entry. Delivering a short message takes about
/// three times its size.
const OVERTAKING_BYTES_MAX: u64 = 3 * ENTRY_BYTES_MAX;

/// Queued commands, each with its waiter `T`.
pub(crate) struct Pending<T> {
    commands: VecDeque<(Command, T)>,
    /// The number of commands at the front that have overtaken the rest.
    ahead: usize,
    /// The bytes that have overtaken since the last entry that held only other commands.
    overtaking_bytes: u64,
}

impl<T> Pending<T> {
    pub(crate) fn new() -> Self {
        Self { commands: VecDeque::new(), ahead: 0, overtaking_bytes: 0 }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.commands.is_empty()
    }

    /// Whether [`Self::extend`] may be called.
    pub(crate) fn has_room(&self) -> bool {
        self.commands.len() - self.ahead < ENTRY_EFFORT_MAX
    }

    pub(crate) fn extend(&mut self, arrived: impl Iterator<Item = (Command, T)>) {
        self.commands.extend(arrived);
    }

    /// Whether [`Self::overtake`] may be called.
    pub(crate) fn may_be_overtaken(&self) -> bool {
        self.overtaking_bytes < OVERTAKING_BYTES_MAX || self.is_empty()
    }

    /// Inserts a command ahead of all that were added by [`Self::extend`].
    pub(crate) fn overtake(&mut self, arrived: (Command, T)) {
        self.overtaking_bytes += arrived.0.weight();
        self.commands.insert(self.ahead, arrived);
        self.ahead += 1;
    }

    pub(crate) fn is_worth_an_entry(&self) -> bool {
        let effort = || self.commands.iter().map(|(command, _)| command.effort()).sum::<usize>();
        self.commands.len() >= WORTH_AN_ENTRY || effort() >= ENTRY_EFFORT_MAX
    }

    /// Takes the commands that fit into one entry of this [`Command::effort`], and at least one.
    pub(crate) fn pack(&mut self, effort_max: usize) -> (Vec<Command>, Vec<T>) {
        let (mut bytes, mut effort) = (0, 0);
        let fits = |(command, _): &&(Command, T)| {
            (bytes, effort) = (bytes + command.weight(), effort + command.effort());
            bytes <= ENTRY_BYTES_MAX && effort <= effort_max
        };
        let count = self.commands.iter().take_while(fits).count().max(1).min(self.commands.len());
        let (commands, waiting): (Vec<_>, _) = self.commands.drain(..count).unzip();
        if self.ahead == 0 || self.commands.is_empty() {
            self.overtaking_bytes = 0;
        } else if self.ahead == count {
            // Counts the entry as full, or small overtaking commands could block a large one for thousands of entries.
            self.overtaking_bytes += ENTRY_BYTES_MAX.saturating_sub(commands.iter().map(Command::weight).sum());
        }
        self.ahead = self.ahead.saturating_sub(count);
        (commands, waiting)
    }

    /// Removes stale commands from the front of those that have not overtaken.
    pub(crate) fn take_stale(&mut self, is_stale: impl Fn(&T) -> bool) -> impl Iterator<Item = T> {
        let count = self.commands.range(self.ahead..).take_while(|(_, waiter)| is_stale(waiter)).count();
        self.commands.drain(self.ahead..self.ahead + count).map(|(_, waiter)| waiter)
    }

    pub(crate) fn take_all(&mut self) -> impl Iterator<Item = T> + use<T> {
        std::mem::replace(self, Self::new()).commands.into_iter().map(|(_, waiter)| waiter)
    }
}

#[cfg(test)]
mod tests {
    use std::iter::repeat_n;

    use cell_core::record::{Actor, Change, Recipient, SendMessage};
    use cell_types::{Body, ConversationId, MessageId, UserId};

    use super::*;

    fn alice() -> UserId {
        "alice".parse().unwrap()
    }

    fn send(to: ConversationId, body_len: usize) -> Command {
        let (to, body) = (Recipient::Conversation(to), Body::from_checked("1".repeat(body_len).into()));
        Command::from(Change::new(Actor::User(alice()), SendMessage::new(to, MessageId::from_u128(1), body)))
    }

    #[test]
    fn an_entry_has_fewer_messages_to_groups_than_between_two() {
        let packed = |to| {
            let mut pending = Pending::new();
            pending.extend(repeat_n((send(to, 1), ()), 2_000));
            pending.pack(ENTRY_EFFORT_MAX).0.len()
        };
        let both =
            [ConversationId::direct(&alice(), &alice()), ConversationId::group(&alice(), MessageId::from_u128(1))];
        assert_eq!(both.map(packed), [1_024, 64]);
    }

    /// The contents of `count` entries under an endless supply of overtaking commands (`o`), each a quarter of an
    /// entry.
    fn entries(waiting: usize, count: usize) -> Vec<String> {
        let quarter = send(ConversationId::direct(&alice(), &alice()), ENTRY_BYTES_MAX as usize / 4 - 89);
        assert_eq!(quarter.weight() * 4, ENTRY_BYTES_MAX);
        let mut pending = Pending::new();
        pending.extend(repeat_n((quarter.clone(), '.'), waiting));
        let next = |_| {
            while pending.may_be_overtaken() {
                pending.overtake((quarter.clone(), 'o'));
            }
            pending.pack(ENTRY_EFFORT_MAX).1.into_iter().collect()
        };
        (0..count).map(next).collect()
    }

    #[test]
    fn overtaken_commands_get_every_fourth_entry() {
        assert_eq!(entries(20, 8), ["oooo", "oooo", "oooo", "....", "oooo", "oooo", "oooo", "...."]);
    }

    #[test]
    fn refused_commands_do_not_block_overtaking() {
        let mut pending = Pending::new();
        let large = send(ConversationId::direct(&alice(), &alice()), ENTRY_BYTES_MAX as usize);
        pending.extend(repeat_n((large.clone(), ()), 1));
        while pending.may_be_overtaken() {
            pending.overtake((large.clone(), ()));
            pending.pack(ENTRY_EFFORT_MAX);
        }
        assert_eq!(pending.take_stale(|()| true).count(), 1);
        assert!(pending.may_be_overtaken());
    }

    #[test]
    fn small_overtaking_commands_do_not_starve_a_large_one() {
        let to = ConversationId::direct(&alice(), &alice());
        let mut pending = Pending::new();
        pending.extend(repeat_n((send(to, ENTRY_BYTES_MAX as usize), '.'), 2));
        let next = |_| {
            if pending.may_be_overtaken() {
                pending.overtake((send(to, 1), 'o'));
            }
            pending.pack(ENTRY_EFFORT_MAX).1
        };
        assert_eq!((0..8).flat_map(next).collect::<String>(), "ooo.ooo.");
    }

    #[test]
    fn overtaking_continues_while_nothing_else_is_queued() {
        assert_eq!(entries(0, 5), ["oooo"; 5]);
        assert_eq!(entries(1, 5), ["oooo", "oooo", "oooo", ".", "oooo"]);
    }
}
