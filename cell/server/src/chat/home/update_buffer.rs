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
const ITEMS_MAX: usize = 200_000;

/// The buffered updates by device, each with its expiry.
#[derive(Default)]
pub(super) struct UpdateBuffer {
    updates: BTreeMap<(UserKey, DeviceId), (DeviceUpdate, Instant)>,
    items: usize,
}

/// An update to pass on to a device's connection.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct DeviceUpdate {
    pub(super) acked: Option<Useq>,
    pub(super) watched: Option<Vec<UserId>>,
}

impl UpdateBuffer {
    /// Returns false if the buffer is full. The device's earlier update is then kept.
    #[must_use]
    pub(super) fn insert(&mut self, user: UserKey, device: &DeviceId, update: DeviceUpdate, now: Instant) -> bool {
        if self.items + update.items() > ITEMS_MAX {
            return false;
        }
        let update = update.merge(self.take(user, device));
        self.items += update.items();
        self.updates.insert((user, device.clone()), (update, now + KEPT_FOR));
        true
    }

    pub(super) fn take(&mut self, user: UserKey, device: &DeviceId) -> DeviceUpdate {
        let Some((update, _)) = self.updates.remove(&(user, device.clone())) else { return DeviceUpdate::default() };
        self.items -= update.items();
        update
    }

    pub(super) fn remove_expired(&mut self, now: Instant) {
        let old = self.updates.extract_if(.., |_, (_, until)| *until <= now);
        self.items -= old.map(|(_, (update, _))| update.items()).sum::<usize>();
    }
}

impl DeviceUpdate {
    /// Merges this update with an earlier one.
    pub(super) fn merge(self, before: Self) -> Self {
        Self { acked: self.acked.max(before.acked), watched: self.watched.or(before.watched) }
    }

    fn items(&self) -> usize {
        1 + self.watched.as_ref().map_or(0, Vec::len)
    }

    pub(super) fn apply(self, session: SessionId, connection: &mut Subscription) {
        if let Some(upto) = self.acked {
            connection.record_ack(upto);
            connection.sink.push(FromHome::Acknowledged { session, upto });
        }
        if let Some(users) = self.watched {
            connection.sink.push(FromHome::Watch { session, users });
        }
    }
}

#[cfg(test)]
mod tests {
    use cell_protocol::limits::WINDOW_BYTES_MAX;

    use super::*;
    use crate::chat::home::subscription::tests::subscription;

    #[test]
    fn the_buffer_is_bounded() {
        let (mut buffer, stream, now) = (UpdateBuffer::default(), subscription("phone", 1), Instant::now());
        let update = || DeviceUpdate { acked: None, watched: Some(vec![stream.user.clone(); ITEMS_MAX / 2 - 1]) };
        let are_kept = ["a", "b", "c"].map(|device| buffer.insert(stream.key, &device.parse().unwrap(), update(), now));
        assert_eq!((are_kept, buffer.updates.len()), ([true, true, false], 2));
        buffer.remove_expired(now + KEPT_FOR);
        assert_eq!(buffer.items, 0);
    }

    #[test]
    fn an_ack_that_came_before_its_stream_opens_the_window_unless_that_was_long_ago() {
        for (later, is_open) in [(KEPT_FOR / 2, true), (KEPT_FOR, false)] {
            let (mut buffer, mut stream, now) = (UpdateBuffer::default(), subscription("phone", 1), Instant::now());
            for (acked, watched) in [(Some(Useq::new(2)), None), (None, Some(Vec::new()))] {
                assert!(buffer.insert(stream.key, &stream.device, DeviceUpdate { acked, watched }, now));
            }
            buffer.remove_expired(now + later);
            stream.open_at(Useq::new(2), Useq::new(1), Useq::new(5), vec![WINDOW_BYTES_MAX as u32]);
            buffer.take(stream.key, &stream.device).apply(SessionId(1), &mut stream);
            assert_eq!(stream.wants_more(), is_open);
        }
    }
}
