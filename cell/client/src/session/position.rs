//! This device's position in the mailbox: what was received, what was taken, and what may be acked.

use cell_protocol::{Event, Resume, WhyFresh};
use cell_types::Useq;

use super::feed::MailboxOffset;

/// What to do with an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Arrival {
    Next(MailboxOffset),
    /// The event was already received.
    Duplicate,
    /// An earlier event is missing. No event may be emitted across the gap.
    Gap,
}

#[derive(Debug, Default)]
pub(super) struct Position {
    /// The cursor for the next `hello`. Everything up to it was taken, or is covered by a snapshot.
    cursor: Option<Resume>,
    /// The last entry received, in the cursor's epoch.
    received: Useq,
    generation: u64,
    /// The position that the application has actually taken. A restarted client resumes from it.
    taken: Option<Resume>,
    /// `taken` is not in the store yet.
    is_unsaved: bool,
    /// The epoch of a cursor that the server has rejected.
    dropped: Option<String>,
}

impl Position {
    pub(super) fn new(saved: Option<Resume>) -> Self {
        let received = saved.as_ref().map_or(Useq::ZERO, |cursor| cursor.useq);
        Self { cursor: saved.clone(), received, taken: saved, ..Self::default() }
    }

    pub(super) fn resume(&self) -> Option<&Resume> {
        self.cursor.as_ref()
    }

    pub(super) fn is_unsaved(&self) -> bool {
        self.is_unsaved
    }

    /// The cursor to persist, if it has changed since the last call.
    pub(super) fn unsaved(&mut self) -> Option<Resume> {
        std::mem::take(&mut self.is_unsaved).then(|| self.taken.clone())?
    }

    pub(super) fn received(&self) -> Useq {
        self.received
    }

    /// Drops a cursor that is below the mailbox's floor, or belongs to a history that was rewritten.
    pub(super) fn drop_cursor(&mut self) {
        self.dropped = self.cursor.take().map(|cursor| cursor.ep).or(self.dropped.take());
    }

    /// Starts over from a snapshot. Its `at` counts as acked.
    pub(super) fn start_from(&mut self, ep: String, at: Useq, why: WhyFresh) -> (MailboxOffset, WhyFresh) {
        self.generation += 1;
        // Without a cursor the server always reports a new device, so the client derives the real reason.
        let why = match self.dropped.take().filter(|_| why == WhyFresh::New) {
            Some(dropped) if dropped == ep => WhyFresh::Trimmed,
            Some(_) => WhyFresh::Epoch,
            None => why,
        };
        self.cursor = Some(Resume { ep, useq: at });
        self.received = at;
        (MailboxOffset { generation: self.generation, useq: at }, why)
    }

    pub(super) fn arrive(&mut self, event: &Event) -> Arrival {
        if event.useq <= self.received {
            return Arrival::Duplicate;
        }
        // An event with `n` covers that many numbers, ending with its own. It may overlap those already received.
        let missing = event.useq.get() - self.received.get();
        if missing > event.covers {
            return Arrival::Gap;
        }
        self.received = event.useq;
        Arrival::Next(MailboxOffset { generation: self.generation, useq: event.useq })
    }

    /// Records that the application has taken everything up to `offset`.
    pub(super) fn take(&mut self, offset: MailboxOffset) {
        self.skip(offset);
        if offset.generation == self.generation && self.taken != self.cursor {
            (self.taken, self.is_unsaved) = (self.cursor.clone(), true);
        }
    }

    /// Acks everything up to `offset` without persisting it, so a restarted client requests it again.
    pub(super) fn skip(&mut self, offset: MailboxOffset) {
        // After close code 4301 there is no cursor until the snapshot arrives.
        if let Some(cursor) = self.cursor.as_mut().filter(|_| offset.generation == self.generation) {
            cursor.useq = cursor.useq.max(offset.useq);
        }
    }
}

#[cfg(test)]
mod tests {
    use cell_protocol::EventKind;

    use super::*;

    fn event(useq: u64, covers: u64) -> Event {
        Event { useq: Useq::new(useq), covers, kind: EventKind::Unknown }
    }

    fn at(useq: u64) -> Position {
        Position::new(Some(Resume { ep: "k1".into(), useq: Useq::new(useq) }))
    }

    #[test]
    fn entries_are_dense() {
        let mut position = at(10);
        assert!(matches!(position.arrive(&event(11, 1)), Arrival::Next(_)));
        assert_eq!(position.arrive(&event(13, 1)), Arrival::Gap);
        assert_eq!(position.arrive(&event(11, 1)), Arrival::Duplicate);
        assert!(matches!(position.arrive(&event(12, 1)), Arrival::Next(_)));
    }

    #[test]
    fn an_event_with_n_stands_for_the_numbers_ending_in_its_own() {
        let mut position = at(10);
        assert_eq!(position.arrive(&event(14, 3)), Arrival::Gap);
        assert!(matches!(position.arrive(&event(14, 4)), Arrival::Next(_)));
        assert_eq!(position.arrive(&event(14, 4)), Arrival::Duplicate);
        // Covers 13 to 15, of which 15 is new.
        assert!(matches!(position.arrive(&event(15, 3)), Arrival::Next(_)));
        assert!(matches!(position.arrive(&event(16, u64::MAX)), Arrival::Next(_)));
    }

    #[test]
    fn the_cursor_follows_taken_events_and_not_received_ones() {
        let mut position = at(10);
        let Arrival::Next(offset) = position.arrive(&event(11, 1)) else { panic!("it is the next one") };
        assert_eq!(position.resume().unwrap().useq, Useq::new(10));
        position.take(offset);
        assert_eq!(position.resume().unwrap().useq, Useq::new(11));
        assert_eq!(position.unsaved().as_ref(), position.resume());
    }

    #[test]
    fn taking_an_event_from_before_a_snapshot_does_not_move_the_cursor() {
        let mut position = at(10);
        let Arrival::Next(old) = position.arrive(&event(11, 1)) else { panic!("it is the next one") };
        let (reset, why) = position.start_from("k2".into(), Useq::new(3), WhyFresh::Epoch);
        assert_eq!(why, WhyFresh::Epoch);
        position.take(old);
        assert_eq!(position.resume(), Some(&Resume { ep: "k2".into(), useq: Useq::new(3) }));
        assert_eq!(position.unsaved(), None, "the application has not taken the snapshot yet");
        position.take(reset);
        assert_eq!(position.unsaved().as_ref(), position.resume());
    }
}
