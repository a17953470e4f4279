//! The keys that a replica accepts, and their rate limits.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::Duration;

use cell_protocol::{ErrorCode, Failure};
use cell_types::backend::{ApiKey, KeySet, Scope};
use http::HeaderMap;
use http::header::AUTHORIZATION;
use tokio::time::Instant;

/// A key that was idle may use this much time's worth of its rate in one burst.
const BURST: Duration = Duration::from_secs(10);

/// The keys in use, by hash. Clones share them.
#[derive(Clone, Default)]
pub struct Keys(Arc<RwLock<BTreeMap<String, Arc<Key>>>>);

pub(crate) struct Key {
    stored: ApiKey,
    /// When the key's burst allowance is fully refilled.
    refilled_at: Mutex<Option<Instant>>,
}

impl Keys {
    /// Replaces all keys. One that is unchanged keeps the state of its rate limit.
    pub fn replace(&self, set: KeySet) {
        let mut keys = self.0.write().unwrap_or_else(PoisonError::into_inner);
        let entry = |stored: ApiKey| {
            let (hash, kept) = (stored.sha256.clone(), keys.get(&stored.sha256).filter(|key| key.stored == stored));
            (hash, kept.cloned().unwrap_or_else(|| Arc::new(Key { stored, refilled_at: Mutex::default() })))
        };
        *keys = set.keys.into_iter().map(entry).collect();
    }

    /// Only hashes are compared, so the time that this takes reveals nothing about a key.
    pub(crate) fn authenticate(&self, headers: &HeaderMap) -> Result<Arc<Key>, Failure> {
        let header = headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok()?.split_once(' '));
        let Some((_, secret)) = header.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer")) else {
            return Err(Failure::new(ErrorCode::Token, "the header `Authorization: Bearer KEY` is required"));
        };
        let hash = ApiKey::hash(secret.trim().as_bytes());
        let key = self.0.read().unwrap_or_else(PoisonError::into_inner).get(&hash).cloned();
        key.ok_or_else(|| Failure::new(ErrorCode::Token, "the API key is unknown or revoked"))
    }
}

impl Key {
    pub(crate) fn name(&self) -> &str {
        &self.stored.name
    }

    pub(crate) fn authorize(&self, scope: Scope) -> Result<(), Failure> {
        if self.stored.scopes.contains(&scope) {
            return Ok(());
        }
        Err(Failure::new(ErrorCode::Scope, format!("the key lacks the scope `{}`", scope.name())))
    }

    /// Counts one request against `rate` requests per second. A refused request does not count.
    pub(crate) fn spend(&self, rate: NonZeroU32) -> Result<(), Failure> {
        let mut refilled_at = self.refilled_at.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        let next = refilled_at.map_or(now, |at| at.max(now)) + Duration::from_secs(1) / rate.get();
        let excess = next.saturating_duration_since(now + BURST);
        if !excess.is_zero() {
            let failure = Failure::new(ErrorCode::SlowDown, format!("the key exceeds {rate} requests per second"));
            return Err(Failure { retry_ms: excess.as_millis().try_into().ok(), ..failure });
        }
        *refilled_at = Some(next);
        Ok(())
    }
}
