//! How full a volume is.

use std::fmt;

const BEFORE: &str = "its volume holds ";
const BETWEEN: &str = " of ";
const AFTER: &str = " bytes";

/// Of the file system that a replica's files are in, which may hold others' files too.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Space {
    /// With what the file system keeps for itself.
    pub used_bytes: u64,
    pub size_bytes: u64,
}

impl Space {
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

    /// Operators read the words of replicas of other versions.
    #[test]
    fn the_words_stay_as_they_are() {
        let space = Space { used_bytes: 7, size_bytes: 9 };
        assert_eq!(space.to_string(), "its volume holds 7 of 9 bytes");
        assert_eq!(Space::mentioned_in(&format!("out of luck ({space}): 3 bytes")), Some(space));
        assert_eq!(Space::mentioned_in("its volume holds some of 9 bytes"), None);
    }
}
