//! The data of a run. User names, message IDs and bodies are functions of (run, pair, side, number), so the checker
//! stores no bodies, and any process can compute the expected message.

use std::io::Write as _;

use cell_types::{KeyRange, PlacementKey};

use crate::mix::{mix, mix_all};
use crate::text::passage;

/// The minimum length of a body's JSON: quotes, number and checksum.
pub const BODY_LEN_MIN: usize = 40;

/// The timestamp in the ID of message 0. IDs are UUIDs of version 7, which begin with a time, so they sort by number.
const MID_TIME_BASE_MS: u64 = 1_790_000_000_000;

/// One of the two users of a pair.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Side {
    A,
    B,
}

impl Side {
    pub const BOTH: [Self; 2] = [Self::A, Self::B];

    pub const fn other(self) -> Self {
        match self {
            Self::A => Self::B,
            Self::B => Self::A,
        }
    }

    pub const fn index(self) -> usize {
        self as usize
    }
}

/// Generates the users and messages of a run.
#[derive(Debug, Clone)]
pub struct Dataset {
    run: String,
    /// The key range in which all users are placed.
    within: KeyRange,
    salt: u64,
}

impl Dataset {
    /// `run` is part of every user name, so runs with different names share no users.
    pub fn new(run: &str) -> Self {
        let salt = run.bytes().fold(run.len() as u64, |state, byte| mix(state ^ u64::from(byte)));
        Self { run: run.to_owned(), within: KeyRange::ALL, salt }
    }

    /// Restricts the users to a range, so that other ranges can move meanwhile.
    pub fn within(self, within: KeyRange) -> Self {
        Self { within, ..self }
    }

    /// A user's name, which needs no escapes in JSON.
    pub fn user(&self, pair: u32, side: Side) -> String {
        let side = match side {
            Side::A => 'a',
            Side::B => 'b',
        };
        let first = format!("{}-{pair}{side}", self.run);
        let mut names = std::iter::once(first.clone()).chain((0..).map(|attempt: u32| format!("{first}{attempt}")));
        let is_within = |name: &String| self.within.contains(PlacementKey::of_user(name));
        names.find(is_within).expect("some name hashes into any range")
    }

    /// Appends a message's id: a UUID of version 7 whose time grows with the number.
    pub fn write_mid(&self, pair: u32, side: Side, number: u32, out: &mut Vec<u8>) {
        const HEX: &[u8; 16] = b"0123456789abcdef";
        let random = mix_all(&[self.salt, u64::from(pair), side as u64, u64::from(number)]);
        let high = ((MID_TIME_BASE_MS + u64::from(number)) << 16) | 0x7000 | (random >> 52);
        let low = (random << 12 >> 2) | (1 << 63);
        let bits = (u128::from(high) << 64) | u128::from(low & !(1 << 62));
        for (i, byte) in bits.to_be_bytes().into_iter().enumerate() {
            if matches!(i, 4 | 6 | 8 | 10) {
                out.push(b'-');
            }
            out.push(HEX[usize::from(byte >> 4)]);
            out.push(HEX[usize::from(byte & 15)]);
        }
    }

    /// Appends a message's body: JSON text of `len` bytes (at least [`BODY_LEN_MIN`]) with number, checksum and prose.
    pub fn write_body(&self, pair: u32, side: Side, number: u32, len: usize, out: &mut Vec<u8>) {
        let check = mix_all(&[self.salt, u64::from(pair), side as u64, u64::from(number), len as u64]);
        let start = out.len();
        write!(out, "\"{number}.{check:016x}.").expect("writing to memory does not fail");
        out.extend_from_slice(passage(check, len.saturating_sub(out.len() - start + 1)));
        out.push(b'"');
    }

    /// The message number in a body, or `None` if the body does not have this format.
    pub fn number(body: &[u8]) -> Option<u32> {
        let digits = body.strip_prefix(b"\"")?;
        let end = memchr::memchr(b'.', digits)?;
        std::str::from_utf8(&digits[..end]).ok()?.parse().ok()
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{MessageId, UserId};

    use super::*;

    fn mid(number: u32) -> String {
        let mut out = Vec::new();
        Dataset::new("r1").write_mid(3, Side::B, number, &mut out);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn message_ids_are_lower_case_uuids_of_version_7_that_sort_by_number() {
        assert!(mid(5).parse::<MessageId>().is_ok());
        assert_eq!(mid(5).as_bytes()[14], b'7');
        assert!(matches!(mid(5).as_bytes()[19], b'8' | b'9' | b'a' | b'b'), "{}", mid(5));
        assert!(mid(5) < mid(6) && mid(6) < mid(70_000));
        assert_eq!(mid(5), mid(5).to_lowercase());
    }

    #[test]
    fn a_body_has_the_requested_length_and_contains_its_number() {
        let dataset = Dataset::new("r1");
        for (number, len) in [(0, BODY_LEN_MIN), (4_000_000_000, BODY_LEN_MIN), (77, 150), (4095, 65_536)] {
            let mut body = Vec::new();
            dataset.write_body(9, Side::A, number, len, &mut body);
            assert_eq!(body.len(), len);
            assert_eq!(Dataset::number(&body), Some(number));
            assert!(serde_json::from_slice::<String>(&body).is_ok());
        }
    }

    #[test]
    fn names_are_user_ids_and_differ_by_pair_and_side() {
        let dataset = Dataset::new("r1");
        assert!(dataset.user(1, Side::A).parse::<UserId>().is_ok());
        assert_ne!(dataset.user(1, Side::A), dataset.user(1, Side::B));
        assert_ne!(dataset.user(1, Side::A), dataset.user(11, Side::A));
    }

    #[test]
    fn users_are_placed_in_the_requested_range() {
        let within: KeyRange = "0-1000000000000000".parse().unwrap();
        let dataset = Dataset::new("r1").within(within);
        let names: std::collections::BTreeSet<String> = (0..100).map(|pair| dataset.user(pair, Side::A)).collect();
        assert!(names.len() == 100 && names.iter().all(|name| within.contains(PlacementKey::of_user(name))));
    }
}
