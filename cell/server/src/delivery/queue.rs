//! The backlog keys for one cell, without duplicates and in arrival order. It performs no I/O.

use std::collections::{HashSet, VecDeque};

use cell_core::DueKey;
use tokio::time::Instant;

/// Regular workers per target cell: while one waits for a response, the next one builds its command.
pub(super) const CARRIERS: usize = 3;

/// Extra workers while commands are full. All twelve workers carry twelve entries' worth and wait behind about five
/// entries of sends.
///
/// They work together with the priority of delivery commands in a crowded proposal queue. In an overload test the
/// backlog reached 86,000 with neither, 51,000 to 60,000 with one of the two, and 9,000 with both. Thirty extra workers
/// without priority held it at 21,000, but deliveries took 13 s.
const HELPERS_MAX: usize = 9;

/// The most keys in one command. Each costs some microseconds in `apply`.
pub(super) const PARCELS_MAX: usize = 512;

/// The number of keys that justifies a further command while one is in flight. Each command costs both cells a log
/// entry.
const WORTH_A_COMMAND: usize = 64;

/// The capacity, in keys, that an empty queue keeps.
const ROOM_KEPT: usize = 8_192;

/// Keys that a cell has refused are retried in a separate lane at a separate rate, so that they delay no others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lane {
    Fresh,
    Refused,
}

/// The keys that are waiting or in flight.
#[derive(Default)]
pub(super) struct Queue {
    waiting: VecDeque<DueKey>,
    is_waiting: HashSet<DueKey>,
    /// Sent and awaiting a response. A key is in one command at a time, because its next part begins where this one
    /// ends.
    on_its_way: HashSet<DueKey>,
    /// The in-flight keys that wait for another attempt.
    refused: VecDeque<DueKey>,
    /// Keys that were pushed again while in flight.
    again: HashSet<DueKey>,
    /// Commands of [`Lane::Fresh`] in flight.
    commands: usize,
    /// Some keys did not fit into the last command.
    has_left_out: bool,
    /// Workers that run in addition to the regular ones.
    helpers: usize,
    /// Since when the cell has accepted nothing that it was sent.
    stalled_since: Option<Instant>,
}

impl Queue {
    pub(super) fn push(&mut self, key: DueKey) {
        if self.on_its_way.contains(&key) {
            self.again.insert(key);
        } else if self.is_waiting.insert(key.clone()) {
            self.waiting.push_back(key);
        }
    }

    /// Whether another command may be sent. Keys that arrive while a command is in flight usually wait and share the
    /// next one, unless that command was full.
    pub(super) fn may_go(&self) -> bool {
        (self.commands == 0 && !self.waiting.is_empty()) || self.is_behind() || self.waiting.len() >= WORTH_A_COMMAND
    }

    /// Takes the keys for the next command, if one may be sent. The command is in flight until
    /// [`Self::finish_command`], and each key until [`Self::release`].
    pub(super) fn take(&mut self, count_max: usize) -> Vec<DueKey> {
        if !self.may_go() {
            return Vec::new();
        }
        (self.commands, self.has_left_out) = (self.commands + 1, false);
        let keys = self.take_out(count_max);
        self.on_its_way.extend(keys.iter().cloned());
        keys
    }

    /// Whether more keys are waiting than fit into one command.
    fn is_behind(&self) -> bool {
        (self.has_left_out && !self.waiting.is_empty()) || self.waiting.len() >= PARCELS_MAX
    }

    /// Like [`Self::take`], for an extra worker.
    pub(super) fn take_if_behind(&mut self) -> Vec<DueKey> {
        if self.is_behind() { self.take(PARCELS_MAX) } else { Vec::new() }
    }

    /// Whether to start an extra worker, which counts until [`Self::remove_worker`]. One is needed if all workers have
    /// a command in flight and the cell is accepting them.
    pub(super) fn hire(&mut self) -> bool {
        let is_needed = self.commands >= CARRIERS + self.helpers && self.is_behind() && self.stalled_since.is_none();
        let is_hired = is_needed && self.helpers < HELPERS_MAX;
        self.helpers += usize::from(is_hired);
        is_hired
    }

    pub(super) fn dismiss(&mut self) {
        self.helpers -= 1;
    }

    /// Removes the keys that have waited longest.
    pub(super) fn take_out(&mut self, count_max: usize) -> Vec<DueKey> {
        let keys: Vec<_> = self.waiting.drain(..count_max.min(self.waiting.len())).collect();
        for key in &keys {
            self.is_waiting.remove(key);
        }
        keys
    }

    /// Records that the cell responded but cannot accept this key yet. A key that is refused for the first time is
    /// likely to be accepted soon.
    pub(super) fn refuse(&mut self, key: DueKey, came_by: Lane) {
        match came_by {
            // The queue was cleared in the meantime.
            _ if !self.on_its_way.contains(&key) => {}
            Lane::Fresh => self.refused.push_front(key),
            Lane::Refused => self.refused.push_back(key),
        }
    }

    /// Returns keys that did not fit into their command to the front of their lane. At its back, a few keys with a
    /// large backlog could overtake them for as long as that backlog lasts.
    pub(super) fn leave_out(&mut self, keys: Vec<DueKey>, lane: Lane) {
        for key in keys.into_iter().rev() {
            match lane {
                Lane::Fresh => {
                    self.has_left_out = true;
                    self.on_its_way.remove(&key);
                    self.again.remove(&key);
                    if self.is_waiting.insert(key.clone()) {
                        self.waiting.push_front(key);
                    }
                }
                Lane::Refused if self.on_its_way.contains(&key) => self.refused.push_front(key),
                Lane::Refused => {}
            }
        }
    }

    /// Takes keys for another attempt, each until [`Self::release`] or [`Self::refuse`].
    pub(super) fn take_refused(&mut self, count_max: usize) -> Vec<DueKey> {
        self.refused.drain(..count_max.min(self.refused.len())).collect()
    }

    /// Records that a command has completed.
    pub(super) fn ends(&mut self) {
        self.commands = self.commands.saturating_sub(1);
        // Frees memory after an outage, in which the queue may have grown to a million keys.
        if self.len() == 0 && self.waiting.capacity() + self.on_its_way.capacity() > ROOM_KEPT {
            self.clear();
        }
    }

    /// Releases a key that got its response, or will get none. It is queued again if it has more to deliver.
    pub(super) fn back(&mut self, key: DueKey, has_more: bool) {
        self.on_its_way.remove(&key);
        if self.again.remove(&key) || has_more {
            self.push(key);
        }
    }

    /// Records whether the cell accepted anything of a command.
    pub(super) fn note_taken(&mut self, is_taken: bool, now: Instant) {
        self.stalled_since = if is_taken { None } else { self.stalled_since.or(Some(now)) };
    }

    pub(super) fn stalled_since(&self) -> Option<Instant> {
        self.stalled_since.filter(|_| self.len() > 0)
    }

    pub(super) fn waiting_len(&self) -> usize {
        self.waiting.len()
    }

    /// Keys that are being sent, or were refused and wait for another attempt.
    pub(super) fn under_way(&self) -> Vec<DueKey> {
        self.on_its_way.iter().cloned().collect()
    }

    pub(super) fn len(&self) -> usize {
        self.waiting.len() + self.on_its_way.len()
    }

    /// Drops all keys. Commands in flight still complete.
    pub(super) fn clear(&mut self) {
        *self = Self { commands: self.commands, helpers: self.helpers, ..Self::default() };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(name: &str) -> DueKey {
        postcard::from_bytes(&postcard::to_stdvec(name.as_bytes()).unwrap()).unwrap()
    }

    #[test]
    fn what_comes_up_again_while_it_is_on_its_way_goes_once_more() {
        let mut queue = Queue::default();
        queue.push(key("a"));
        queue.push(key("a"));
        assert_eq!(queue.take(9), [key("a")]);
        queue.push(key("a"));
        queue.ends();
        assert_eq!(queue.take(9), [], "one part at a time");
        queue.back(key("a"), false);
        assert_eq!(queue.take(9), [key("a")]);
        queue.back(key("a"), false);
        assert_eq!(queue.len(), 0);
    }

    #[test]
    fn nothing_waits_behind_refused_names_which_still_count() {
        let mut queue = Queue::default();
        for name in ["a", "b"] {
            queue.push(key(name));
            assert_eq!(queue.take(9), [key(name)]);
            queue.refuse(key(name), Lane::Fresh);
            queue.ends();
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
    fn a_cell_is_stalled_from_the_first_command_in_vain_until_it_takes_something() {
        let (mut queue, first) = (Queue::default(), Instant::now());
        queue.push(key("a"));
        queue.note_taken(false, first);
        queue.note_taken(false, first + std::time::Duration::from_secs(1));
        assert_eq!(queue.stalled_since(), Some(first));
        queue.note_taken(true, first);
        assert_eq!(queue.stalled_since(), None);
    }

    #[test]
    fn a_second_command_goes_only_with_much() {
        let mut queue = Queue::default();
        let mut names = (0..).map(|number| key(&format!("{number}")));
        queue.push(names.next().unwrap());
        assert_eq!(queue.take(9).len(), 1);
        names.by_ref().take(WORTH_A_COMMAND - 1).for_each(|name| queue.push(name));
        assert!(!queue.may_go());
        queue.push(names.next().unwrap());
        assert_eq!(queue.take(9).len(), 9);
        queue.ends();
        assert!(!queue.may_go(), "the other one is still on its way");
        queue.ends();
        assert!(queue.may_go());
    }

    #[test]
    fn what_did_not_fit_goes_at_once() {
        let mut queue = Queue::default();
        queue.push(key("a"));
        queue.push(key("b"));
        queue.take(9);
        queue.leave_out(vec![key("b")], Lane::Fresh);
        assert_eq!(queue.take(9), [key("b")]);
        queue.push(key("c"));
        assert!(!queue.may_go(), "that one was not full");
    }

    #[test]
    fn what_did_not_fit_keeps_its_place_before_names_that_have_had_their_turn() {
        let (mut queue, mut served) = (Queue::default(), Vec::new());
        let names = ["a", "b", "c", "d", "e"].map(key);
        names.iter().for_each(|name| queue.push(name.clone()));
        for _ in &names {
            let mut taken = queue.take(4);
            queue.leave_out(taken.split_off(1), Lane::Fresh);
            queue.ends();
            queue.back(taken[0].clone(), true);
            served.extend(taken);
        }
        assert_eq!(served, names);
    }

    #[test]
    fn a_few_helpers_are_hired_while_all_others_are_away_and_the_cell_takes_what_they_bring() {
        let mut queue = Queue::default();
        (0..600).for_each(|name| queue.push(key(&name.to_string())));
        let mut hired_after_one_more = || queue.take(1).len() == 1 && queue.hire();
        let hired: Vec<_> = (1..=20).filter(|_| hired_after_one_more()).collect();
        assert_eq!(hired, (3..12).collect::<Vec<_>>());

        queue.dismiss();
        queue.note_taken(false, Instant::now());
        assert!(!queue.hire());
        queue.note_taken(true, Instant::now());
        assert!(queue.hire());

        // The extra workers still count after the queue is cleared.
        queue.clear();
        (0..600).for_each(|name| queue.push(key(&name.to_string())));
        assert!(!queue.hire());

        queue.dismiss();
        assert_eq!(queue.take_if_behind().len(), PARCELS_MAX);
        assert!(queue.may_go() && !queue.hire() && queue.take_if_behind().is_empty(), "the rest is the carriers'");
    }
}
