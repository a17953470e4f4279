//! The contents of notifications and badge updates.

use std::fmt;
use std::time::Duration;

use serde::Serialize;
use serde_json::Value;

/// No provider keeps a message for longer, and some refuse a longer TTL.
const TTL_MAX: Duration = Duration::from_secs(28 * 24 * 3600);

/// Apple's devices show a notification before the app runs, so a content-free one needs some text. The app replaces it.
pub(crate) const PLACEHOLDER_TEXT: &str = "New message";

/// A count that is older than this is probably out of date.
pub(crate) const BADGE_TTL_SECONDS: u64 = 24 * 3600;

/// What one request to a provider carries.
#[derive(Clone, Copy)]
pub(crate) enum Push<'a> {
    Notification(&'a Notification),
    Badge(&'a Badge),
}

impl<'a> Push<'a> {
    pub(crate) fn user(self) -> &'a str {
        match self {
            Self::Notification(Notification { user, .. }) | Self::Badge(Badge { user, .. }) => user,
        }
    }

    pub(crate) fn ttl_seconds(self) -> u64 {
        match self {
            Self::Notification(notification) => notification.ttl_seconds(),
            Self::Badge(_) => BADGE_TTL_SECONDS,
        }
    }
}

/// A silent update of the number on the app's icon.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Badge {
    pub user: String,
    /// As in [`Notification::unread`]. Zero removes the badge.
    pub unread: u32,
}

/// One notification for one device.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notification {
    /// The same in every attempt to push one message to one device. A webhook deduplicates by it, and Apple's logs show
    /// it if it is a UUID.
    pub id: String,
    /// The recipient, because several users may be signed in to one app.
    pub user: String,
    /// A newer notification of the same conversation replaces the one that the device shows.
    pub conversation: String,
    /// With `None`, the notification only signals a new message: the provider sees no content, and the app fetches it.
    pub text: Option<Text>,
    /// Sent only together with a text.
    pub origin: Option<Origin>,
    /// The application's own name for the conversation. Sent only together with a text.
    pub key: Option<String>,
    /// JSON from the application's backend. Sent only together with a text.
    pub data: Option<Box<str>>,
    /// How many messages the user has not read, in all conversations: the number on the app's icon.
    pub unread: u32,
    /// How long the provider tries to reach the device. It is clamped to 28 days.
    pub ttl: Duration,
}

impl Notification {
    pub(crate) fn ttl_seconds(&self) -> u64 {
        self.ttl.min(TTL_MAX).as_secs()
    }

    /// Adds the key, the data and the origin to an object, if the payload has a text.
    pub(crate) fn add_details(&self, text: Option<&Text>, object: &mut Value) {
        if let Some(key) = text.and(self.key.as_deref()) {
            object["key"] = key.into();
        }
        if let Some(data) = text.and(self.data.as_deref()) {
            // A number can be valid JSON and too large to parse.
            object["data"] = serde_json::from_str(data).unwrap_or_else(|_| data.into());
        }
        match text.and(self.origin.as_ref()) {
            None => {}
            Some(Origin::System) => object["system"] = true.into(),
            Some(Origin::User(Sender { user, name, avatar })) => {
                object["sender"] = user.as_str().into();
                for (field, value) in [("senderName", name), ("senderAvatar", avatar)] {
                    if let Some(value) = value {
                        object[field] = value.as_str().into();
                    }
                }
            }
        }
    }
}

/// The author of a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    User(Sender),
    /// The application's backend.
    System,
}

/// A user, with the profile as far as it is known.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sender {
    pub user: String,
    pub name: Option<String>,
    pub avatar: Option<String>,
}

/// The text that the device shows. If it exceeds the provider's limit (about 4 KB in all), it is truncated, the body
/// first.
#[derive(Clone, PartialEq, Eq, Serialize)]
pub struct Text {
    pub title: String,
    pub body: String,
}

/// Hides the text, because users' messages must not appear in logs.
impl fmt::Debug for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Text").finish_non_exhaustive()
    }
}
