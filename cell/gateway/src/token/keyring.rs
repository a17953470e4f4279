//! The keys of resume tokens, from the cluster's replicated state.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, PoisonError, RwLock};

use cell_types::Timestamp;
use ed25519_dalek::{Signature, Signer};

/// The public half of a key that signs, or signed, resume tokens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VerifyingKey {
    pub id: u32,
    pub public: [u8; 32],
    /// The time until which the key verifies tokens.
    pub until: Timestamp,
}

/// The secret half of the key that signs now.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct SigningKey {
    pub id: u32,
    pub secret: [u8; 32],
}

impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SigningKey").field("id", &self.id).finish_non_exhaustive()
    }
}

/// A handle to this process's keys, which clones share. It is empty at first, and no session can be opened until there
/// is a signing key.
#[derive(Debug, Clone, Default)]
pub struct Keyring {
    keys: Arc<RwLock<Arc<Keys>>>,
    is_complete: Arc<AtomicBool>,
}

#[derive(Debug, Default)]
struct Keys {
    /// Cells choose ids at random, so two may have the same.
    verifying: BTreeMap<u32, Vec<(ed25519_dalek::VerifyingKey, Timestamp)>>,
    signing: Option<(u32, ed25519_dalek::SigningKey)>,
}

impl Keyring {
    pub fn new() -> Self {
        Self::default()
    }

    /// Replaces all keys at once. A key that is not a point on the curve verifies nothing.
    pub fn replace(&self, keys: impl IntoIterator<Item = VerifyingKey>, signing: Option<SigningKey>) {
        let mut verifying = BTreeMap::<_, Vec<_>>::new();
        for key in keys {
            if let Ok(public) = ed25519_dalek::VerifyingKey::from_bytes(&key.public) {
                verifying.entry(key.id).or_default().push((public, key.until));
            }
        }
        let signing = signing.map(|key| (key.id, ed25519_dalek::SigningKey::from_bytes(&key.secret)));
        let keys = Arc::new(Keys { verifying, signing });
        *self.keys.write().unwrap_or_else(PoisonError::into_inner) = keys;
    }

    /// Declares that the keys of all cells have had time to arrive. From now on, an unknown key belongs to a
    /// decommissioned cell.
    pub fn complete(&self) {
        self.is_complete.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_complete(&self) -> bool {
        self.is_complete.load(Ordering::Relaxed)
    }

    /// The id of the current key.
    pub(super) fn signs_with(&self) -> Option<u32> {
        self.keys().signing.as_ref().map(|(id, _)| *id)
    }

    /// Signs what `make` writes for the id of the current key.
    pub(super) fn sign(&self, make: impl FnOnce(u32) -> String) -> Option<(String, [u8; 64])> {
        let keys = self.keys();
        let (id, key) = keys.signing.as_ref()?;
        let text = make(*id);
        let signature = key.sign(text.as_bytes()).to_bytes();
        Some((text, signature))
    }

    pub(super) fn knows(&self, id: u32) -> bool {
        self.keys().verifying.contains_key(&id)
    }

    /// Whether a key with this id, if it still verifies at `now`, signed `text`.
    pub(super) fn verifies(&self, id: u32, now: Timestamp, text: &str, signature: &[u8; 64]) -> bool {
        let keys = self.keys();
        let (mut known, signature) = (keys.verifying.get(&id).into_iter().flatten(), Signature::from_bytes(signature));
        // Strict: no key or signature of small order, one signature per message.
        known.any(|(key, until)| now <= *until && key.verify_strict(text.as_bytes(), &signature).is_ok())
    }

    fn keys(&self) -> Arc<Keys> {
        Arc::clone(&self.keys.read().unwrap_or_else(PoisonError::into_inner))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_of_two_cells_with_the_same_id_both_verify() {
        let (keyring, until) = (Keyring::new(), Timestamp::from_millis(1));
        let secrets = [[1; 32], [2; 32]];
        let public = |secret| ed25519_dalek::SigningKey::from_bytes(&secret).verifying_key().to_bytes();
        let keys = || secrets.map(|secret| VerifyingKey { id: 7, public: public(secret), until });
        for secret in secrets {
            keyring.replace(keys(), Some(SigningKey { id: 7, secret }));
            let (text, signature) = keyring.sign(|id| id.to_string()).unwrap();
            assert!(keyring.verifies(7, until, &text, &signature));
        }
    }
}
