//! The simulated push provider. It accepts notifications, sometimes only on a retry, and reports them to the checkers.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use cell_push::{Notification, Outcome};
use cell_server::chat::pushes;
use cell_types::{PushRegistration, Timestamp};
use futures_util::future::BoxFuture;
use rand::RngExt;
use rand::rngs::SmallRng;
use tokio::time::sleep;

use crate::check::Checks;
use crate::machine::Seed;

/// The provider name with which devices register.
pub const PUSH_PROVIDER: &str = "simulated";

/// The provider's highest latency for one push.
const LATENCY_MS_MAX: u64 = 300;

/// One replica's client for the provider.
pub(super) struct PushProvider {
    random: Mutex<SmallRng>,
    checks: Checks,
}

impl PushProvider {
    pub(super) fn new(seed: Seed, checks: Checks) -> Arc<Self> {
        Arc::new(Self { random: Mutex::new(seed.rng()), checks })
    }
}

impl pushes::PushTransport for PushProvider {
    fn check(&self, registration: &PushRegistration) -> Result<(), String> {
        let is_known = &*registration.provider == PUSH_PROVIDER;
        is_known.then_some(()).ok_or_else(|| format!("there is only the provider {PUSH_PROVIDER}"))
    }

    fn push<'a>(&'a self, to: &'a PushRegistration, _: Notification, _: Timestamp) -> BoxFuture<'a, Outcome> {
        let (latency_ms, is_accepted) = {
            let mut random = self.random.lock().expect("no panic happens under this lock");
            (random.random_range(1..=LATENCY_MS_MAX), random.random_bool(0.9))
        };
        Box::pin(async move {
            sleep(Duration::from_millis(latency_ms)).await;
            if !is_accepted {
                return Outcome::Later { after: None, why: "the provider is busy".to_owned() };
            }
            self.checks.on_push(to);
            Outcome::Delivered
        })
    }
}
