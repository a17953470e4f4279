//! Lets commands wait a moment for others, so that they share a log entry (ADR 0065). Pure.
//!
//! An entry costs every replica a write, a sync and a round trip: far more than a message does. People do not notice the wait. A
//! program that sends its next command after each reply would, so its commands never wait.

use std::time::Duration;

use cell_core::Command;
use cell_core::record::Waiter;
use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64;

/// The interval between entries that no program waits for, and so the longest wait.
const SPACING: Duration = Duration::from_millis(20);

/// A cell that has been quiet makes this many entries without waiting.
const BURST: u32 = 8;

/// A user counts as a program after two commands in a row that each followed another within this time.
const STREAK_GAP: Duration = Duration::from_millis(250);
const STREAK_MIN: u8 = 2;

/// Many more than the users who send within [`STREAK_GAP`], unless their commands fill entries anyway.
const SLOTS: usize = 4_096;

#[derive(Clone, Copy)]
struct Streak {
    user: u64,
    last: Instant,
    len: u8,
}

pub(crate) struct Gatherer {
    /// By a hash of the user. A collision delays two commands.
    streaks: Vec<Streak>,
    due: Instant,
}

impl Gatherer {
    pub(crate) fn new(now: Instant) -> Self {
        Self { streaks: vec![Streak { user: 0, last: now, len: 0 }; SLOTS], due: now }
    }

    /// Records a command's arrival. Returns whether it must not wait.
    pub(crate) fn is_hurried(&mut self, command: &Command, now: Instant) -> bool {
        let user = match command.waiter() {
            Waiter::Nobody => return false,
            Waiter::Unknown => return true,
            Waiter::User(user) => xxh3_64(user.as_str().as_bytes()),
        };
        let streak = &mut self.streaks[user as usize % SLOTS];
        let continues = streak.user == user && now - streak.last < STREAK_GAP;
        *streak = Streak { user, last: now, len: if continues { streak.len.saturating_add(1) } else { 0 } };
        streak.len >= STREAK_MIN
    }

    /// When the next entry is proposed, if no command is hurried.
    pub(crate) fn due(&self) -> Instant {
        self.due
    }

    pub(crate) fn record_entry(&mut self, now: Instant) {
        let earliest = now.checked_sub(SPACING * BURST).unwrap_or(now);
        self.due = (self.due.max(earliest) + SPACING).min(now + SPACING);
    }
}

#[cfg(test)]
mod tests {
    use cell_core::record::{AckDeliveries, Actor, Change, MarkRead};
    use cell_types::{ConversationId, Cseq, UserId};

    use super::*;

    fn read(reader: &str) -> Command {
        let reader: UserId = reader.parse().unwrap();
        Command::from(Change::new(
            Actor::User(reader.clone()),
            MarkRead::new(ConversationId::direct(&reader, &reader), Cseq::ZERO),
        ))
    }

    #[test]
    fn people_and_settlements_wait_and_programs_do_not() {
        let began = Instant::now();
        let mut gatherer = Gatherer::new(began);
        let mut arrive = |command: Command, ms| gatherer.is_hurried(&command, began + Duration::from_millis(ms));
        assert_eq!([0, 100, 200, 300, 600].map(|ms| arrive(read("bot"), ms)), [false, false, true, true, false]);
        assert_eq!(["alice", "bob", "carol"].map(|user| arrive(read(user), 600)), [false; 3]);
        assert!(!arrive(Command::AckDeliveries(AckDeliveries { acked: Vec::new() }), 600));
        assert!(arrive(Command::RemoveExpired, 600));
    }

    #[test]
    fn a_quiet_cell_does_not_wait_and_a_busy_one_waits_no_longer_than_the_spacing() {
        let mut gatherer = Gatherer::new(Instant::now());
        let now = Instant::now() + Duration::from_secs(1);
        for entry in 1..100 {
            gatherer.record_entry(now);
            assert_eq!(
                gatherer.due().saturating_duration_since(now),
                if entry <= BURST { Duration::ZERO } else { SPACING }
            );
        }
    }
}
