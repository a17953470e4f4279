//! The unread messages of a conversation that do not count as unread, because they were deleted or will expire.

use cell_types::{Cseq, Timestamp};
use serde::{Deserialize, Serialize};

use crate::messages::hidden::HiddenMessages;

/// The limit of runs of messages that have not expired yet. Beyond it, adjacent runs share the later expiry, and so
/// count for a little longer.
const EXPIRING_MAX: usize = 64;

/// The runs that a large group keeps of each kind. Counts are exact below 100, and each run stands for a message at least.
const GROUP_RUNS_MAX: usize = 128;

/// Empty while its member has read everything. Where a limit is reached, the count is too high, never too low.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Uncounted {
    gone: HiddenMessages,
    /// Ascending and disjoint.
    expiring: Vec<Expiring>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Expiring {
    first: Cseq,
    last: Cseq,
    at: Timestamp,
}

impl Uncounted {
    pub(crate) fn note_deleted(&mut self, cseq: Cseq) {
        self.gone.cover(cseq, cseq);
    }

    /// For a message that is newer than all that were noted before.
    pub(crate) fn note_expiring(&mut self, cseq: Cseq, at: Timestamp, now: Timestamp) {
        self.push_expiring(cseq, at, now);
        if self.expiring.len() > EXPIRING_MAX {
            self.merge_closest();
        }
    }

    fn push_expiring(&mut self, cseq: Cseq, at: Timestamp, now: Timestamp) {
        for run in self.expiring.extract_if(.., |run| run.at <= now) {
            self.gone.cover(run.first, run.last);
        }
        self.expiring.push(Expiring { first: cseq, last: cseq, at });
    }

    /// For a large group's home: notes a message that is deleted, or that expires `at` a time, and stays exact about the newest ones.
    pub(crate) fn note_in_group(&mut self, cseq: Cseq, at: Option<Timestamp>, now: Timestamp) {
        match at {
            Some(at) => self.push_expiring(cseq, at, now),
            None => self.note_deleted(cseq),
        }
        self.gone.keep_newest(GROUP_RUNS_MAX);
        if self.expiring.len() > GROUP_RUNS_MAX {
            let oldest = self.expiring.remove(0);
            let next = &mut self.expiring[0];
            if oldest.last.next() == next.first {
                (next.first, next.at) = (oldest.first, next.at.max(oldest.at));
            }
        }
    }

    /// For a member's home: adds what the large group's home has noted.
    pub(crate) fn adopt(&mut self, group: &Self) {
        group.gone.runs().for_each(|(first, last)| self.gone.cover(first, last));
        let is_older = |run: &Expiring| group.expiring.first().is_none_or(|first| run.last < first.first);
        self.expiring.retain(|run| is_older(run) && !group.gone.contains(run.last));
        self.expiring.extend(&group.expiring);
        self.expiring.drain(..self.expiring.len().saturating_sub(EXPIRING_MAX + GROUP_RUNS_MAX));
    }

    /// Merges the neighbours for which that adds the least time, or else drops the oldest run.
    fn merge_closest(&mut self) {
        let pairs = self.expiring.windows(2).enumerate().filter(|(_, pair)| pair[0].last.next() == pair[1].first);
        let added = |pair: &[Expiring]| {
            pair[0]
                .at
                .as_millis()
                .abs_diff(pair[1].at.as_millis())
                .saturating_mul(pair[1].first.get() - pair[0].first.get())
        };
        match pairs.min_by_key(|(_, pair)| added(pair)).map(|(index, _)| index) {
            Some(index) => {
                let earlier = self.expiring.remove(index);
                let later = &mut self.expiring[index];
                (later.first, later.at) = (earlier.first, later.at.max(earlier.at));
            }
            None => drop(self.expiring.remove(0)),
        }
    }

    /// The member has read up to here.
    pub(crate) fn forget_upto(&mut self, read: Cseq) {
        self.gone.forget_upto(read);
        self.expiring.retain(|run| run.last > read);
    }

    /// Later numbers will be given to other messages.
    pub(crate) fn truncate(&mut self, last: Cseq) {
        self.gone.truncate(last);
        self.expiring.retain(|run| run.last <= last);
    }

    /// How many messages after `read`, up to `head`, count as unread.
    pub(crate) fn unread(&self, read: Cseq, head: Cseq, hidden: Option<&HiddenMessages>, now: Timestamp) -> u64 {
        self.count(read, head, hidden.into_iter().flat_map(HiddenMessages::runs), now)
    }

    /// The same for the messages between these runs.
    pub(crate) fn count(
        &self,
        read: Cseq,
        head: Cseq,
        skipped: impl Iterator<Item = (Cseq, Cseq)>,
        now: Timestamp,
    ) -> u64 {
        let expired = self.expiring.iter().filter(|run| run.at <= now).map(|run| (run.first, run.last));
        let mut runs: Vec<_> = skipped.chain(self.gone.runs()).chain(expired).collect();
        runs.sort_unstable();
        let (mut unread, mut counted_upto) = (0, read.get());
        for (first, last) in runs {
            unread += first.get().saturating_sub(1).min(head.get()).saturating_sub(counted_upto);
            counted_upto = counted_upto.max(last.get());
        }
        unread + head.get().saturating_sub(counted_upto)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn only_the_remaining_messages_are_counted(
            messages in prop::collection::vec((any::<bool>(), any::<bool>(), prop::option::of(1..100_u64)), 0..60),
            read in 0..60_u64,
            now in 0..120_u64,
        ) {
            let (mut uncounted, mut hidden, mut expected) = (Uncounted::default(), HiddenMessages::default(), 0);
            for (number, (is_deleted, is_hidden, exp)) in (1..).zip(&messages) {
                let cseq = Cseq::new(number);
                if let Some(exp) = exp {
                    uncounted.note_expiring(cseq, Timestamp::from_millis(*exp), Timestamp::from_millis(number.min(now)));
                }
                if *is_deleted {
                    uncounted.note_deleted(cseq);
                }
                if *is_hidden {
                    hidden.insert(cseq).unwrap();
                }
                expected += u64::from(number > read && !is_deleted && !is_hidden && exp.is_none_or(|exp| exp > now));
            }
            uncounted.forget_upto(Cseq::new(read));
            let (read, head) = (Cseq::new(read), Cseq::new(messages.len() as u64));
            prop_assert_eq!(uncounted.unread(read, head, Some(&hidden), Timestamp::from_millis(now)), expected);
        }
    }

    #[test]
    fn thousands_of_expiring_messages_take_little_room_and_all_stop_counting() {
        let mut uncounted = Uncounted::default();
        for number in 1..=5_000 {
            uncounted.note_expiring(Cseq::new(number), Timestamp::from_millis(10_000 + number), Timestamp::default());
        }
        let unread_at = |now| uncounted.unread(Cseq::ZERO, Cseq::new(5_000), None, Timestamp::from_millis(now));
        assert_eq!((uncounted.expiring.len(), unread_at(10_000), unread_at(15_000)), (EXPIRING_MAX, 5_000, 0));
        // Never too low, and at most a tenth too high.
        assert!((2_500..=2_750).contains(&unread_at(12_500)), "{}", unread_at(12_500));
    }
}
