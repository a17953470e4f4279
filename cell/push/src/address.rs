//! A device's push address: the token that its client registered, validated before it is stored.

use std::fmt;

use uuid::Uuid;
use uuid::fmt::Hyphenated;

use crate::azure::Handle;
use crate::endpoint;
use crate::provider::Provider;
use crate::sns::EndpointArn;
use crate::web_push::{Subscription, SubscriptionError};

/// Far more than any provider's tokens and subscriptions need, but small enough to store one per device.
const TOKEN_LEN_MAX: usize = 4096;

/// In hexadecimal digits. Apple's tokens have 64, but Apple advises to expect other lengths.
const APNS_TOKEN_LEN_MAX: usize = 200;

/// The address of one device at one provider.
#[derive(Clone, PartialEq, Eq)]
pub struct Address {
    pub(crate) target: Target,
}

#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Target {
    Fcm(String),
    Apns(String),
    WebPush(Box<Subscription>),
    Webhook(String),
    Sns(EndpointArn),
    Azure(Handle),
    OneSignal(Uuid),
}

/// Why an address cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("the token is empty")]
    Empty,
    #[error("the token is longer than {TOKEN_LEN_MAX} bytes")]
    TooLong,
    #[error("the token is not an FCM registration token: it contains spaces or non-ASCII characters")]
    Fcm,
    #[error(
        "the token is not an APNs device token: expected an even number of hex digits, at most {APNS_TOKEN_LEN_MAX}"
    )]
    Apns,
    #[error("the token is not a Web Push subscription in JSON: {0}")]
    Subscription(String),
    #[error("the subscription's endpoint is not {}", endpoint::EXPECTED)]
    Endpoint,
    #[error("the push service {0} is not allowed: it is not in webPush.allowedHosts in the push settings")]
    ForeignHost(String),
    #[error("the push provider {0} is not configured")]
    NotConfigured(Provider),
    #[error(
        "the token is not the ARN of an SNS platform endpoint: expected arn:aws:sns:REGION:ACCOUNT:endpoint/PLATFORM/APPLICATION/ID, with the platform APNS, APNS_SANDBOX or GCM"
    )]
    Sns,
    #[error("the platform application {0} is not allowed: it is not in sns.applications in the push settings")]
    ForeignApplication(String),
    #[error(
        "the token is not a device handle for Azure: expected apns: and a device token in hex digits, or fcm: and a registration token"
    )]
    Azure,
    #[error("the token is not a OneSignal subscription ID: expected a UUID with hyphens")]
    OneSignal,
}

impl Address {
    /// Validates the token that a client registered, which has at most 4096 bytes:
    ///
    /// * FCM: a registration token.
    /// * APNs: a device token in hexadecimal digits.
    /// * Web Push: the browser's `PushSubscription` as JSON.
    /// * Webhook: any text, even an empty one, which is passed on to the webhook.
    /// * Hubs, whose token always names one device: an SNS endpoint ARN, `apns:` or `fcm:` and a native token for
    ///   Azure, or a OneSignal subscription ID.
    ///
    /// # Errors
    /// If the token is not valid for that provider. [`Pusher::accepts`](crate::Pusher::accepts) decides whether a push
    /// service is allowed.
    pub fn parse(provider: Provider, token: &str) -> Result<Self, Error> {
        if token.len() > TOKEN_LEN_MAX {
            return Err(Error::TooLong);
        }
        if token.is_empty() && provider != Provider::Webhook {
            return Err(Error::Empty);
        }
        let target = match provider {
            Provider::Fcm if token.bytes().all(|byte| byte.is_ascii_graphic()) => Target::Fcm(token.to_owned()),
            Provider::Fcm => return Err(Error::Fcm),
            Provider::Apns if is_device_token(token) => Target::Apns(token.to_ascii_lowercase()),
            Provider::Apns => return Err(Error::Apns),
            Provider::WebPush => Target::WebPush(Box::new(Subscription::parse(token)?)),
            Provider::Webhook => Target::Webhook(token.to_owned()),
            Provider::Sns => Target::Sns(EndpointArn::parse(token).ok_or(Error::Sns)?),
            Provider::Azure => Target::Azure(Handle::parse(token).ok_or(Error::Azure)?),
            Provider::OneSignal => {
                Target::OneSignal(token.parse::<Hyphenated>().map_err(|_| Error::OneSignal)?.into_uuid())
            }
        };
        Ok(Self { target })
    }

    /// The provider that delivers notifications to this address.
    pub fn provider(&self) -> Provider {
        match self.target {
            Target::Fcm(_) => Provider::Fcm,
            Target::Apns(_) => Provider::Apns,
            Target::WebPush(_) => Provider::WebPush,
            Target::Webhook(_) => Provider::Webhook,
            Target::Sns(_) => Provider::Sns,
            Target::Azure(_) => Provider::Azure,
            Target::OneSignal(_) => Provider::OneSignal,
        }
    }
}

pub(crate) fn is_device_token(token: &str) -> bool {
    token.len() <= APNS_TOKEN_LEN_MAX
        && token.len().is_multiple_of(2)
        && token.bytes().all(|byte| byte.is_ascii_hexdigit())
}

impl From<SubscriptionError> for Error {
    fn from(error: SubscriptionError) -> Self {
        match error {
            SubscriptionError::Endpoint => Self::Endpoint,
            SubscriptionError::Json(_) | SubscriptionError::Key | SubscriptionError::Auth => {
                Self::Subscription(error.to_string())
            }
        }
    }
}

/// Hides the token, which may be enough to push to the device.
impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Address").field("provider", &self.provider()).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4";
    const AUTH: &str = "BTBZMqHH6r4Tts7J_aSIgg";

    fn subscription(endpoint: &str, key: &str, auth: &str) -> Result<Address, Error> {
        let json = serde_json::json!({
            "endpoint": endpoint, "expirationTime": null, "keys": {"p256dh": key, "auth": auth},
        });
        Address::parse(Provider::WebPush, &json.to_string())
    }

    #[test]
    fn each_provider_has_its_own_kind_of_token() {
        for (provider, token) in [
            (Provider::Fcm, "fGx3:APA91bH_x-y"),
            (Provider::Apns, "00FFab12"),
            (Provider::Webhook, "what ever\nit \u{1f980} is"),
        ] {
            assert_eq!(Address::parse(provider, token).map(|address| address.provider()), Ok(provider));
            assert_eq!(Address::parse(provider, &"a".repeat(TOKEN_LEN_MAX + 1)), Err(Error::TooLong));
        }
        // A webhook may identify devices by their user alone.
        assert!(Address::parse(Provider::Webhook, "").is_ok());
        for provider in [Provider::Fcm, Provider::Apns, Provider::WebPush] {
            assert_eq!(Address::parse(provider, ""), Err(Error::Empty));
        }
        assert_eq!(Address::parse(Provider::Fcm, "two words"), Err(Error::Fcm));
        for token in ["../x", "abc", "0x12", &"ab".repeat(101)] {
            assert_eq!(Address::parse(Provider::Apns, token), Err(Error::Apns), "{token}");
        }
    }

    #[test]
    fn a_browsers_subscription_is_checked_in_all_its_parts() {
        let endpoint = "https://updates.push.services.mozilla.com/wpush/v2/gAAAAA";
        assert_eq!(subscription(endpoint, KEY, AUTH).unwrap().provider(), Provider::WebPush);
        assert_eq!(subscription(endpoint, &format!("{KEY}="), &format!("{AUTH}==")), subscription(endpoint, KEY, AUTH));

        assert_eq!(subscription("http://10.0.0.1/", KEY, AUTH), Err(Error::Endpoint));
        let off_the_curve = KEY.replace("Aiw4", "Aiw8");
        for (key, auth) in [("AAAA", AUTH), (&off_the_curve, AUTH), (KEY, "AAAA"), (KEY, "?")] {
            assert!(matches!(subscription(endpoint, key, auth), Err(Error::Subscription(_))), "{key} {auth}");
        }
        assert!(matches!(Address::parse(Provider::WebPush, "{}"), Err(Error::Subscription(_))));
    }

    #[test]
    fn an_address_does_not_show_its_token() {
        let address = Address::parse(Provider::Fcm, "token-of-a-phone").unwrap();
        assert_eq!(format!("{address:?}"), "Address { provider: Fcm, .. }");
    }
}
