//! Acks wait in the leader's memory and are written by one entry now and then, for all sessions together.
//!
//! Each ack makes a receipt, which is written to a socket and acked in its turn. Thousands at once would hold up everybody's sends, so
//! many are spread over the time in which they are due.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};
use std::time::Duration;

use cell_core::record::DeviceAck;
use cell_types::{DeviceId, Useq, UserId};
use tokio::time::Instant;

/// In this time as many acks are written as wait: `dlvd` is to come within 2 s.
const ROUND: Duration = Duration::from_millis(250);

/// From one entry to the next at least.
const STEP: Duration = Duration::from_millis(25);

/// Devices of one round, and so of one entry: about 100 KiB.
const DEVICES_PER_ROUND_MAX: usize = 2_000;

/// Devices that are worth an entry before the round is over.
const WORTH_AN_ENTRY: usize = 200;

/// Cumulative acks that no entry carries yet.
#[derive(Debug, Default)]
pub(super) struct PendingAcks {
    devices: BTreeMap<(UserId, DeviceId), Useq>,
    /// The last one that an entry carried: the next one begins after it, so that nobody waits for ever.
    last: Option<(UserId, DeviceId)>,
    /// When acks were last taken, if they were many.
    many_at: Option<Instant>,
}

impl PendingAcks {
    /// A device has everything up to here, or was seen.
    pub(super) fn note(&mut self, user: &UserId, device: &DeviceId, acked: Useq) {
        let known = self.devices.entry((user.clone(), device.clone())).or_insert(acked);
        *known = acked.max(*known);
    }

    /// Takes what an entry is to carry now, perhaps nothing; and says how soon to ask again.
    pub(super) fn take(&mut self, now: Instant) -> (Vec<DeviceAck>, Duration) {
        let since = self.many_at.map_or(ROUND, |at| ROUND.min(now - at));
        let share = self.len().min(DEVICES_PER_ROUND_MAX) * since.as_millis() as usize / ROUND.as_millis() as usize;
        let are_many = share >= WORTH_AN_ENTRY;
        if !are_many && since < ROUND {
            return (Vec::new(), STEP);
        }
        self.many_at = are_many.then_some(now);
        (self.take_next(share), if are_many { STEP } else { ROUND })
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

    /// The entry did not come through, or not all of it: these wait again, unless a later ack is there.
    pub(super) fn put_back(&mut self, devices: Vec<DeviceAck>) {
        for DeviceAck { user, device, acked } in devices {
            self.note(&user, &device, acked);
        }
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

    /// The entries of so many rounds, and of their beginning, while so many devices ack all the time.
    fn entries(devices: usize, rounds: u32) -> Vec<Vec<DeviceAck>> {
        let device = "phone".parse().unwrap();
        let users: Vec<UserId> = (0..devices).map(|n| format!("u{n}").parse().unwrap()).collect();
        let (mut acks, mut entries) = (PendingAcks::default(), Vec::new());
        let (began, mut passed) = (Instant::now(), Duration::ZERO);
        while passed <= ROUND * rounds {
            users.iter().for_each(|user| acks.note(user, &device, Useq::new(1)));
            let (taken, pause) = acks.take(began + passed);
            entries.extend(Some(taken).filter(|taken| !taken.is_empty()));
            passed += pause;
        }
        entries
    }

    #[test]
    fn few_acks_share_an_entry_and_many_are_spread_over_the_round() {
        let sizes = |devices| entries(devices, 1).iter().map(Vec::len).collect::<Vec<_>>();
        assert_eq!(sizes(199), [199, 199]);
        assert_eq!(sizes(200), [200, 200]);
        assert_eq!(sizes(1_000), [1_000, 200, 200, 200, 200, 200]);
    }

    #[test]
    fn everybody_has_a_turn_though_others_ack_all_the_time() {
        let mut seen = BTreeMap::new();
        for ack in entries(3 * DEVICES_PER_ROUND_MAX, 5).into_iter().flatten() {
            *seen.entry(ack.user).or_insert(0) += 1;
        }
        assert!(seen.len() == 3 * DEVICES_PER_ROUND_MAX && seen.values().all(|count| *count == 2));
    }

    #[test]
    fn the_highest_ack_of_a_device_is_written_once() {
        let (user, device) = ("alice".parse().unwrap(), "phone".parse().unwrap());
        let mut acks = PendingAcks::default();
        for acked in [3, 9, 5] {
            acks.note(&user, &device, Useq::new(acked));
        }
        let (taken, _) = acks.take(Instant::now());
        assert_eq!(taken, [DeviceAck { user: user.clone(), device: device.clone(), acked: Useq::new(9) }]);
        assert_eq!(acks.len(), 0);
        acks.note(&user, &device, Useq::new(10));
        acks.put_back(taken);
        assert_eq!(acks.take(Instant::now()).0[0].acked, Useq::new(10));
    }
}
