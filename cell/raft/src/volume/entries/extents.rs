//! Tracks which parts of `log.entries` hold the log, and allocates space for more. Pure.

use std::ops::Range;

use serde::{Deserialize, Serialize};

/// A gap smaller than `1 / GAP_PART_MIN` of the file's growth increment is not worth the commit that a new extent
/// costs.
const GAP_PART_MIN: u64 = 8;

/// An extent takes at most this multiple of the increment from a gap, unless one frame needs more, because an extent is
/// read and freed as a whole.
const TAKEN_MULTIPLE_MAX: u64 = 8;

/// A file of this many increments grows by two increments at once, and so on up to [`TAKEN_MULTIPLE_MAX`]. A log that
/// is kept for a snapshot reaches gigabytes, and each new extent rewrites the list of all extents.
const LONG_FILE_MULTIPLE: u64 = 512;

/// A contiguous run of frames with consecutive entries.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Extent {
    /// The byte range in the file.
    pub(super) span: Range<u64>,
    /// Unique to each extent, so that frames left by an earlier extent fail their checksum.
    pub(super) salt: u64,
    /// Index of its first entry.
    pub(super) first: u64,
    /// The index after its last entry, or `None` while it is open. Only the last extent can be open.
    pub(super) end: Option<u64>,
}

/// The extents in log order. They never overlap.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Extents(pub(super) Vec<Extent>);

impl Extent {
    pub(super) fn is_open(&self) -> bool {
        self.end.is_none()
    }
}

impl Extents {
    /// Closes the open extent, if there is one, before this index and offset. The rest of its span becomes free.
    pub(super) fn close(&mut self, end: u64, offset: u64) {
        if let Some(open) = self.0.last_mut().filter(|last| last.is_open()) {
            (open.end, open.span.end) = (Some(end), offset);
        }
    }

    /// Removes the entries from this index on. All extents must be closed.
    pub(super) fn truncate(&mut self, keep: u64) {
        self.0.retain(|extent| extent.first < keep);
        self.0.iter_mut().for_each(|extent| extent.end = extent.end.min(Some(keep)));
    }

    /// Removes the extents that end before this index. All extents must be closed.
    pub(super) fn purge(&mut self, first: u64) {
        self.0.retain(|extent| extent.end > Some(first));
    }

    /// The first bytes from `from` on that hold no entry, at most `len_max`. An open extent counts up to `offset`.
    pub(super) fn next_gap(&self, mut from: u64, len_max: u64, offset: u64, file_len: u64) -> Option<Range<u64>> {
        let used = |extent: &Extent| extent.span.start..if extent.is_open() { offset } else { extent.span.end };
        let mut used: Vec<_> = self.0.iter().map(used).collect();
        used.sort_unstable_by_key(|span| span.start);
        for next in used.into_iter().chain(std::iter::once(file_len..file_len)) {
            if next.start > from {
                return Some(from..next.start.min(from + len_max));
            }
            from = from.max(next.end);
        }
        None
    }

    /// Returns the first free span for a frame of `len` bytes and later frames. If there is none, the span extends the
    /// file to a multiple of `growth`.
    pub(super) fn allocate(&self, len: u64, file_len: u64, growth: u64) -> Range<u64> {
        let (gap_min, taken_max) = (growth / GAP_PART_MIN, growth * TAKEN_MULTIPLE_MAX);
        let mut taken: Vec<_> = self.0.iter().map(|extent| extent.span.clone()).collect();
        taken.sort_unstable_by_key(|span| span.start);
        let mut start = 0;
        for next in taken.into_iter().chain(std::iter::once(file_len..0)) {
            if next.start >= start + len.max(gap_min) {
                return start..next.start.min(start + len.max(taken_max));
            }
            start = start.max(next.end);
        }
        let more = (file_len / growth / LONG_FILE_MULTIPLE).min(TAKEN_MULTIPLE_MAX - 1) * growth;
        start..(start + len + gap_min).next_multiple_of(growth) + more
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allocated(taken: &[(u64, u64)], len: u64, file_len: u64) -> Range<u64> {
        let extent = |&(start, end): &(u64, u64)| Extent { span: start..end, salt: 0, first: 0, end: Some(1) };
        Extents(taken.iter().map(extent).collect()).allocate(len, file_len, 1_000)
    }

    #[test]
    fn the_first_gap_that_is_large_enough_is_taken() {
        let taken = [(3_000, 4_000), (8, 1_000)];
        assert_eq!(allocated(&taken, 8, 99_000), 1_000..3_000);
        assert_eq!(allocated(&taken, 3_000, 99_000), 4_000..12_000);
    }

    #[test]
    fn without_a_gap_the_file_grows() {
        assert_eq!(allocated(&[], 8, 0), 0..1_000);
        assert_eq!(allocated(&[(0, 992)], 16, 1_000), 992..2_000);
    }

    #[test]
    fn a_long_file_grows_by_more() {
        let growth = |file_len| allocated(&[(0, file_len)], 8, file_len).end - file_len;
        assert_eq!([500_000, 1_100_000, 90_000_000].map(growth), [1_000, 3_000, 8_000]);
    }
}
