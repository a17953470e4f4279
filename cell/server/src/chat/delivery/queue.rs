//! The backlog keys for one cell, without duplicates and in arrival order. It performs no I/O.

use std::collections::{HashSet, VecDeque};

use cell_core::BacklogKey;
use tokio::time::Instant;

/// Regular workers per target cell: while one waits for a response, the next one builds its command.
pub(super) const WORKERS: usize = 3;

/// Extra workers while commands are full. All twelve workers carry twelve entries' worth and wait behind about five
/// entries of sends.
///
/// They work together with the priority of delivery commands in a crowded proposal queue. In an overload test the
/// backlog reached 86,000 with neither, 51,000 to 60,000 with one of the two, and 9,000 with both. Thirty extra workers
/// without priority held it at 21,000, but deliveries took 13 s.
const EXTRA_WORKERS_MAX: usize = 9;

/// The most keys in one command. Each costs some microseconds in `apply`.
pub(super) const RECORDS_MAX: usize = 512;

/// The number of keys that justifies a further command while one is in flight. Each command costs both cells a log
/// entry.
const EXTRA_COMMAND_KEYS_MIN: usize = 64;

/// The capacity, in keys, that an empty queue keeps.
const CAPACITY_KEPT: usize = 8_192;

/// Keys that a cell has refused are retried in a separate lane at a separate rate, so that they delay no others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lane {
    Fresh,
    Refused,
}

/// The keys that are waiting or in flight.
#[derive(Default)]
pub(super) struct Queue {
    waiting: VecDeque<BacklogKey>,
    is_waiting: HashSet<BacklogKey>,
    /// Sent and awaiting a response. A key is in one command at a time, because its next part begins where this one
    /// ends.
    in_flight: HashSet<BacklogKey>,
    /// The in-flight keys that wait for another attempt.
    refused: VecDeque<BacklogKey>,
    /// Keys that were pushed again while in flight.
    dirty: HashSet<BacklogKey>,
    /// Commands of [`Lane::Fresh`] in flight.
    commands: usize,
    /// Some keys did not fit into the last command.
    has_overflow: bool,
    /// Workers that run in addition to the regular ones.
    extra_workers: usize,
    /// Since when the cell has accepted nothing that it was sent.
    stalled_since: Option<Instant>,
}

impl Queue {
    pub(super) fn push(&mut self, key: BacklogKey) {
        if self.in_flight.contains(&key) {
            self.dirty.insert(key);
        } else if self.is_waiting.insert(key.clone()) {
            self.waiting.push_back(key);
        }
    }

    /// Whether another command may be sent. Keys that arrive while a command is in flight usually wait and share the
    /// next one, unless that command was full.
    pub(super) fn may_send(&self) -> bool {
        (self.commands == 0 && !self.waiting.is_empty())
            || self.is_behind()
            || self.waiting.len() >= EXTRA_COMMAND_KEYS_MIN
    }

    /// Takes the keys for the next command, if one may be sent. The command is in flight until
    /// [`Self::finish_command`], and each key until [`Self::release`].
    pub(super) fn take(&mut self, count_max: usize) -> Vec<BacklogKey> {
        if !self.may_send() {
            return Vec::new();
        }
        (self.commands, self.has_overflow) = (self.commands + 1, false);
        let keys = self.take_oldest(count_max);
        self.in_flight.extend(keys.iter().cloned());
        keys
    }

    /// Whether more keys are waiting than fit into one command.
    fn is_behind(&self) -> bool {
        (self.has_overflow && !self.waiting.is_empty()) || self.waiting.len() >= RECORDS_MAX
    }

    /// Like [`Self::take`], for an extra worker.
    pub(super) fn take_if_behind(&mut self) -> Vec<BacklogKey> {
        if self.is_behind() { self.take(RECORDS_MAX) } else { Vec::new() }
    }

    /// Whether to start an extra worker, which counts until [`Self::remove_worker`]. One is needed if all workers have
    /// a command in flight and the cell is accepting them.
    pub(super) fn try_add_worker(&mut self) -> bool {
        let is_needed =
            self.commands >= WORKERS + self.extra_workers && self.is_behind() && self.stalled_since.is_none();
        let is_added = is_needed && self.extra_workers < EXTRA_WORKERS_MAX;
        self.extra_workers += usize::from(is_added);
        is_added
    }

    pub(super) fn remove_worker(&mut self) {
        self.extra_workers -= 1;
    }

    /// Removes the keys that have waited longest.
    pub(super) fn take_oldest(&mut self, count_max: usize) -> Vec<BacklogKey> {
        let keys: Vec<_> = self.waiting.drain(..count_max.min(self.waiting.len())).collect();
        for key in &keys {
            self.is_waiting.remove(key);
        }
        keys
    }

    /// Records that the cell responded but cannot accept this key yet. A key that is refused for the first time is
    /// likely to be accepted soon.
    pub(super) fn refuse(&mut self, key: BacklogKey, lane: Lane) {
        match lane {
            // The queue was cleared in the meantime.
            _ if !self.in_flight.contains(&key) => {}
            Lane::Fresh => self.refused.push_front(key),
            Lane::Refused => self.refused.push_back(key),
        }
    }

    /// Returns keys that did not fit into their command to the front of their lane. At its back, a few keys with a
    /// large backlog could overtake them for as long as that backlog lasts.
    pub(super) fn requeue_front(&mut self, keys: Vec<BacklogKey>, lane: Lane) {
        for key in keys.into_iter().rev() {
            match lane {
                Lane::Fresh => {
                    self.has_overflow = true;
                    self.in_flight.remove(&key);
                    self.dirty.remove(&key);
                    if self.is_waiting.insert(key.clone()) {
                        self.waiting.push_front(key);
                    }
                }
                Lane::Refused if self.in_flight.contains(&key) => self.refused.push_front(key),
                Lane::Refused => {}
            }
        }
    }

    /// Takes keys for another attempt, each until [`Self::release`] or [`Self::refuse`].
    pub(super) fn take_refused(&mut self, count_max: usize) -> Vec<BacklogKey> {
        self.refused.drain(..count_max.min(self.refused.len())).collect()
    }

    /// Records that a command has completed.
    pub(super) fn finish_command(&mut self) {
        self.commands = self.commands.saturating_sub(1);
        // Frees memory after an outage, in which the queue may have grown to a million keys.
        if self.len() == 0 && self.waiting.capacity() + self.in_flight.capacity() > CAPACITY_KEPT {
            self.clear();
        }
    }

    /// Releases a key that got its response, or will get none. It is queued again if it has more to deliver.
    pub(super) fn release(&mut self, key: BacklogKey, has_more: bool) {
        self.in_flight.remove(&key);
        if self.dirty.remove(&key) || has_more {
            self.push(key);
        }
    }

    /// Records whether the cell accepted anything of a command.
    pub(super) fn record_outcome(&mut self, is_accepted: bool, now: Instant) {
        self.stalled_since = if is_accepted { None } else { self.stalled_since.or(Some(now)) };
    }

    pub(super) fn stalled_since(&self) -> Option<Instant> {
        self.stalled_since.filter(|_| self.len() > 0)
    }

    pub(super) fn waiting_len(&self) -> usize {
        self.waiting.len()
    }

    /// Keys that are being sent, or were refused and wait for another attempt.
    pub(super) fn in_flight_keys(&self) -> Vec<BacklogKey> {
        self.in_flight.iter().cloned().collect()
    }

    pub(super) fn len(&self) -> usize {
        self.waiting.len() + self.in_flight.len()
    }

    /// Drops all keys. Commands in flight still complete.
    pub(super) fn clear(&mut self) {
        *self = Self { commands: self.commands, extra_workers: self.extra_workers, ..Self::default() };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(name: &str) -> BacklogKey {
        postcard::from_bytes(&postcard::to_vec(name.as_bytes()).unwrap()).unwrap()
    }

    #[test]
    fn a_key_pushed_while_in_flight_is_sent_again() {
        let mut queue = Queue::default();
        queue.push(key("a"));
        queue.push(key("a"));
        assert_eq!(queue.take(9), [key("a")]);
        queue.push(key("a"));
        queue.finish_command();
        assert_eq!(queue.take(9), [], "one part at a time");
        queue.release(key("a"), false);
        assert_eq!(queue.take(9), [key("a")]);
        queue.release(key("a"), false);
        assert_eq!(queue.len(), 0);
    }

    #[test]
    fn refused_keys_block_nothing_but_still_count() {
        let mut queue = Queue::default();
        for name in ["a", "b"] {
            queue.push(key(name));
            assert_eq!(queue.take(9), [key(name)]);
            queue.refuse(key(name), Lane::Fresh);
            queue.finish_command();
        }
        ["a", "c"].into_iter().for_each(|name| queue.push(key(name)));
        assert_eq!((queue.len(), queue.take(9)), (3, vec![key("c")]));
        assert_eq!(queue.take_refused(1), [key("b")]);
        queue.refuse(key("b"), Lane::Refused);
        assert_eq!(queue.take_refused(9), [key("a"), key("b")]);
        queue.clear();
        queue.refuse(key("a"), Lane::Refused);
        assert_eq!(queue.take_refused(9), [], "who leads no more tries no more");
    }

    #[test]
    fn a_cell_is_stalled_from_the_first_failed_command_until_it_accepts_something() {
        let (mut queue, first) = (Queue::default(), Instant::now());
        queue.push(key("a"));
        queue.record_outcome(false, first);
        queue.record_outcome(false, first + std::time::Duration::from_secs(1));
        assert_eq!(queue.stalled_since(), Some(first));
        queue.record_outcome(true, first);
        assert_eq!(queue.stalled_since(), None);
    }

    #[test]
    fn a_second_command_needs_enough_keys() {
        let mut queue = Queue::default();
        let mut names = (0..).map(|number| key(&format!("{number}")));
        queue.push(names.next().unwrap());
        assert_eq!(queue.take(9).len(), 1);
        names.by_ref().take(EXTRA_COMMAND_KEYS_MIN - 1).for_each(|name| queue.push(name));
        assert!(!queue.may_send());
        queue.push(names.next().unwrap());
        assert_eq!(queue.take(9).len(), 9);
        queue.finish_command();
        assert!(!queue.may_send(), "the other one is still on its way");
        queue.finish_command();
        assert!(queue.may_send());
    }

    #[test]
    fn keys_that_did_not_fit_are_sent_at_once() {
        let mut queue = Queue::default();
        queue.push(key("a"));
        queue.push(key("b"));
        queue.take(9);
        queue.requeue_front(vec![key("b")], Lane::Fresh);
        assert_eq!(queue.take(9), [key("b")]);
        queue.push(key("c"));
        assert!(!queue.may_send(), "that one was not full");
    }

    #[test]
    fn keys_that_did_not_fit_stay_ahead_of_keys_that_were_sent() {
        let (mut queue, mut served) = (Queue::default(), Vec::new());
        let names = ["a", "b", "c", "d", "e"].map(key);
        names.iter().for_each(|name| queue.push(name.clone()));
        for _ in &names {
            let mut taken = queue.take(4);
            queue.requeue_front(taken.split_off(1), Lane::Fresh);
            queue.finish_command();
            queue.release(taken[0].clone(), true);
            served.extend(taken);
        }
        assert_eq!(served, names);
    }

    #[test]
    fn extra_workers_start_while_all_are_busy_and_the_cell_accepts_commands() {
        let mut queue = Queue::default();
        (0..600).for_each(|name| queue.push(key(&name.to_string())));
        let mut added_after_one_more = || queue.take(1).len() == 1 && queue.try_add_worker();
        let added: Vec<_> = (1..=20).filter(|_| added_after_one_more()).collect();
        assert_eq!(added, (3..12).collect::<Vec<_>>());

        queue.remove_worker();
        queue.record_outcome(false, Instant::now());
        assert!(!queue.try_add_worker());
        queue.record_outcome(true, Instant::now());
        assert!(queue.try_add_worker());

        // The extra workers still count after the queue is cleared.
        queue.clear();
        (0..600).for_each(|name| queue.push(key(&name.to_string())));
        assert!(!queue.try_add_worker());

        queue.remove_worker();
        assert_eq!(queue.take_if_behind().len(), RECORDS_MAX);
        assert!(
            queue.may_send() && !queue.try_add_worker() && queue.take_if_behind().is_empty(),
            "the rest is the carriers'"
        );
    }
}
