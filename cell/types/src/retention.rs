//! How long a cluster keeps messages.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::Error;

/// Deduplication needs the stored messages for 35 days. The rest allows for clock skew and pauses.
const KEEP_DAYS_MIN: u32 = 40;

const DAY_MILLIS: u64 = 24 * 60 * 60 * 1_000;

/// For how many days messages are kept: 40 at least. By default it is five years.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "u32", into = "u32")]
pub struct KeepDays(u32);

impl KeepDays {
    pub const fn as_millis(self) -> u64 {
        self.0 as u64 * DAY_MILLIS
    }
}

impl Default for KeepDays {
    fn default() -> Self {
        Self(1_826)
    }
}

impl TryFrom<u32> for KeepDays {
    type Error = Error;

    fn try_from(days: u32) -> Result<Self, Error> {
        let why = "expected at least 40, because deduplication needs the original message for 35 days";
        if days < KEEP_DAYS_MIN { Err(Error::Malformed { what: "number of days", why }) } else { Ok(Self(days)) }
    }
}

impl FromStr for KeepDays {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let days: Result<u32, _> = text.parse();
        days.map_err(|_| Error::Malformed { what: "number of days", why: "expected a whole number" })?.try_into()
    }
}

impl From<KeepDays> for u32 {
    fn from(days: KeepDays) -> Self {
        days.0
    }
}

impl fmt::Display for KeepDays {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_kept_for_as_long_as_their_ids_are_known() {
        assert_eq!("40".parse().map(KeepDays::as_millis), Ok(3_456_000_000));
        for text in ["39", "0", "-1", "for ever"] {
            assert!(text.parse::<KeepDays>().is_err(), "{text}");
        }
    }
}
