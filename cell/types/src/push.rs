//! A device's registration for push notifications, which it receives while its user has no connection.

use crate::Body;
use crate::extended::Extended;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// Minutes of a day.
pub const DAY_MINUTES: u16 = 24 * 60;

/// A device's push address and preferences. The push service defines the valid providers and tokens.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Stored", into = "Stored")]
pub struct PushRegistration {
    pub provider: Box<str>,
    pub token: Box<str>,
    /// Whether the provider may see the sender and the text.
    pub shows_text: bool,
    pub quiet: Option<QuietHours>,
    /// The app whose providers deliver to the device, if it is not the default one.
    pub app: Option<Box<str>>,
    /// The IANA time zone of the quiet hours. Without one, they are in UTC.
    pub zone: Option<Box<str>>,
}

type OptionalText = Option<Box<str>>;

/// Below level 7, the flags were the boolean `shows_text`.
#[derive(Serialize, Deserialize)]
struct Stored(Box<str>, Box<str>, Extended<(OptionalText, OptionalText)>, Option<QuietHours>);

impl From<PushRegistration> for Stored {
    fn from(registration: PushRegistration) -> Self {
        let is_extended = registration.is_extended();
        let PushRegistration { provider, token, shows_text, quiet, app, zone } = registration;
        Self(provider, token, Extended(shows_text.into(), is_extended.then_some((app, zone))), quiet)
    }
}

impl From<Stored> for PushRegistration {
    fn from(Stored(provider, token, Extended(flags, more), quiet): Stored) -> Self {
        let (app, zone) = more.unwrap_or_default();
        Self { provider, token, shows_text: flags != 0, quiet, app, zone }
    }
}

/// What the application's backend has chosen for the notifications of one message.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum PushChoice {
    #[default]
    Usual,
    Suppressed,
    /// Only devices that show text get these.
    Custom {
        title: Option<String>,
        body: Option<String>,
        data: Option<Body>,
    },
}

impl PushRegistration {
    /// Whether it has fields that need [`Level::APPS`](crate::Level::APPS).
    pub const fn is_extended(&self) -> bool {
        self.app.is_some() || self.zone.is_some()
    }

    /// The account that records the owner of this address. Its home cell is found like that of a user.
    pub fn account(&self) -> crate::UserId {
        let hash = Sha256::new_with_prefix(&*self.provider).chain_update([0]).chain_update(&*self.token);
        let hash = self.app.iter().fold(hash, |hash, app| hash.chain_update([0]).chain_update(&**app)).finalize();
        let hash = u128::from_be_bytes(*hash.first_chunk().expect("a SHA-256 has 32 bytes"));
        format!("push address {hash:032x}").parse().expect("a short text is a user ID")
    }
}

/// A daily period without notifications, in minutes of the day. It may extend past midnight.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuietHours {
    pub from_min: u16,
    pub to_min: u16,
}

impl QuietHours {
    /// The minutes from this minute of the day until the period ends. `None` outside the period.
    pub fn minutes_left(self, minute: u16) -> Option<u16> {
        let since = |from: u16, to: u16| (to + DAY_MINUTES - from) % DAY_MINUTES;
        let (len, elapsed) = (since(self.from_min, self.to_min), since(self.from_min, minute));
        (elapsed < len).then(|| len - elapsed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quiet_hours_may_extend_past_midnight() {
        let night = QuietHours { from_min: 22 * 60, to_min: 7 * 60 };
        let left = |hour: u16| night.minutes_left(hour * 60);
        assert_eq!([left(21), left(22), left(1), left(7)], [None, Some(540), Some(360), None]);
        let noon = QuietHours { from_min: 720, to_min: 780 };
        assert_eq!([noon.minutes_left(719), noon.minutes_left(779), noon.minutes_left(780)], [None, Some(1), None]);
        assert_eq!(QuietHours { from_min: 5, to_min: 5 }.minutes_left(5), None);
    }
}
