//! A set of messages of a conversation, such as those that a user has hidden.

use cell_types::Cseq;
use serde::{Deserialize, Serialize};

/// The limit of runs of consecutive messages in one set. The row is rewritten with each change, and has about 12 KB at
/// the limit.
const RUNS_MAX: usize = 2_000;

/// A run-length encoded set of message numbers. It only grows while its messages are retained.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HiddenMessages {
    /// First and last of each run, ascending, with a gap before the next. The exception is a run that starts at 0, which is
    /// no message's number: it is the cleared prefix, and is never merged with its neighbour.
    runs: Vec<(Cseq, Cseq)>,
}

/// The set has reached its limit of runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Full;

impl HiddenMessages {
    pub fn contains(&self, cseq: Cseq) -> bool {
        self.run_of(cseq).is_some()
    }

    fn run_of(&self, cseq: Cseq) -> Option<(Cseq, Cseq)> {
        let after = self.runs.partition_point(|(first, _)| *first <= cseq);
        self.runs[..after].last().copied().filter(|(_, last)| *last >= cseq)
    }

    pub fn is_empty(&self) -> bool {
        self.runs.is_empty()
    }

    /// The message up to which the conversation was cleared.
    pub fn cleared(&self) -> Option<Cseq> {
        self.runs.first().filter(|(first, _)| *first == Cseq::ZERO).map(|(_, last)| *last)
    }

    /// Hides every message up to this one, which is above [`Self::cleared`].
    pub(crate) fn clear(&mut self, upto: Cseq) {
        self.forget_upto(upto);
        if let Some((first, _)) = self.runs.first_mut() {
            *first = upto.next().max(*first);
        }
        self.runs.insert(0, (Cseq::ZERO, upto));
    }

    /// Its approximate size in bytes.
    pub(crate) fn weight(&self) -> usize {
        6 * self.runs.len()
    }

    pub(crate) fn insert(&mut self, cseq: Cseq) -> Result<(), Full> {
        if self.contains(cseq) {
            return Ok(());
        }
        let at = self.runs.partition_point(|(first, _)| *first < cseq);
        let follows = self.runs[..at].last().is_some_and(|(first, last)| *first > Cseq::ZERO && last.next() == cseq);
        let precedes = self.runs.get(at).is_some_and(|(first, _)| cseq.next() == *first);
        match (follows, precedes) {
            (true, true) => self.runs[at - 1].1 = self.runs.remove(at).1,
            (true, false) => self.runs[at - 1].1 = cseq,
            (false, true) => self.runs[at].0 = cseq,
            (false, false) if self.runs.len() >= RUNS_MAX => return Err(Full),
            (false, false) => self.runs.insert(at, (cseq, cseq)),
        }
        Ok(())
    }

    /// Adds a whole run to a set without a cleared prefix, unless the set is full.
    pub(crate) fn cover(&mut self, first: Cseq, last: Cseq) {
        let from = self.runs.partition_point(|run| run.1.next() < first);
        let upto = self.runs.partition_point(|run| run.0 <= last.next());
        if from < upto || self.runs.len() < RUNS_MAX {
            let merged =
                self.runs.drain(from..upto).fold((first, last), |all, run| (all.0.min(run.0), all.1.max(run.1)));
            self.runs.insert(from, merged);
        }
    }

    /// Removes a message from a set without a cleared prefix.
    pub(crate) fn remove(&mut self, cseq: Cseq) {
        if let Some((first, last)) = self.run_of(cseq) {
            self.runs.retain(|run| run.0 != first);
            let rest = [(first, Cseq::new(cseq.get() - 1)), (cseq.next(), last)];
            rest.into_iter().filter(|(first, last)| first <= last).for_each(|(first, last)| self.cover(first, last));
        }
    }

    /// Drops the oldest run of a full set.
    pub(crate) fn make_room(&mut self) {
        self.keep_newest(RUNS_MAX - 1);
    }

    pub(crate) fn keep_newest(&mut self, runs_max: usize) {
        self.runs.drain(..self.runs.len().saturating_sub(runs_max));
    }

    /// First and last of each run of messages that are not in the set.
    pub(crate) fn gaps(&self) -> impl Iterator<Item = (Cseq, Cseq)> {
        let firsts = std::iter::once(Cseq::ZERO).chain(self.runs.iter().map(|run| run.1.next()));
        let lasts = self.runs.iter().map(|run| run.0.get().saturating_sub(1)).chain([u64::MAX]);
        firsts.zip(lasts.map(Cseq::new))
    }

    /// First and last of each run, ascending.
    pub(crate) fn runs(&self) -> impl Iterator<Item = (Cseq, Cseq)> {
        self.runs.iter().copied()
    }

    /// The messages after the cleared prefix that `known` lacks, ascending. It skips whole runs, which may have
    /// thousands of messages.
    pub(crate) fn difference<'a>(&'a self, known: &'a Self) -> impl Iterator<Item = Cseq> + 'a {
        self.runs.iter().filter(|(first, _)| *first > Cseq::ZERO).flat_map(move |(first, last)| {
            let mut next = *first;
            std::iter::from_fn(move || {
                while let Some((_, end)) = known.run_of(next) {
                    next = end.next();
                }
                let candidate = Some(next).filter(|candidate| candidate <= last);
                next = next.next();
                candidate
            })
        })
    }

    /// Replaces the part of the set up to `last` with that of `newer`.
    pub(crate) fn copy_prefix(&mut self, newer: &Self, last: Cseq) {
        let mut runs = std::mem::take(&mut self.runs);
        self.runs.clone_from(&newer.runs);
        self.truncate(last);
        runs.retain_mut(|run| {
            run.0 = run.0.max(last.next());
            run.0 <= run.1
        });
        if let (Some(before), Some(after)) = (self.runs.last_mut(), runs.first())
            && before.1.next() == after.0
        {
            before.1 = runs.remove(0).1;
        }
        self.runs.append(&mut runs);
    }

    /// Removes the runs that end at or before `last`.
    pub(crate) fn forget_upto(&mut self, last: Cseq) {
        self.runs.retain(|run| run.1 > last);
    }

    /// Removes the messages after `last`.
    pub(crate) fn truncate(&mut self, last: Cseq) {
        self.runs.retain_mut(|run| {
            run.1 = run.1.min(last);
            run.0 <= last && last > Cseq::ZERO
        });
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn set(numbers: &[u64]) -> HiddenMessages {
        let mut hidden = HiddenMessages::default();
        numbers.iter().for_each(|number| hidden.insert(Cseq::new(*number)).unwrap());
        hidden
    }

    proptest! {
        #[test]
        fn it_is_a_set_in_as_few_runs_as_there_are(numbers in prop::collection::vec(1..60_u64, 0..60), last in 0..60_u64) {
            let mut hidden = set(&numbers);
            for number in 0..=60 {
                prop_assert_eq!(hidden.contains(Cseq::new(number)), numbers.contains(&number));
            }
            prop_assert!(hidden.runs.windows(2).all(|pair| pair[0].1.next() < pair[1].0), "{:?}", hidden);
            hidden.truncate(Cseq::new(last));
            let kept: Vec<u64> = numbers.into_iter().filter(|number| *number <= last).collect();
            prop_assert_eq!(hidden, set(&kept));
        }
    }

    #[test]
    fn a_full_set_takes_neighbours_only() {
        let every_other: Vec<u64> = (0..RUNS_MAX as u64).map(|number| 2 * number + 1).collect();
        let mut hidden = set(&every_other);
        assert_eq!(hidden.insert(Cseq::new(99_999)), Err(Full));
        assert_eq!(hidden.insert(Cseq::new(2)), Ok(()));
        assert_eq!(hidden.insert(Cseq::new(99_999)), Ok(()), "two runs have become one");
    }

    #[test]
    fn the_difference_has_the_newly_hidden_messages() {
        let (old, new) = (set(&[2, 3]), set(&[1, 2, 3, 4, 9]));
        assert_eq!(new.difference(&old).map(Cseq::get).collect::<Vec<_>>(), [1, 4, 9]);
    }
}
