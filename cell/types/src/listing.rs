//! What users and applications attach to a conversation, and the filters that find it in a list.

use std::str::FromStr;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::text::check_length;
use crate::{ConversationId, ConversationKind, Error};

/// The most tags of a conversation. Each is a row per member, which every message moves.
pub const TAGS_MAX: usize = 16;

/// A label that the application's backend gives to a conversation: 1 to 64 bytes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct Tag(String);

impl Tag {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The tag in the keys of rows. It is never 0, and never changes.
    pub fn key(&self) -> u64 {
        xxh3_64(self.0.as_bytes()).max(1)
    }
}

impl TryFrom<String> for Tag {
    type Error = Error;

    fn try_from(text: String) -> Result<Self, Error> {
        check_length("tag", &text, 1, 64)?;
        Ok(Self(text))
    }
}

impl FromStr for Tag {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        text.to_owned().try_into()
    }
}

/// What the backend sets on a conversation, besides its name and data. `None` leaves a value unchanged.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attributes {
    pub tags: Option<Vec<Tag>>,
    pub rules: crate::RulesChange,
}

/// Which messages of a conversation cause a push notification.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Notify {
    #[default]
    All,
    Mentions,
    None,
}

impl Notify {
    pub const fn is_all(&self) -> bool {
        matches!(self, Self::All)
    }

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::All => "all",
            Self::Mentions => "mentions",
            Self::None => "none",
        }
    }
}

impl std::str::FromStr for Notify {
    type Err = serde::de::value::Error;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        Self::deserialize(serde::de::value::StrDeserializer::new(name))
    }
}

/// Selects from a user's conversations. All conditions must hold, and the default selects everything.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListFilter {
    pub conversation: Option<ConversationId>,
    pub tag: Option<Tag>,
    /// Only those that have unread messages, or are marked as unread.
    pub unread: bool,
    pub archived: Option<bool>,
    pub kind: Option<ConversationKind>,
}

impl ListFilter {
    pub fn selects_all(&self) -> bool {
        *self == Self::default()
    }
}
