//! Counts mailbox entries, and finds the conversation or user with the most of them in constant memory.

use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use cell_types::{Busiest, ConversationId, HotSpot, PlacementKey};

/// A key's count is too low by at most `total / (COUNTERS + 1)`.
const COUNTERS: usize = 32;

/// After this time an entry has a weight of 1/e, as in the message rate of a range.
const DECAY_TIME: Duration = Duration::from_secs(30);

/// A user who is busy in one conversation has the same count. The conversation is reported unless the user is clearly busier.
const USER_LEAD: f64 = 1.1;

/// The mailbox entries of one replica.
#[derive(Default)]
pub(crate) struct Traffic(Mutex<Counts>);

#[derive(Default)]
struct Counts {
    entries: u64,
    recent: f64,
    conversations: HeavyHitters<ConversationId>,
    users: HeavyHitters<PlacementKey>,
}

impl Traffic {
    pub(crate) fn record(&self, user: PlacementKey, conversation: ConversationId) {
        let mut counts = self.lock();
        counts.entries += 1;
        counts.recent += 1.0;
        counts.conversations.record(conversation);
        counts.users.record(user);
    }

    /// All entries since the process started.
    pub(crate) fn entries(&self) -> u64 {
        self.lock().entries
    }

    /// Decays the counts by the elapsed time.
    pub(crate) fn decay(&self, elapsed: Duration) {
        let (mut counts, factor) = (self.lock(), (-elapsed.div_duration_f64(DECAY_TIME)).exp());
        counts.recent *= factor;
        counts.conversations.scale(factor);
        counts.users.scale(factor);
    }

    /// `None` without recent entries.
    pub(crate) fn busiest(&self) -> Option<Busiest> {
        let counts = self.lock();
        let conversation = counts.conversations.top().map(|(id, count)| (HotSpot::Conversation(id), count));
        let user = counts.users.top().map(|(key, count)| (HotSpot::User(key), count));
        let user = user.filter(|(_, count)| conversation.is_none_or(|(_, other)| *count > other * USER_LEAD));
        let (spot, count) = user.or(conversation).filter(|_| counts.recent >= 1.0)?;
        Some(Busiest { spot, permille: (1_000.0 * count / counts.recent).round() as u32 })
    }

    fn lock(&self) -> MutexGuard<'_, Counts> {
        self.0.lock().expect("no panic happens under this lock")
    }
}

/// The Misra-Gries summary, with fractional counts so that they can decay.
struct HeavyHitters<K>(Vec<(K, f64)>);

impl<K> Default for HeavyHitters<K> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<K: Copy + Eq> HeavyHitters<K> {
    fn record(&mut self, key: K) {
        if let Some((_, count)) = self.0.iter_mut().find(|(known, _)| *known == key) {
            *count += 1.0;
            return;
        }
        self.0.push((key, 1.0));
        if self.0.len() > COUNTERS {
            let least = self.0.iter().map(|(_, count)| *count).fold(1.0, f64::min);
            self.0.retain_mut(|(_, count)| {
                *count -= least;
                *count > 0.0
            });
        }
    }

    fn scale(&mut self, factor: f64) {
        self.0.iter_mut().for_each(|(_, count)| *count *= factor);
    }

    fn top(&self) -> Option<(K, f64)> {
        self.0.iter().copied().max_by(|(_, one), (_, other)| one.total_cmp(other))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(number: u64) -> ConversationId {
        ConversationId::group_with_key(&number.to_string())
    }

    #[test]
    fn a_busy_group_is_detected_among_many_in_bounded_memory() {
        let traffic = Traffic::default();
        for number in 1..=3_000 {
            traffic.record(PlacementKey::new(number), group(if number % 5 < 3 { 0 } else { number }));
            assert!(traffic.lock().conversations.0.len() <= COUNTERS);
        }
        let Busiest { spot, permille } = traffic.busiest().unwrap();
        assert_eq!((spot, traffic.entries()), (HotSpot::Conversation(group(0)), 3_000));
        assert!((570..=600).contains(&permille), "{permille}");
    }

    #[test]
    fn a_user_in_many_conversations_is_reported_until_another_load_replaces_it() {
        let (traffic, bot) = (Traffic::default(), PlacementKey::new(0));
        for number in 1..=500 {
            [bot, PlacementKey::new(number)].into_iter().for_each(|user| traffic.record(user, group(number)));
        }
        assert_eq!(traffic.busiest().unwrap().spot, HotSpot::User(bot));

        traffic.decay(Duration::from_mins(10));
        assert_eq!(traffic.busiest(), None);
        (0..20).for_each(|_| traffic.record(PlacementKey::new(7), group(0)));
        assert_eq!(traffic.busiest(), Some(Busiest { spot: HotSpot::Conversation(group(0)), permille: 1_000 }));
    }
}
