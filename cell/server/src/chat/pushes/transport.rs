//! The transport for push notifications: the providers, or a test's replacement for them.

use cell_push::{Address, AddressError, Badge, Notification, Outcome, Provider, Pusher};
use cell_types::{PushRegistration, Timestamp};
use futures_util::future::BoxFuture;

use crate::common::standing::{IS_GUEST, Outside};

/// Sends notifications to devices.
pub trait PushTransport: Send + Sync + 'static {
    /// Checks whether this registration could ever reach a device.
    ///
    /// # Errors
    /// The reason, worded for the client's developer.
    fn check(&self, registration: &PushRegistration) -> Result<(), String>;

    /// Makes one attempt to notify a device, which ends within seconds. `now` is the cell's time, which a single wrong
    /// clock does not affect.
    fn push<'a>(
        &'a self,
        to: &'a PushRegistration,
        notification: Notification,
        now: Timestamp,
    ) -> BoxFuture<'a, Outcome>;

    /// Whether [`Self::send_badge`] would send anything to this device.
    fn supports_badges(&self, _to: &PushRegistration) -> bool {
        false
    }

    /// Silently sets a device's unread count, once. `None` means that the device gets no badge updates, and nothing was sent.
    fn send_badge<'a>(
        &'a self,
        _to: &'a PushRegistration,
        _badge: Badge,
        _now: Timestamp,
    ) -> BoxFuture<'a, Option<Outcome>> {
        Box::pin(async { None })
    }
}

impl PushTransport for Pusher {
    fn check(&self, registration: &PushRegistration) -> Result<(), String> {
        of_app(self, registration)?.accepts(&address(registration)?).map_err(|error| error.to_string())
    }

    fn push<'a>(
        &'a self,
        to: &'a PushRegistration,
        notification: Notification,
        now: Timestamp,
    ) -> BoxFuture<'a, Outcome> {
        Box::pin(async move {
            match (of_app(self, to), address(to)) {
                (Ok(app), Ok(address)) => app.push(&address, &notification, now).await,
                // Another replica accepted the registration, so this one may get the same settings when it restarts.
                (Err(why), _) => Outcome::Later { after: None, why },
                (_, Err(why)) => Outcome::Refused { why },
            }
        })
    }

    fn supports_badges(&self, to: &PushRegistration) -> bool {
        to.provider.parse().is_ok_and(|provider| of_app(self, to).is_ok_and(|app| app.supports_badges(provider)))
    }

    fn send_badge<'a>(
        &'a self,
        to: &'a PushRegistration,
        badge: Badge,
        now: Timestamp,
    ) -> BoxFuture<'a, Option<Outcome>> {
        Box::pin(async move {
            match address(to) {
                Ok(address) => of_app(self, to).ok()?.send_badge(&address, &badge, now).await,
                Err(why) => Some(Outcome::Refused { why }),
            }
        })
    }
}

/// A guest's notifications wait like those for a provider that is down.
impl PushTransport for Outside<dyn PushTransport> {
    fn check(&self, registration: &PushRegistration) -> Result<(), String> {
        self.1.check(registration)
    }

    fn push<'a>(
        &'a self,
        to: &'a PushRegistration,
        notification: Notification,
        now: Timestamp,
    ) -> BoxFuture<'a, Outcome> {
        if self.0.is_guest() {
            return Box::pin(async { Outcome::Later { after: None, why: IS_GUEST.to_owned() } });
        }
        self.1.push(to, notification, now)
    }

    fn supports_badges(&self, to: &PushRegistration) -> bool {
        !self.0.is_guest() && self.1.supports_badges(to)
    }

    fn send_badge<'a>(
        &'a self,
        to: &'a PushRegistration,
        badge: Badge,
        now: Timestamp,
    ) -> BoxFuture<'a, Option<Outcome>> {
        if self.0.is_guest() { Box::pin(async { None }) } else { self.1.send_badge(to, badge, now) }
    }
}

fn of_app<'a>(pusher: &'a Pusher, registration: &PushRegistration) -> Result<&'a Pusher, String> {
    let Some(name) = registration.app.as_deref() else { return Ok(pusher) };
    pusher.apps().get(name).ok_or_else(|| format!("the app {name:?} is not configured on this cluster"))
}

fn address(registration: &PushRegistration) -> Result<Address, String> {
    let provider: Provider =
        registration.provider.parse().map_err(|error: cell_push::ProviderError| error.to_string())?;
    Address::parse(provider, &registration.token).map_err(|error: AddressError| error.to_string())
}
