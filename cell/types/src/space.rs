//! How full a volume is.

use std::fmt;

use serde::{Deserialize, Serialize};

const BEFORE: &str = "its volume holds ";
const BETWEEN: &str = " of ";
const AFTER: &str = " bytes";

/// What is to stay free for a cell's own users, and for its log: this much of a small volume, which on Kubernetes has been asked to
/// grow before, and so many bytes of a large one.
const RESERVE_PERCENT: u64 = 15;
const RESERVE_BYTES_MAX: u64 = 1 << 30;

/// Of the file system that a replica's files are in, which may hold others' files too.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Space {
    /// With what the file system keeps for itself.
    pub used_bytes: u64,
    pub size_bytes: u64,
}

impl Space {
    /// Less than 15 % are free, and less than 1 GiB: no range is to move here.
    pub fn is_nearly_full(self) -> bool {
        self.free_bytes() < self.reserve_bytes()
    }

    /// A third of the reserve is used too, so new messages are refused. The rest is for what is not written yet, and for deletions.
    pub fn is_full(self) -> bool {
        self.free_bytes() < self.reserve_bytes() / 3 * 2
    }

    /// The bytes that can be added until it [`Self::is_nearly_full`].
    pub fn spare_bytes(self) -> u64 {
        self.free_bytes().saturating_sub(self.reserve_bytes())
    }

    /// The bytes that can be added until it [`Self::is_full`].
    pub fn room_bytes(self) -> u64 {
        self.free_bytes().saturating_sub(self.reserve_bytes() / 3 * 2)
    }

    /// Counts free pages inside the state file as free. Not when the file system is almost exhausted: the log cannot use them.
    #[must_use]
    pub fn with_reusable(self, bytes: u64) -> Self {
        let bytes = if self.free_bytes() < self.reserve_bytes() / 4 { 0 } else { bytes };
        Self { used_bytes: self.used_bytes.saturating_sub(bytes), ..self }
    }

    fn free_bytes(self) -> u64 {
        self.size_bytes.saturating_sub(self.used_bytes)
    }

    fn reserve_bytes(self) -> u64 {
        (self.size_bytes / 100 * RESERVE_PERCENT).min(RESERVE_BYTES_MAX)
    }

    /// Finds what [`fmt::Display`] wrote in a longer text: a process that has ended leaves nothing but words.
    pub fn mentioned_in(text: &str) -> Option<Self> {
        let (used, size) = text.rsplit_once(BEFORE)?.1.split_once(AFTER)?.0.split_once(BETWEEN)?;
        Some(Self { used_bytes: used.parse().ok()?, size_bytes: size.parse().ok()? })
    }
}

impl fmt::Display for Space {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{BEFORE}{}{BETWEEN}{}{AFTER}", self.used_bytes, self.size_bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_disk_is_nearly_full_later_than_a_small_one() {
        let is_nearly_full =
            |used: u64, size: u64| Space { used_bytes: used << 20, size_bytes: size << 20 }.is_nearly_full();
        assert_eq!([84, 86].map(|used| is_nearly_full(used, 100)), [false, true]);
        assert_eq!([98_000, 99_000].map(|used| is_nearly_full(used, 100_000)), [false, true]);
    }

    #[test]
    fn free_pages_of_the_state_file_count_until_the_log_has_no_room() {
        let is_full = |used: u64, reusable: u64| {
            Space { used_bytes: used << 20, size_bytes: 100 << 20 }.with_reusable(reusable << 20).is_full()
        };
        assert_eq!([is_full(89, 0), is_full(91, 0), is_full(91, 30), is_full(98, 30)], [false, true, false, true]);
    }

    /// Operators read the words of replicas of other versions.
    #[test]
    fn the_words_stay_as_they_are() {
        let space = Space { used_bytes: 7, size_bytes: 9 };
        assert_eq!(space.to_string(), "its volume holds 7 of 9 bytes");
        assert_eq!(Space::mentioned_in(&format!("out of luck ({space}): 3 bytes")), Some(space));
        assert_eq!(Space::mentioned_in("its volume holds some of 9 bytes"), None);
    }
}
