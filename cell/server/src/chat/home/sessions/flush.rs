//! Writes the sessions' acks to the log, and marks connected devices as seen.

use std::sync::Arc;
use std::time::Duration;

use cell_core::record::{Acknowledge, DeviceAck};
use cell_core::{Command, Reply, State};
use cell_types::{DeviceId, PlacementKey, Useq, UserId};
use tokio::time::{Instant, sleep_until};

use super::{Inner, Sessions};
use crate::chat::home::leaving::is_within;

/// The most devices whose partly applied acks continue in one further entry. Each takes about a millisecond in `apply`.
const LONG_ACKS_MAX: usize = 8;

/// A connected device is marked as seen once an hour, and devices are forgotten after days. Each period covers one part
/// of the users, because the updates queue among the acks, and all of them at once would delay those for seconds.
const SEEN_PERIOD: Duration = Duration::from_secs(60);
pub(in crate::chat::home) const SEEN_PARTS: u64 = 60;

/// Every part has been covered after this time.
const SEEN_WITHIN: Duration = Duration::from_secs(SEEN_PERIOD.as_secs() * SEEN_PARTS);

impl Sessions {
    pub(in crate::chat::home) fn requeue_acks(&self, acks: Vec<DeviceAck>) {
        if self.leader.is_leader() {
            self.lock().acks.requeue(acks);
        }
    }

    pub(super) async fn flush_acks(self: Arc<Self>) {
        let (mut next_at, mut seen_at, mut part) = (Instant::now(), Instant::now(), 0);
        loop {
            sleep_until(next_at).await;
            if seen_at.elapsed() >= SEEN_PERIOD {
                (seen_at, part) = (Instant::now(), (part + 1) % SEEN_PARTS);
                self.mark_connected_seen(part);
            }
            let devices;
            (devices, next_at) = self.lock().acks.take(Instant::now());
            if devices.is_empty() {
                continue;
            }
            self.requeue_acks(self.write_acks_until(devices, next_at).await);
        }
    }

    /// One entry applies only a part of an ack that covers many events. The rest is written until the next acks are
    /// due. Returns the acks to requeue.
    async fn write_acks_until(&self, mut devices: Vec<DeviceAck>, until: Instant) -> Vec<DeviceAck> {
        let is_served =
            |ack: &mut DeviceAck| self.leader.replica.read(|state| state.owns(ack.user.placement())) == Some(true);
        let mut remaining = Vec::new();
        loop {
            let (began, command) = (Instant::now(), Command::Acknowledge(Acknowledge { devices: devices.clone() }));
            match self.leader.replica.propose(command).await {
                Ok(Reply::Acknowledged { again }) => {
                    remaining.extend(again.iter().map(|index| devices[*index].clone()))
                }
                Ok(_) => {}
                Err(error) => {
                    tracing::debug!(%error, "failed to write acks; will retry");
                    return [remaining, devices].concat();
                }
            }
            remaining.extend(self.dispatcher.forward_acks(devices));
            // Leaves at least half of the time to users' messages.
            let next_at = Instant::now() + began.elapsed();
            devices = remaining.extract_if(.., is_served).take(LONG_ACKS_MAX).collect();
            if devices.is_empty() || next_at >= until {
                return [remaining, devices].concat();
            }
            sleep_until(next_at).await;
        }
    }

    /// Whether the ack is already written and its device was recently marked as seen. Queuing it again would only delay
    /// others.
    pub(in crate::chat::home) fn has_ack(&self, user: &UserId, device: &DeviceId, acked: Useq) -> bool {
        self.leader.replica.query(|state| state.has_ack(user, device, acked, SEEN_WITHIN)) == Some(true)
    }

    /// Skips devices in a frozen range, whose acks would pass through the log repeatedly and delay all other acks.
    pub(in crate::chat::home) fn mark_connected_seen(&self, part: u64) {
        let served = |state: &State| -> Vec<_> {
            state.ranges().iter().copied().filter(|(range, _)| state.owns(range.start())).collect()
        };
        let served = self.leader.replica.read(served).unwrap_or_default();
        let is_due = |key: PlacementKey| key.get() % SEEN_PARTS == part && is_within(&served, key);
        let mut inner = self.lock();
        let Inner { table, acks, .. } = &mut *inner;
        for subscription in table.iter().filter(|subscription| is_due(subscription.key.placement)) {
            acks.record(&subscription.user, &subscription.device, subscription.acked());
        }
    }
}
