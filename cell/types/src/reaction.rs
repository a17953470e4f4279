//! Reactions to messages.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::Error;
use crate::text::check_length;

/// Longest reaction in bytes: a family with skin tones has 41.
pub const REACTION_LEN_MAX: usize = 64;

/// A reaction, mostly an emoji: 1 to 64 bytes of UTF-8 without white space or control characters.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Reaction(Arc<str>);

impl Reaction {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for Reaction {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        check_length("reaction", text, 1, REACTION_LEN_MAX)?;
        if text.chars().any(|c| c.is_control() || c.is_whitespace()) {
            return Err(Error::Character {
                what: "reaction",
                allowed: "characters other than control and white space",
            });
        }
        Ok(Self(text.into()))
    }
}

impl fmt::Display for Reaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for Reaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&*self.0, f)
    }
}

impl Serialize for Reaction {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for Reaction {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_emoji_of_several_code_points_is_a_reaction_and_a_sentence_is_none() {
        for text in ["👍", "👨🏽‍👩🏽‍👧🏽‍👦🏽", "+1", "😀"] {
            assert!(text.parse::<Reaction>().is_ok(), "{text}");
        }
        for text in ["", "well done", "a\u{7}", "a\u{a0}b", &"x".repeat(65)] {
            assert!(text.parse::<Reaction>().is_err(), "{text:?}");
        }
    }
}
