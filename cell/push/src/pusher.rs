//! Pushes a notification through the provider of its address, within a bounded time.

use std::collections::BTreeMap;
use std::fmt;

use cell_outbound::Client;
use cell_types::Timestamp;
use tokio::time::timeout;

use crate::address::{Address, Error, Target};
use crate::apns::{self, Apns};
use crate::azure::{self, Azure};
use crate::fcm::{self, Fcm};
use crate::http_client::{HttpClient, PUSH_TIMEOUT};
use crate::notification::{Badge, Notification, Push};
use crate::one_signal::{self, OneSignal};
use crate::outcome::{Outcome, ProviderResponse};
use crate::provider::Provider;
use crate::settings::{self, Settings};
use crate::sns::{self, Sns};
use crate::web_push::{self, WebPush};
use crate::webhook::{self, Webhook};

/// Sends notifications. It supports concurrent calls.
pub struct Pusher {
    senders: Senders,
    http: HttpClient,
    apps: BTreeMap<String, Self>,
}

/// The configured providers.
struct Senders {
    fcm: Option<Fcm>,
    apns: Option<Apns>,
    web_push: Option<WebPush>,
    webhook: Option<Webhook>,
    sns: Option<Sns>,
    azure: Option<Azure>,
    one_signal: Option<OneSignal>,
}

impl Pusher {
    /// Loads the system's CA certificates, but does not connect yet.
    ///
    /// # Errors
    /// The first invalid setting.
    pub fn new(settings: Settings) -> Result<Self, settings::Error> {
        Self::with_client(&settings, Client::new("push providers"))
    }

    /// Like [`Self::new`], with the client's CA bundle and proxies instead of the environment's.
    ///
    /// # Errors
    /// The first invalid setting.
    pub fn with_client(settings: &Settings, client: Client) -> Result<Self, settings::Error> {
        let apps = each_app(settings, |app| Self::with_client(app, client.clone()))?;
        Ok(Self { senders: Senders::new(settings)?, http: HttpClient(client), apps })
    }

    /// The providers of the further apps, by name.
    pub const fn apps(&self) -> &BTreeMap<String, Self> {
        &self.apps
    }

    /// Whether this provider is configured.
    pub fn supports(&self, provider: Provider) -> bool {
        match provider {
            Provider::Fcm => self.senders.fcm.is_some(),
            Provider::Apns => self.senders.apns.is_some(),
            Provider::WebPush => self.senders.web_push.is_some(),
            Provider::Webhook => self.senders.webhook.is_some(),
            Provider::Sns => self.senders.sns.is_some(),
            Provider::Azure => self.senders.azure.is_some(),
            Provider::OneSignal => self.senders.one_signal.is_some(),
        }
    }

    /// Checks that pushes to this address are possible. Call it when a client registers the address.
    ///
    /// # Errors
    /// If its provider is not configured, or it names a push service or platform application that is not allowed.
    pub fn accepts(&self, address: &Address) -> Result<(), Error> {
        match (&address.target, &self.senders) {
            (Target::WebPush(to), Senders { web_push: Some(web_push), .. }) if !web_push.allows(to) => {
                Err(Error::ForeignHost(to.host().to_owned()))
            }
            (Target::Sns(to), Senders { sns: Some(sns), .. }) => sns.url_for(to).map(drop),
            _ if self.supports(address.provider()) => Ok(()),
            _ => Err(Error::NotConfigured(address.provider())),
        }
    }

    /// Makes one attempt to notify one device, within 10 s. A retry must use the same notification, with the same ID.
    ///
    /// `now` goes into tokens and signatures, and providers refuse a time that is far off.
    pub async fn push(&self, address: &Address, notification: &Notification, now: Timestamp) -> Outcome {
        self.send(address, Push::Notification(notification), now).await
    }

    /// Whether this provider is configured and gets badge updates. Web Push never does: a browser must display every push. Nor does
    /// OneSignal, whose subscriptions may be browsers.
    pub fn supports_badges(&self, provider: Provider) -> bool {
        match provider {
            Provider::Fcm => self.senders.fcm.as_ref().is_some_and(|fcm| fcm.badges),
            Provider::Apns => self.senders.apns.is_some(),
            Provider::WebPush | Provider::OneSignal => false,
            Provider::Webhook => self.senders.webhook.as_ref().is_some_and(|webhook| webhook.badges),
            Provider::Sns => self.senders.sns.as_ref().is_some_and(|sns| sns.badges),
            Provider::Azure => self.senders.azure.as_ref().is_some_and(|azure| azure.badges),
        }
    }

    /// Silently sets one device's unread count, within 10 s. Sends nothing and returns `None` unless [`Self::supports_badges`].
    pub async fn send_badge(&self, address: &Address, badge: &Badge, now: Timestamp) -> Option<Outcome> {
        if !self.supports_badges(address.provider()) {
            return None;
        }
        Some(self.send(address, Push::Badge(badge), now).await)
    }

    async fn send(&self, address: &Address, push: Push<'_>, now: Timestamp) -> Outcome {
        // The allowlist matches host names, so it also applies when a proxy resolves the name.
        match self.accepts(address) {
            Ok(()) => {}
            // Another replica accepted the registration, so this one may get the same settings when it restarts.
            Err(error @ Error::NotConfigured(_)) => return Outcome::later(error.to_string()),
            Err(error) => return Outcome::refused(error.to_string()),
        }
        // Tokens and `Retry-After` use Unix seconds.
        let now = now.as_millis() / 1000;
        match timeout(PUSH_TIMEOUT, self.senders.send(&self.http, address, push, now)).await {
            Ok(Ok(response)) => classify(address.provider(), push.user(), &response),
            Ok(Err(outcome)) => outcome,
            Err(_) => Outcome::later(cell_outbound::Error::Timeout(PUSH_TIMEOUT).to_string()),
        }
    }

    /// The VAPID public key in base64url: the `applicationServerKey` with which a browser subscribes.
    pub fn web_push_public_key(&self) -> Option<&str> {
        self.senders.web_push.as_ref().map(WebPush::public_key)
    }
}

impl fmt::Debug for Pusher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let supported: Vec<_> = Provider::ALL.into_iter().filter(|provider| self.supports(*provider)).collect();
        f.debug_struct("Pusher").field("supports", &supported).finish_non_exhaustive()
    }
}

impl Settings {
    /// Checks everything that can be checked without contacting a provider.
    ///
    /// # Errors
    /// The first invalid setting.
    pub fn validate(&self) -> Result<(), settings::Error> {
        each_app(self, Senders::new)?;
        Senders::new(self).map(drop)
    }
}

fn each_app<T>(
    settings: &Settings,
    open: impl Fn(&Settings) -> Result<T, settings::Error>,
) -> Result<BTreeMap<String, T>, settings::Error> {
    let open = |(name, app): (&String, &Settings)| {
        let expected = "a map from names of at most 64 bytes to providers";
        settings::valid("apps", expected, (name.len() <= 64 && app.apps.is_empty()).then_some(()))?;
        let opened = open(app).map_err(|error| settings::Error { app: Some(name.clone()), ..error })?;
        Ok((settings::name("apps", name)?, opened))
    };
    settings.apps.iter().map(open).collect()
}

impl Senders {
    fn new(settings: &Settings) -> Result<Self, settings::Error> {
        let Settings { fcm, apns, web_push, webhook, sns, azure, one_signal, apps: _ } = settings;
        Ok(Self {
            fcm: fcm.as_ref().map(Fcm::new).transpose()?,
            apns: apns.as_ref().map(Apns::new).transpose()?,
            web_push: web_push.as_ref().map(WebPush::new).transpose()?,
            webhook: webhook.as_ref().map(Webhook::new).transpose()?,
            sns: sns.as_ref().map(Sns::new).transpose()?,
            azure: azure.as_ref().map(Azure::new).transpose()?,
            one_signal: one_signal.as_ref().map(OneSignal::new).transpose()?,
        })
    }

    async fn send(
        &self,
        http: &HttpClient,
        address: &Address,
        push: Push<'_>,
        now: u64,
    ) -> Result<ProviderResponse, Outcome> {
        match (&address.target, self, push) {
            (Target::Fcm(device), Self { fcm: Some(fcm), .. }, _) => fcm.send(http, device, push, now).await,
            (Target::Apns(device), Self { apns: Some(apns), .. }, _) => apns.send(http, device, push, now).await,
            (Target::WebPush(to), Self { web_push: Some(web_push), .. }, Push::Notification(notification)) => {
                web_push.send(http, to, notification, now).await
            }
            (Target::Webhook(token), Self { webhook: Some(hook), .. }, _) => hook.send(http, token, push, now).await,
            (Target::Sns(to), Self { sns: Some(sns), .. }, _) => http.send(sns.request(to, push, now)?, now).await,
            (Target::Azure(to), Self { azure: Some(azure), .. }, _) => {
                http.send(azure.request(to, push, now), now).await
            }
            (Target::OneSignal(to), Self { one_signal: Some(hub), .. }, Push::Notification(notification)) => {
                http.send(hub.request(*to, notification), now).await
            }
            _ => Err(Outcome::refused(Error::NotConfigured(address.provider()).to_string())),
        }
    }
}

/// Every [`Outcome::Gone`] comes from here, so no registration is removed without a log line.
fn classify(provider: Provider, user: &str, response: &ProviderResponse) -> Outcome {
    let outcome = match provider {
        Provider::Fcm => fcm::classify(response),
        Provider::Apns => apns::classify(response),
        Provider::WebPush => web_push::classify(response),
        Provider::Webhook => webhook::classify(response),
        Provider::Sns => sns::classify(response),
        Provider::Azure => azure::classify(response),
        Provider::OneSignal => one_signal::classify(response),
    };
    if outcome == Outcome::Gone {
        let why = match provider {
            Provider::Fcm => fcm::summary(response),
            Provider::Sns => sns::summary(response),
            Provider::OneSignal => one_signal::GONE.to_owned(),
            Provider::Apns | Provider::WebPush | Provider::Webhook | Provider::Azure => response.summary(),
        };
        tracing::info!(%provider, user, why, "removing a push registration that the provider reports as invalid");
    }
    outcome
}
