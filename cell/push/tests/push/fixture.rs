//! A pusher with providers on loopback, and a clock that the test sets.

use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use cell_outbound::{Client, Proxies};
use cell_push::{Address, Badge, Notification, Outcome, Provider, Pusher, Settings, Text};
use cell_types::Timestamp;
use serde_json::Value;

/// The time at which each test starts, in Unix seconds.
pub(crate) const START: u64 = 1_700_000_000;

pub(crate) struct Fixture {
    pub(crate) pusher: Pusher,
    now_ms: AtomicU64,
}

impl Fixture {
    pub(crate) fn new(settings: Value) -> Self {
        Self::with_proxies(settings, Proxies::default())
    }

    pub(crate) fn with_proxies(settings: Value, proxies: Proxies) -> Self {
        let settings: Settings = serde_json::from_value(settings).unwrap();
        let client = Client::with(rustls::RootCertStore::empty(), proxies);
        Self { pusher: Pusher::with_client(&settings, client).unwrap(), now_ms: AtomicU64::new(START * 1000) }
    }

    /// Sets Alice's unread count to 2.
    pub(crate) async fn badge(&self, provider: Provider, token: &str) -> Option<Outcome> {
        let badge = Badge { user: "alice".into(), unread: 2 };
        self.pusher.send_badge(&Address::parse(provider, token).unwrap(), &badge, self.now()).await
    }

    pub(crate) async fn push(&self, provider: Provider, token: &str) -> Outcome {
        self.push_notification(provider, token, &hello()).await
    }

    pub(crate) async fn push_notification(
        &self,
        provider: Provider,
        token: &str,
        notification: &Notification,
    ) -> Outcome {
        let address = Address::parse(provider, token).unwrap();
        // The future must be `Send`, because a server pushes from many tasks.
        let push: Pin<Box<dyn Future<Output = Outcome> + Send + '_>> =
            Box::pin(self.pusher.push(&address, notification, self.now()));
        push.await
    }

    pub(crate) fn now(&self) -> Timestamp {
        Timestamp::from_millis(self.now_ms.load(Ordering::Relaxed))
    }

    /// Sets the wall clock to this many seconds after the start.
    pub(crate) fn set_clock(&self, after_s: u64) {
        self.now_ms.store((START + after_s) * 1000, Ordering::Relaxed);
    }
}

pub(crate) fn hello() -> Notification {
    Notification {
        id: "0191d3a0-1111-7000-8000-000000000001".into(),
        user: "alice".into(),
        conversation: "c1".into(),
        text: Some(Text { title: "Bob".into(), body: "hello".into() }),
        origin: None,
        unread: 3,
        ttl: Duration::from_secs(3600),
        data: None,
        key: None,
    }
}

pub(crate) fn without_text() -> Notification {
    Notification { text: None, ..hello() }
}

/// An outcome without its human-readable reason.
pub(crate) fn kind(outcome: &Outcome) -> Kind {
    match outcome {
        Outcome::Delivered => Kind::Delivered,
        Outcome::Gone => Kind::Gone,
        Outcome::Later { after, .. } => Kind::Later(after.map(|after| after.as_secs())),
        Outcome::Refused { .. } => Kind::Refused,
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Delivered,
    Gone,
    /// The retry delay, in seconds.
    Later(Option<u64>),
    Refused,
}
