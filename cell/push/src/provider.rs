//! The supported push providers.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A service that delivers notifications to devices.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Provider {
    /// Firebase Cloud Messaging: Android, and apps on other systems that use Firebase.
    Fcm,
    /// Apple's push service.
    Apns,
    /// Browsers (RFC 8030).
    WebPush,
    /// The application's own server, which knows how to reach the device.
    Webhook,
    /// Amazon SNS, which forwards to APNs or FCM.
    Sns,
    /// Azure Notification Hubs, which forwards to APNs or FCM.
    Azure,
    /// OneSignal, for apps and sites that use its SDK.
    OneSignal,
}

/// The text is not the name of a provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the provider must be one of fcm, apns, webpush, webhook, sns, azure or onesignal")]
pub struct Error;

impl Provider {
    /// In the order of their declaration.
    pub const ALL: [Self; 7] =
        [Self::Fcm, Self::Apns, Self::WebPush, Self::Webhook, Self::Sns, Self::Azure, Self::OneSignal];

    /// The name in client requests and in logs.
    pub fn name(self) -> &'static str {
        match self {
            Self::Fcm => "fcm",
            Self::Apns => "apns",
            Self::WebPush => "webpush",
            Self::Webhook => "webhook",
            Self::Sns => "sns",
            Self::Azure => "azure",
            Self::OneSignal => "onesignal",
        }
    }
}

impl fmt::Display for Provider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for Provider {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        Self::ALL.into_iter().find(|provider| provider.name() == text).ok_or(Error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_provider_has_one_name_everywhere() {
        for provider in Provider::ALL {
            let name = provider.to_string();
            assert_eq!(name.parse(), Ok(provider));
            assert_eq!(serde_json::to_string(&provider).unwrap(), format!("\"{name}\""));
        }
        assert_eq!("FCM".parse::<Provider>(), Err(Error));
    }
}
