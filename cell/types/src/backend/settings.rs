//! Permissions, the before-send hook and subscriptions, as a replica receives them.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::Error;
use crate::text::check_length;

pub const SUBSCRIPTIONS_MAX: usize = 8;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Settings {
    pub permissions: Permissions,
    pub subscriptions: Vec<Subscription>,
    pub before_send: Option<BeforeSend>,
}

/// What clients may do without the backend.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Permissions {
    pub start_direct: bool,
    pub create_groups: bool,
    pub add_members: bool,
}

impl Default for Permissions {
    fn default() -> Self {
        Self { start_direct: true, create_groups: true, add_members: true }
    }
}

/// An address of the backend that receives signed requests.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Endpoint {
    pub url: String,
    /// Holds one or two `whsec_` secrets, one per line.
    pub signing_file: PathBuf,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BeforeSend {
    pub endpoint: Endpoint,
    pub timeout_ms: u32,
    pub on_failure: OnFailure,
    /// `None` means [`HookType::ALL`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub types: Option<Vec<HookType>>,
}

/// A kind of command that the hook can get, by its name in the client protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum HookType {
    Send,
    Edit,
    Mk,
    Add,
    React,
    Rename,
    Upload,
    Signal,
    Join,
}

impl HookType {
    pub const ALL: &[Self] = &[
        Self::Send,
        Self::Edit,
        Self::Mk,
        Self::Add,
        Self::React,
        Self::Rename,
        Self::Upload,
        Self::Signal,
        Self::Join,
    ];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Send => "send",
            Self::Edit => "edit",
            Self::Mk => "mk",
            Self::Add => "add",
            Self::React => "react",
            Self::Rename => "rename",
            Self::Upload => "upload",
            Self::Signal => "signal",
            Self::Join => "join",
        }
    }
}

/// What happens to a command when the hook fails.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum OnFailure {
    Allow,
    #[default]
    Deny,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Subscription {
    pub name: SubscriptionName,
    /// Without one, the events are pulled.
    pub endpoint: Option<Endpoint>,
    /// `None` means all types.
    pub types: Option<Vec<EventType>>,
}

/// 1 to 32 characters of `[a-z0-9-]`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct SubscriptionName(String);

impl SubscriptionName {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for SubscriptionName {
    type Error = Error;

    fn try_from(text: String) -> Result<Self, Error> {
        let what = "subscription name";
        check_length(what, &text, 1, 32)?;
        if !text.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-')) {
            return Err(Error::Character { what, allowed: "lower-case letters, digits and hyphens" });
        }
        Ok(Self(text))
    }
}

impl FromStr for SubscriptionName {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        text.to_owned().try_into()
    }
}

impl fmt::Display for SubscriptionName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

macro_rules! event_types {
    ($($variant:ident = $name:literal,)*) => {
        /// The type of an event that subscriptions receive.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub enum EventType { $(#[serde(rename = $name)] $variant,)* }

        impl EventType {
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// The CloudEvents type without its prefix `dev.chatcells.`.
            pub const fn name(self) -> &'static str {
                match self { $(Self::$variant => $name,)* }
            }
        }
    };
}

event_types! {
    MessageCreated = "message.created",
    MessageUpdated = "message.updated",
    MessageReported = "message.reported",
    ReactionChanged = "reaction.changed",
    PinChanged = "pin.changed",
    GroupCreated = "group.created",
    GroupUpdated = "group.updated",
    GroupDeleted = "group.deleted",
    MemberChanged = "member.changed",
    TimerChanged = "timer.changed",
    ConversationTrimmed = "conversation.trimmed",
    ConversationUpdated = "conversation.updated",
}
