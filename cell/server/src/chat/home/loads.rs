//! Measures the load of ranges from a sample of the keys of mailbox entries, weighted towards the latest.
//!
//! Weights decay at the same rate in every cell. So when all load stops at once, ranges still compare as before, and
//! the planner has no reason to move one.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::time::Duration;

use cell_types::OwnedRange;
use cell_types::{KeyRange, PlacementKey, RangeLoad};
use tokio::time::Instant;

use super::peaks::{Peaks, Weights};

/// After this time an entry has a weight of 1/e: short enough to follow users, and long enough to be stable.
const DECAY_TIME: Duration = Duration::from_secs(30);

/// The window for the current load. It is long enough to hold some hundred sampled keys.
const RECENT_WINDOW: Duration = Duration::from_secs(3);

/// Older entries have a weight of a fiftieth, and are dropped.
const AGE_MAX: Duration = Duration::from_secs(120);

/// The most keys in the sample. The estimate for a range with a hundredth of the load is then off by about a tenth.
const SAMPLE_MAX: usize = 16_384;

/// 2^64 divided by the golden ratio. Its multiples are evenly distributed, and have no period that a load could share.
const GOLDEN: u64 = 0x9e37_79b9_7f4a_7c15;

/// A range that was taken over more recently counts as if it had been taken over this long ago.
const SERVED_MIN: Duration = Duration::from_secs(1);

/// The load is unknown for this long after a failover. It first reads low while sessions return, and then high because
/// of the queued work.
const MEASURING: Duration = Duration::from_secs(15);

/// Entries from this first part of [`MEASURING`] are ignored afterwards.
const SETTLING: Duration = Duration::from_secs(8);

/// The number of evenly spread keys that represent the expected load of an incoming range.
const SEED_KEYS: u128 = 64;

/// The bytes by which a range grows with each mailbox entry, for messages of up to some hundred bytes.
pub(super) const ENTRY_BYTES_MIN: usize = 500;

/// With fewer sampled keys, the median is meaningless.
const MIDDLE_MIN: usize = 64;

#[derive(Default)]
pub(super) struct Loads(Mutex<Inner>);

#[derive(Default)]
struct Inner {
    entries: Sample,
    peaks: Peaks,
    /// When this leader took over from another one, and the ranges that the cell had then. It knows the whole history
    /// of all other ranges, which began empty or arrived with their load.
    taken_over: Option<(Instant, Vec<KeyRange>)>,
}

/// Keeps one in every `step` entries.
struct Sample {
    keys: VecDeque<SampledKey>,
    count: u64,
    /// Halved and doubled with the load, so that the sample is neither small nor large.
    step: u32,
}

struct SampledKey {
    at: Instant,
    key: PlacementKey,
    /// The number of entries that it represents.
    weight: f64,
    /// The size of each of those entries.
    bytes: usize,
    /// The entries were not observed here, but represent the earlier load of an incoming range.
    is_inherited: bool,
}

impl Default for Sample {
    fn default() -> Self {
        Self { keys: VecDeque::new(), count: 0, step: 1 }
    }
}

impl Sample {
    fn record(&mut self, key: PlacementKey, bytes: usize) {
        self.count += 1;
        if self.count.wrapping_mul(GOLDEN) > u64::MAX / u64::from(self.step) {
            return;
        }
        let at = Instant::now();
        while self.keys.front().is_some_and(|oldest| at.duration_since(oldest.at) > AGE_MAX) {
            self.keys.pop_front();
        }
        if self.keys.len() >= SAMPLE_MAX {
            let mut is_odd = false;
            self.keys.retain_mut(|sampled| {
                is_odd = !is_odd;
                sampled.weight *= 2.0;
                is_odd
            });
            self.step *= 2;
        } else if self.step > 1 && self.keys.len() < SAMPLE_MAX / 4 {
            self.step /= 2;
        }
        self.keys.push_back(SampledKey { at, key, weight: self.step.into(), bytes, is_inherited: false });
    }

    /// The current weight of each sampled key. Entries that were observed here before `since` are ignored.
    fn weights(&self, since: Option<Instant>) -> Weights {
        let now = Instant::now();
        let decayed = |sampled: &SampledKey| sampled.weight * (-(now - sampled.at).div_duration_f64(DECAY_TIME)).exp();
        let counts = |sampled: &&SampledKey| sampled.is_inherited || since.is_none_or(|since| sampled.at >= since);
        self.keys.iter().filter(counts).map(|sampled| (sampled.key, decayed(sampled))).collect()
    }
}

impl Loads {
    /// Records a mailbox entry of `len` bytes for a user with this key.
    pub(super) fn record(&self, key: PlacementKey, len: usize) {
        self.lock().entries.record(key, len.max(ENTRY_BYTES_MIN));
    }

    /// Starts to measure as the leader, and discards what this replica observed as a follower. `ranges` had load under
    /// another leader.
    pub(super) fn take_over(&self, ranges: Vec<KeyRange>) {
        let taken_over = (!ranges.is_empty()).then(|| (Instant::now(), ranges));
        *self.lock() = Inner { taken_over, ..Inner::default() };
    }

    pub(super) fn is_measuring(&self) -> bool {
        self.lock().is_measuring()
    }

    /// Seeds the load of an incoming range with its load in the source cell, in thousandths of an entry per second.
    pub(super) fn seed(&self, range: KeyRange, load: u64) {
        let mut inner = self.lock();
        // The range may have been here a moment ago, and `load` covers that time too.
        inner.entries.keys.retain(|sampled| !range.contains(sampled.key));
        let at = Instant::now();
        let step = range.len() / SEED_KEYS;
        let weight = load as f64 / 1_000.0 * DECAY_TIME.as_secs_f64() / SEED_KEYS as f64;
        let positions = (0..SEED_KEYS).map(|n| u128::from(range.start().get()) + step * n + step / 2);
        let keys = positions.map(|position| PlacementKey::new(u64::try_from(position).unwrap_or(u64::MAX)));
        inner.entries.keys.extend(keys.clone().map(|key| SampledKey {
            at,
            key,
            weight,
            bytes: ENTRY_BYTES_MIN,
            is_inherited: true,
        }));
        inner.peaks.replace(range, &keys.map(|key| (key, weight)).collect());
        // The source has measured the range for long enough, so its weight needs no correction.
        if let Some((_, ranges)) = &mut inner.taken_over {
            ranges.retain(|taken| !taken.overlaps(range));
        }
    }

    /// Bytes per second, without the long average of [`Self::of`]. It sorts nothing.
    pub(super) fn growth(&self, range: KeyRange) -> u64 {
        let (inner, now) = (self.lock(), Instant::now());
        let sampled = inner.entries.keys.iter().rev().take_while(|sampled| now - sampled.at <= RECENT_WINDOW);
        let inside = sampled.filter(|sampled| !sampled.is_inherited && range.contains(sampled.key));
        (inside.map(|sampled| sampled.weight * sampled.bytes as f64).sum::<f64>() / RECENT_WINDOW.as_secs_f64()) as u64
    }

    /// Thousandths of an entry per second, as in [`Self::of`].
    pub(super) fn rate(&self, range: KeyRange) -> u64 {
        let inner = self.lock();
        inner.rate(range, inner.entries.weights(inner.counts_since()).of(range))
    }

    /// The loads of all ranges that the cell owns. Each call also updates their peaks. `sessions` are the keys of the
    /// connected users. `bytes` is left at 0, because the state provides it.
    pub(super) fn of(&self, ranges: &[OwnedRange], sessions: impl Iterator<Item = PlacementKey>) -> Vec<RangeLoad> {
        let mut inner = self.lock();
        let weights = inner.entries.weights(inner.counts_since());
        if !inner.is_measuring() {
            inner.peaks.record(&weights, ranges);
        }
        let peak = inner.peaks.highest(ranges);
        let load = |&(range, epoch): &OwnedRange| {
            let inside = weights.inside(range);
            RangeLoad {
                range,
                epoch,
                millimessages_per_s: inner.rate(range, weights.of(range)),
                peak_millimessages_per_s: (1_000.0 * peak.of(range) / DECAY_TIME.as_secs_f64()) as u64,
                bytes: 0,
                sessions: 0,
                middle: middle(inside).filter(|middle| *middle > range.start()),
            }
        };
        let mut loads: Vec<_> = ranges.iter().map(load).collect();
        for key in sessions {
            let index = loads.partition_point(|load| load.range.start() <= key);
            if let Some(load) = index.checked_sub(1).and_then(|index| loads.get_mut(index)) {
                load.sessions += u32::from(load.range.contains(key));
            }
        }
        loads
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Inner> {
        self.0.lock().expect("no panic happens under this lock")
    }
}

/// The median key: half of the entries are for keys before it. `None` if there are few entries, or they have decayed to
/// nothing.
fn middle(weights: &[(PlacementKey, f64)]) -> Option<PlacementKey> {
    let half = weights.iter().map(|(_, weight)| weight).sum::<f64>() / 2.0;
    if weights.len() < MIDDLE_MIN || half < 0.5 {
        return None;
    }
    let mut before = 0.0;
    let reaches = |(_, weight): &&(PlacementKey, f64)| {
        before += weight;
        before >= half
    };
    weights.iter().find(reaches).map(|(key, _)| *key)
}

impl Inner {
    fn is_measuring(&self) -> bool {
        self.taken_over.as_ref().is_some_and(|(at, _)| at.elapsed() < MEASURING)
    }

    /// Thousandths of an entry per second. A steady load of one entry per second converges to a weight of
    /// [`DECAY_TIME`], and weighs less at first.
    fn rate(&self, range: KeyRange, weight: f64) -> u64 {
        let full = self.measured_since(range).map_or(1.0, |since| {
            let served = since.elapsed().max(SERVED_MIN);
            1.0 - (-served.div_duration_f64(DECAY_TIME)).exp()
        });
        (1_000.0 * weight / (DECAY_TIME.as_secs_f64() * full)) as u64
    }

    fn measured_since(&self, range: KeyRange) -> Option<Instant> {
        let (_, ranges) = self.taken_over.as_ref()?;
        self.counts_since().filter(|_| ranges.iter().any(|taken| taken.contains(range.start())))
    }

    fn counts_since(&self) -> Option<Instant> {
        let (at, _) = self.taken_over.as_ref()?;
        Some(if at.elapsed() < MEASURING { *at } else { *at + SETTLING })
    }
}

#[cfg(test)]
mod tests {
    use cell_types::Epoch;
    use tokio::time::advance;

    use super::*;

    fn range(text: &str) -> OwnedRange {
        (text.parse().unwrap(), Epoch::new(1))
    }

    fn rates(loads: &Loads, ranges: &[&str]) -> Vec<u64> {
        let ranges: Vec<_> = ranges.iter().map(|text| range(text)).collect();
        loads.of(&ranges, std::iter::empty()).iter().map(|load| load.millimessages_per_s / 1_000).collect()
    }

    /// Records the given entries per second for each key, for some seconds.
    async fn serve(loads: &Loads, keys: &[(u64, u32)], seconds: u32) {
        for _ in 0..seconds * 10 {
            for (key, rate) in keys {
                (0..rate / 10).for_each(|_| loads.record(PlacementKey::new(*key), 0));
            }
            advance(Duration::from_millis(100)).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_range_has_the_share_of_the_entries_that_are_for_its_keys() {
        let loads = Loads::default();
        loads.take_over(vec![range("0-100").0]);
        serve(&loads, &[(0x10, 1_000), (0x20, 2_000), (0x90, 1_000)], 60).await;
        let rates = rates(&loads, &["0-80", "80-100"]);
        assert!((2_900..3_100).contains(&rates[0]) && (950..1_050).contains(&rates[1]), "{rates:?}");
        let actual = loads.of(&[range("0-80")], [3, 4, 0x90].map(PlacementKey::new).into_iter());
        assert_eq!((actual[0].sessions, actual[0].middle.map(PlacementKey::get)), (2, Some(0x20)));
    }

    #[tokio::test(start_paused = true)]
    async fn the_peak_covers_the_remaining_ranges_and_expires_within_an_hour() {
        let loads = Loads::default();
        let peaks = |ranges: &[&str]| -> Vec<u64> {
            let actual = loads.of(&ranges.iter().map(|text| range(text)).collect::<Vec<_>>(), std::iter::empty());
            actual.iter().map(|load| (load.peak_millimessages_per_s + 50_000) / 100_000 * 100).collect()
        };
        serve(&loads, &[(0x10, 1_000), (0x90, 100)], 180).await;
        assert_eq!(peaks(&["0-80", "80-100"]), [1_000, 100]);
        serve(&loads, &[(0x90, 300)], 180).await;
        assert_eq!(peaks(&["0-80", "80-100"]), [1_000, 100], "a lull");
        loads.seed(range("100-200").0, 200_000);
        advance(Duration::from_mins(26)).await;
        assert_eq!(peaks(&["0-80", "80-100", "100-200"]), [1_000, 100, 200], "what came would have been there");
        assert_eq!(peaks(&["80-100"]), [100], "the busy range has left");
        advance(Duration::from_mins(31)).await;
        assert_eq!(peaks(&["0-80", "80-100"]), [0, 0]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_range_without_load_has_no_middle() {
        let loads = Loads::default();
        let has_middle = |text| loads.of(&[range(text)], std::iter::empty())[0].middle.is_some();
        (0..1_000).for_each(|number| loads.record(PlacementKey::new(0x1000 + number), 0));
        loads.seed("0-1000".parse().unwrap(), 0);
        assert_eq!([has_middle("0-1000"), has_middle("1000-2000")], [false, true]);
        advance(Duration::from_hours(7)).await;
        assert!(!has_middle("1000-2000"));
    }

    #[tokio::test(start_paused = true)]
    async fn the_first_cell_of_a_new_cluster_measures_the_same_load_as_the_others() {
        let (first, second) = (Loads::default(), Loads::default());
        first.take_over(Vec::new());
        advance(Duration::from_secs(1)).await;
        second.take_over(Vec::new());
        second.seed("80-100".parse().unwrap(), 0);
        for _ in 0..1_000 {
            first.record(PlacementKey::new(0x10), 0);
            second.record(PlacementKey::new(0x90), 0);
            advance(Duration::from_millis(5)).await;
        }
        assert_eq!(rates(&first, &["0-80"]), rates(&second, &["80-100"]));
    }

    #[tokio::test(start_paused = true)]
    async fn a_range_comes_with_its_load_and_loses_it_like_any_other() {
        let loads = Loads::default();
        loads.take_over(vec![range("0-80").0]);
        serve(&loads, &[(0x10, 1_000)], 60).await;
        loads.seed("80-100".parse().unwrap(), 1_000_000);
        let actual = rates(&loads, &["0-80", "80-100"]);
        assert!(actual.iter().all(|rate| (950..1_050).contains(rate)), "{actual:?}");
        advance(DECAY_TIME).await;
        let actual = rates(&loads, &["0-80", "80-100"]);
        assert!(actual[0].abs_diff(actual[1]) < 70 && actual[0] < 450, "{actual:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_range_that_comes_back_counts_once() {
        let loads = Loads::default();
        serve(&loads, &[(0x10, 1_000)], 120).await;
        advance(Duration::from_secs(10)).await;
        loads.seed("0-80".parse().unwrap(), 1_000_000);
        let actual = rates(&loads, &["0-80"]);
        assert!((950..1_050).contains(&actual[0]), "{actual:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn after_a_failover_the_load_is_trusted_once_the_queued_work_is_ignored() {
        let loads = Loads::default();
        loads.take_over(vec![range("0-100").0]);
        // The work that queued up during forty seconds without a leader.
        (0..40_000).for_each(|_| loads.record(PlacementKey::new(0x10), 0));
        serve(&loads, &[(0x10, 1_000)], 2).await;
        assert!(loads.is_measuring() && rates(&loads, &["0-100"])[0] > 1_800);
        while loads.is_measuring() {
            serve(&loads, &[(0x10, 1_000)], 1).await;
        }
        assert!((950..1_050).contains(&rates(&loads, &["0-100"])[0]));
        assert!(loads.of(&[range("0-100")], std::iter::empty())[0].peak_millimessages_per_s < 1_050_000);
        loads.take_over(Vec::new());
        assert!(!loads.is_measuring(), "nothing weighs nothing");
    }

    #[tokio::test(start_paused = true)]
    async fn growth_follows_within_seconds_and_ignores_inherited_load() {
        let (loads, lower) = (Loads::default(), range("0-80").0);
        loads.seed(lower, 9_000_000);
        assert_eq!(loads.growth(lower), 0);
        serve(&loads, &[(0x10, 1_000), (0x90, 500)], 4).await;
        assert_eq!(loads.growth(lower), 500_000);
        advance(RECENT_WINDOW).await;
        assert_eq!(loads.growth(lower), 0);
        (0..30).for_each(|_| loads.record(PlacementKey::new(0x10), 60_000));
        assert_eq!(loads.growth(lower), 600_000, "long ones count for their bytes");
    }

    #[tokio::test(start_paused = true)]
    async fn when_the_load_ends_ranges_still_compare_as_they_did() {
        let loads = Loads::default();
        loads.take_over(vec![range("0-100").0]);
        serve(&loads, &[(0x10, 4_000), (0x90, 1_000)], 60).await;
        advance(Duration::from_secs(45)).await;
        let rates = rates(&loads, &["0-80", "80-100"]);
        assert!(rates[1] < 400 && (36..45).contains(&(10 * rates[0] / rates[1])), "{rates:?}");
    }
}
