//! Model users and their messages, spread over the key space as by a hash.

use cell_types::{Epoch, KeyRange, PlacementKey, RangeLoad};

/// A seeded pseudo-random number generator.
pub(crate) struct Rng(u64);

impl Rng {
    pub(crate) fn new(seed: u64) -> Self {
        Self(seed)
    }

    pub(crate) fn next_u64(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// A fraction from 0 to 1.
    pub(crate) fn fraction(&mut self) -> f64 {
        self.next_u64() as f64 / u64::MAX as f64
    }

    pub(crate) fn below(&mut self, end: usize) -> usize {
        (self.fraction() * end as f64) as usize % end.max(1)
    }
}

/// The load that users cause, by key.
pub(crate) struct Users {
    keys: Vec<u64>,
    /// The cumulative message rate of all users up to this one.
    sums: Vec<f64>,
    /// Bytes that are concentrated at single keys, in addition to those that follow from the message rates.
    hot_spots: Vec<(PlacementKey, u64)>,
}

impl Users {
    pub(crate) fn none() -> Self {
        Self { keys: Vec::new(), sums: Vec::new(), hot_spots: Vec::new() }
    }

    /// `part(n)` is the n-th user's message rate, relative to the others.
    pub(crate) fn of(seed: u64, count: usize, messages_per_s: f64, part: impl Fn(usize) -> f64) -> Self {
        let mut rng = Rng::new(seed);
        let mut users: Vec<(u64, f64)> = (0..count).map(|number| (rng.next_u64(), part(number))).collect();
        users.sort_by_key(|(key, _)| *key);
        let all: f64 = users.iter().map(|(_, part)| part).sum();
        let sum = |sum: &mut f64, (_, part): &(u64, f64)| {
            *sum += part / all * messages_per_s;
            Some(*sum)
        };
        let (keys, sums) = (users.iter().map(|(key, _)| *key).collect(), users.iter().scan(0.0, sum).collect());
        Self { keys, sums, hot_spots: Vec::new() }
    }

    /// Adds bytes at one key, such as a large group or one user's whole history.
    pub(crate) fn with_bytes_at(mut self, key: PlacementKey, bytes: u64) -> Self {
        self.hot_spots.push((key, bytes));
        self
    }

    pub(crate) fn messages_per_s(&self, range: KeyRange) -> f64 {
        let (first, end) = self.inside(range);
        self.up_to(end) - self.up_to(first)
    }

    /// The load as a leader measures it, off by `factor`. `owned` lists all ranges of its cell.
    pub(crate) fn load(&self, range: KeyRange, epoch: Epoch, owned: &[KeyRange], factor: f64) -> RangeLoad {
        let (first, end) = self.inside(range);
        let messages = self.messages_per_s(range);
        let half = self.up_to(first) + messages / 2.0;
        let middle = first + self.sums[first..end].partition_point(|sum| *sum < half);
        RangeLoad {
            range,
            epoch,
            millimessages_per_s: (messages * factor * 1_000.0) as u64,
            peak_millimessages_per_s: 0,
            bytes: self.counted(range, owned) as u64,
            sessions: ((end - first) as f64 * factor) as u32,
            middle: (middle < end).then(|| PlacementKey::new(self.keys[middle])),
        }
    }

    /// A cell counts its bytes by slice. Ranges within one slice share its bytes in proportion to their keys.
    fn counted(&self, range: KeyRange, owned: &[KeyRange]) -> f64 {
        let error = |slice: KeyRange| {
            let parts = || owned.iter().filter_map(|owned| owned.intersection(slice));
            let part = range.intersection(slice).unwrap();
            let share = part.len() as f64 / parts().map(KeyRange::len).sum::<u128>() as f64;
            share * parts().map(|part| self.bytes(part)).sum::<f64>() - self.bytes(part)
        };
        let [first, last] = [range.start(), range.last()].map(|key| KeyRange::of_slice(key.slice()));
        self.bytes(range) + error(first) + if last == first { 0.0 } else { error(last) }
    }

    fn bytes(&self, range: KeyRange) -> f64 {
        let hot_spots = self.hot_spots.iter().filter(|(key, _)| range.contains(*key));
        self.messages_per_s(range) * 1e6 + hot_spots.map(|(_, bytes)| *bytes as f64).sum::<f64>()
    }

    fn inside(&self, range: KeyRange) -> (usize, usize) {
        let before = |end: u128| self.keys.partition_point(|key| u128::from(*key) < end);
        (before(range.start().get().into()), before(range.end()))
    }

    fn up_to(&self, index: usize) -> f64 {
        if index == 0 { 0.0 } else { self.sums[index - 1] }
    }
}

/// Sets a cell's peak loads from the busiest of the past loads, and its bytes from the first.
pub(crate) fn apply_past_loads(loads: &mut [RangeLoad], past_loads: &[Users], owned: &[KeyRange]) {
    let all = |users: &Users| owned.iter().map(|range| users.messages_per_s(*range)).sum::<f64>();
    let Some(busiest) = past_loads.iter().max_by(|a, b| all(a).total_cmp(&all(b))) else { return };
    for load in loads {
        load.peak_millimessages_per_s = (busiest.messages_per_s(load.range) * 1_000.0) as u64;
        load.bytes = past_loads[0].counted(load.range, owned) as u64;
    }
}
