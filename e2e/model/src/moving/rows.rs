//! The rows of a range: one conversation, its messages, and its known message IDs.

use std::fmt;

/// The client chooses it, and reuses it for a retry.
pub type MessageId = u8;

/// A message's position in its conversation, from 1.
pub type Number = u8;

pub const MESSAGES: usize = 2;

const ROWS: usize = 1 + 2 * MESSAGES;

/// The row of the conversation, which holds its last number.
const CONVERSATION: usize = 0;

/// The row of the message with this number.
const fn message(number: Number) -> usize {
    number as usize
}

/// The row that maps a message ID to its number. It outlives the message.
const fn dedupe(id: MessageId) -> usize {
    MESSAGES + id as usize
}

/// The value of each row. Zero means that the row does not exist.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Rows([u8; ROWS]);

/// The sum of the hashes of all rows. These hashes never collide.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Digest(u16);

/// What a copy omits when a safeguard is missing.
#[derive(Debug, Clone, Copy)]
pub struct Omissions {
    pub dedupe: bool,
    pub tombstones: bool,
}

impl Rows {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the message's number, which is the same for a retry, or `None` if the conversation is full.
    pub fn send(&mut self, id: MessageId) -> Option<Number> {
        if let Some(first) = self.number(id) {
            return Some(first);
        }
        let number = self.0[CONVERSATION] + 1;
        if usize::from(number) > MESSAGES {
            return None;
        }
        self.0[CONVERSATION] = number;
        self.0[message(number)] = id;
        self.0[dedupe(id)] = number;
        Some(number)
    }

    pub fn number(&self, id: MessageId) -> Option<Number> {
        Some(self.0[dedupe(id)]).filter(|number| *number != 0)
    }

    pub fn has(&self, id: MessageId, number: Number) -> bool {
        self.0[message(number)] == id
    }

    /// Removes the row of a message, and keeps its ID.
    pub fn delete(&mut self, id: MessageId) -> bool {
        let Some(number) = self.number(id) else { return false };
        std::mem::take(&mut self.0[message(number)]) != 0
    }

    /// Applies the differences between two states of the source, and updates the digest.
    pub fn apply_delta(&mut self, since: &Self, now: &Self, lacks: Omissions, digest: &mut Digest) {
        // The first pass of a copy sends each row only once.
        let is_first = since.is_empty();
        for row in 0..ROWS {
            let is_lacking = (lacks.dedupe && row > MESSAGES) || (lacks.tombstones && now.0[row] == 0);
            if since.0[row] != now.0[row] && !is_lacking {
                let before = if is_first { 0 } else { hash(row, self.0[row]) };
                let sum = digest.0.wrapping_sub(before).wrapping_add(hash(row, now.0[row]));
                *digest = Digest(sum);
                self.0[row] = now.0[row];
            }
        }
    }

    pub fn digest(&self, lacks: Omissions) -> Digest {
        let rows = if lacks.dedupe { 0..=MESSAGES } else { 0..=ROWS - 1 };
        Digest(rows.map(|row| hash(row, self.0[row])).sum())
    }

    /// Removes one piece: first the conversation, then the message IDs.
    pub fn forget_piece(&mut self) {
        let (conversation, ids) = self.0.split_at_mut(dedupe(1));
        let piece = if conversation.iter().any(|row| *row != 0) { conversation } else { ids };
        piece.fill(0);
    }
}

const fn hash(row: usize, value: u8) -> u16 {
    (value as u16) << (2 * row)
}

impl fmt::Debug for Rows {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (conversation, ids) = self.0.split_at(dedupe(1));
        write!(f, "{conversation:?}{ids:?}")
    }
}
