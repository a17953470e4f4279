//! Acks wait in the leader's memory and are written periodically, in one entry for all sessions.
//!
//! Each ack produces a receipt, which is written to a socket and acked in turn. Thousands at once would delay all
//! sends, so a large number is spread over the round.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};
use std::time::Duration;

use cell_core::record::DeviceAck;
use cell_types::{DeviceId, Useq, UserId};
use tokio::time::Instant;

/// One round writes as many acks as were waiting at its start. `dlvd` must arrive within 2 s.
const ROUND: Duration = Duration::from_millis(250);

/// Maximum log entries per round. With one entry per round, 4,000 chatting pairs stalled all sends for 50 to 80 ms four
/// times a second. Spreading the acks, measured together with ADR 0027, cut the send p99 of one replica from about 35
/// ms to 8 ms for a fifth more CPU. On saturated cores it made no measurable difference.
const STEPS_MAX: usize = 10;

/// The most devices in one entry: about 100 KiB.
const DEVICES_PER_ENTRY_MAX: usize = 2_000;

/// That is 80,000 acks per second. A slower log takes fewer, because the next entry waits for the last.
const DEVICES_PER_ROUND_MAX: usize = STEPS_MAX * DEVICES_PER_ENTRY_MAX;

/// The number of devices that justifies a separate entry.
const DEVICES_PER_ENTRY_MIN: usize = 200;

/// There are fewer connections, but a client that acks without a connection can name any device.
const DEVICES_MAX: usize = 240_000;

/// Cumulative acks that have not been proposed yet.
#[derive(Debug, Default)]
pub(super) struct PendingAcks {
    devices: BTreeMap<(UserId, DeviceId), Useq>,
    /// The last device in the previous entry. The next entry begins after it, so that no device starves.
    last: Option<(UserId, DeviceId)>,
    /// The current round.
    round: Option<Round>,
}

/// As many acks as were waiting when the round began, to be written in equal steps.
#[derive(Debug, Clone, Copy)]
struct Round {
    began: Instant,
    devices: usize,
    taken: usize,
}

impl PendingAcks {
    /// Records that a device has everything up to `acked`, or is still connected.
    pub(super) fn record(&mut self, user: &UserId, device: &DeviceId, acked: Useq) {
        let known = self.devices.entry((user.clone(), device.clone())).or_insert(acked);
        *known = acked.max(*known);
    }

    /// Takes the acks for the next entry, possibly none, and returns when to call again. A late call also gets the
    /// missed steps.
    pub(super) fn take(&mut self, now: Instant) -> (Vec<DeviceAck>, Instant) {
        let next = Round { began: now, devices: self.len().min(DEVICES_PER_ROUND_MAX), taken: 0 };
        let Round { began, devices, taken } = self.round.take().unwrap_or(next);
        let steps = (devices / DEVICES_PER_ENTRY_MIN).clamp(1, STEPS_MAX);
        let end_of = |step: usize| began + ROUND * step as u32 / steps as u32;
        let step = (1..steps).find(|step| now < end_of(*step)).unwrap_or(steps);
        let due = devices * step / steps;
        self.round = (step < steps).then_some(Round { began, devices, taken: due });
        (self.take_next((due - taken).min(DEVICES_PER_ENTRY_MAX)), end_of(step))
    }

    fn take_next(&mut self, count: usize) -> Vec<DeviceAck> {
        if self.devices.len() <= count {
            return acks(std::mem::take(&mut self.devices));
        }
        let after = self.last.take().map_or(Unbounded, Excluded);
        let later = self.devices.range((after, Unbounded)).chain(self.devices.iter());
        let names: Vec<_> = later.take(count).map(|(name, _)| name.clone()).collect();
        self.last = names.last().cloned();
        acks(names.into_iter().filter_map(|name| self.devices.remove_entry(&name)))
    }

    /// Requeues acks whose entry failed or was applied only in part, unless a later ack is waiting.
    pub(super) fn requeue(&mut self, devices: Vec<DeviceAck>) {
        for DeviceAck { user, device, acked } in devices {
            self.record(&user, &device, acked);
        }
    }

    pub(super) fn is_full(&self) -> bool {
        self.len() >= DEVICES_MAX
    }

    pub(super) fn clear(&mut self) {
        self.devices.clear();
    }

    pub(super) fn len(&self) -> usize {
        self.devices.len()
    }
}

fn acks(devices: impl IntoIterator<Item = ((UserId, DeviceId), Useq)>) -> Vec<DeviceAck> {
    devices.into_iter().map(|((user, device), acked)| DeviceAck { user, device, acked }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The entries of `rounds` rounds in which `devices` devices ack continuously, and writing an entry takes
    /// `writing`.
    fn entries(devices: usize, rounds: u32, writing: Duration) -> Vec<Vec<DeviceAck>> {
        let device = "phone".parse().unwrap();
        let users: Vec<UserId> = (0..devices).map(|n| format!("u{n}").parse().unwrap()).collect();
        let (mut acks, mut entries, mut now) = (PendingAcks::default(), Vec::new(), Instant::now());
        let end = now + ROUND * rounds;
        while now < end {
            users.iter().for_each(|user| acks.record(user, &device, Useq::new(1)));
            let (taken, next_at) = acks.take(now);
            entries.push(taken);
            now = next_at.max(now + writing);
        }
        entries
    }

    #[test]
    fn few_acks_share_an_entry_and_many_are_spread_over_the_round() {
        let sizes =
            |devices, ms| entries(devices, 1, Duration::from_millis(ms)).iter().map(Vec::len).collect::<Vec<_>>();
        assert_eq!(sizes(399, 0), [399]);
        assert_eq!(sizes(1_000, 0), [200; 5]);
        assert_eq!(sizes(5_000, 0), [500; 10]);
        assert_eq!(sizes(30_000, 130), [2_000; 2]);
        assert_eq!(sizes(2_000, 80), [200, 600, 600, 600], "a slow log makes a round no longer");
    }

    #[test]
    fn no_device_starves_while_others_ack_continuously() {
        // Every other pass over the devices ends inside an entry.
        let (devices, mut counts) = (DEVICES_PER_ROUND_MAX * 5 / 4, BTreeMap::new());
        for ack in entries(devices, 5, Duration::ZERO).into_iter().flatten() {
            *counts.entry(ack.user).or_insert(0) += 1;
        }
        assert!(counts.len() == devices && counts.values().all(|count| *count == 4));
    }

    #[test]
    fn the_highest_ack_of_a_device_is_written_once() {
        let (user, device) = ("alice".parse().unwrap(), "phone".parse().unwrap());
        let mut acks = PendingAcks::default();
        for acked in [3, 9, 5] {
            acks.record(&user, &device, Useq::new(acked));
        }
        let (taken, _) = acks.take(Instant::now());
        assert_eq!(taken, [DeviceAck { user: user.clone(), device: device.clone(), acked: Useq::new(9) }]);
        assert_eq!(acks.len(), 0);
        acks.record(&user, &device, Useq::new(10));
        acks.requeue(taken);
        assert_eq!(acks.take(Instant::now()).0[0].acked, Useq::new(10));
    }
}
