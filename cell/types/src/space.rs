//! How full a volume is.

use std::fmt;

use serde::{Deserialize, Serialize};

const BEFORE: &str = "its volume holds ";
const BETWEEN: &str = " of ";
const AFTER: &str = " bytes";

/// The space that is reserved for a cell's own users and its log: this percentage of a small volume, which on
/// Kubernetes has already been asked to grow, and at most this many bytes of a large one.
const RESERVE_PERCENT: u64 = 15;
const RESERVE_BYTES_MAX: u64 = 1 << 30;

/// The usage of the file system that holds a replica's files. It may hold other files too.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Space {
    /// Includes the space that the file system reserves for itself.
    pub used_bytes: u64,
    pub size_bytes: u64,
}

impl Space {
    /// Whether less than 15 % and less than 1 GiB are free. No range may then move here.
    pub fn is_nearly_full(self) -> bool {
        self.free_bytes() < self.reserve_bytes()
    }

    /// A third of the reserve is used too, so new messages are refused. The rest is for what is not written yet, and for deletions.
    pub fn is_full(self) -> bool {
        self.free_bytes() < self.reserve_bytes() / 3 * 2
    }

    /// Only a quarter of the reserve is left, which the log needs.
    pub fn is_exhausted(self) -> bool {
        self.free_bytes() < self.reserve_bytes() / 4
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
        let bytes = if self.is_exhausted() { 0 } else { bytes };
        Self { used_bytes: self.used_bytes.saturating_sub(bytes), ..self }
    }

    fn free_bytes(self) -> u64 {
        self.size_bytes.saturating_sub(self.used_bytes)
    }

    fn reserve_bytes(self) -> u64 {
        (self.size_bytes / 100 * RESERVE_PERCENT).min(RESERVE_BYTES_MAX)
    }

    /// Parses the [`fmt::Display`] form out of a longer text, because a process that has exited leaves only its
    /// message.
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

    /// Operators parse this text from replicas of other versions.
    #[test]
    fn the_text_form_never_changes() {
        let space = Space { used_bytes: 7, size_bytes: 9 };
        assert_eq!(space.to_string(), "its volume holds 7 of 9 bytes");
        assert_eq!(Space::mentioned_in(&format!("out of luck ({space}): 3 bytes")), Some(space));
        assert_eq!(Space::mentioned_in("its volume holds some of 9 bytes"), None);
    }
}
