//! Buffers the updates that a device sends in separate requests while its stream moves between two homes, until the
//! stream arrives here. It performs no I/O.
//!
//! The device would not repeat them: an ack that opens a full window, or its watch list.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_gateway::home::{FromHome, SessionId};
use cell_types::{DeviceId, Useq, UserId, UserKey};
use tokio::time::Instant;

use super::subscription::Subscription;

/// Gateways find a new home within a second or two.
const KEPT_FOR: Duration = Duration::from_secs(10);

/// The most devices and watched users that are buffered, at some hundred bytes each. Clients can name any number of
/// both.
const NAMES_MAX: usize = 200_000;

/// The buffered updates by device, each with its expiry.
#[derive(Default)]
pub(super) struct Missed {
    words: BTreeMap<(UserKey, DeviceId), (Word, Instant)>,
    names: usize,
}

/// An update to pass on to a device's connection.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Word {
    pub(super) acked: Option<Useq>,
    pub(super) watched: Option<Vec<UserId>>,
}

impl Missed {
    /// Returns false if the buffer is full. The device's earlier update is then kept.
    #[must_use]
    pub(super) fn keep(&mut self, user: UserKey, device: &DeviceId, word: Word, now: Instant) -> bool {
        if self.names + word.names() > NAMES_MAX {
            return false;
        }
        let word = word.after(self.take(user, device));
        self.names += word.names();
        self.words.insert((user, device.clone()), (word, now + KEPT_FOR));
        true
    }

    pub(super) fn take(&mut self, user: UserKey, device: &DeviceId) -> Word {
        let Some((word, _)) = self.words.remove(&(user, device.clone())) else { return Word::default() };
        self.names -= word.names();
        word
    }

    pub(super) fn forget_old(&mut self, now: Instant) {
        let old = self.words.extract_if(.., |_, (_, until)| *until <= now);
        self.names -= old.map(|(_, (word, _))| word.names()).sum::<usize>();
    }
}

impl Word {
    /// Merges this update with an earlier one.
    pub(super) fn after(self, before: Self) -> Self {
        Self { acked: self.acked.max(before.acked), watched: self.watched.or(before.watched) }
    }

    fn names(&self) -> usize {
        1 + self.watched.as_ref().map_or(0, Vec::len)
    }

    pub(super) fn tell(self, session: SessionId, connection: &mut Subscription) {
        if let Some(upto) = self.acked {
            connection.acknowledges(upto);
            connection.outlet.push(FromHome::Acknowledged { session, upto });
        }
        if let Some(users) = self.watched {
            connection.outlet.push(FromHome::Watch { session, users });
        }
    }
}

#[cfg(test)]
mod tests {
    use cell_protocol::limits::WINDOW_BYTES_MAX;

    use super::*;
    use crate::home::subscription::tests::subscription;

    #[test]
    fn only_so_much_is_kept_at_a_time() {
        let (mut missed, stream, now) = (Missed::default(), subscription("phone", 1), Instant::now());
        let word = || Word { acked: None, watched: Some(vec![stream.user.clone(); NAMES_MAX / 2 - 1]) };
        let are_kept = ["a", "b", "c"].map(|device| missed.keep(stream.key, &device.parse().unwrap(), word(), now));
        assert_eq!((are_kept, missed.words.len()), ([true, true, false], 2));
        missed.forget_old(now + KEPT_FOR);
        assert_eq!(missed.names, 0);
    }

    #[test]
    fn an_ack_that_came_before_its_stream_opens_the_window_unless_that_was_long_ago() {
        for (later, is_open) in [(KEPT_FOR / 2, true), (KEPT_FOR, false)] {
            let (mut missed, mut stream, now) = (Missed::default(), subscription("phone", 1), Instant::now());
            for (acked, watched) in [(Some(Useq::new(2)), None), (None, Some(Vec::new()))] {
                assert!(missed.keep(stream.key, &stream.device, Word { acked, watched }, now));
            }
            missed.forget_old(now + later);
            stream.open_at(Useq::new(2), Useq::new(1), Useq::new(5), vec![WINDOW_BYTES_MAX as u32]);
            missed.take(stream.key, &stream.device).tell(SessionId(1), &mut stream);
            assert_eq!(stream.wants_more(), is_open);
        }
    }
}
