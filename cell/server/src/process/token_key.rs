//! The shared key of user tokens (HS256), which rotates while the replica runs. See [`cell_admin::rotation`].

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use cell_admin::rotation::{Rotation, TOKEN_KEY_LEN_MIN};
use cell_admin::user_token::{self, Signer};
use cell_gateway::Gateway;
use cell_gateway::token::JwtKeys;
use cell_types::UserId;
use tokio::sync::watch;

use crate::common::application::TokenSigner;
use crate::process::os::key_files::{Key, KeyFiles};

/// After a revocation, each client is disconnected at a random moment within this time, because all of them need new
/// tokens.
const DISCONNECT_WITHIN: Duration = Duration::from_secs(5);

/// The values that are valid now.
#[derive(Debug, Clone)]
pub(crate) struct TokenKey(watch::Receiver<Rotation>);

/// Signs tokens that this cluster accepts.
pub(crate) struct TokenIssuer {
    pub(crate) key: TokenKey,
    pub(crate) issuer: Option<String>,
    pub(crate) audience: Option<String>,
    pub(crate) user_claim: String,
}

impl TokenSigner for TokenIssuer {
    fn sign(&self, user: &UserId, issued_at_s: u64, ttl: Duration) -> Result<String, user_token::Error> {
        let signer = Signer { key: self.key.current(), issuer: self.issuer.clone(), audience: self.audience.clone() };
        signer.sign_as(&self.user_claim, user, issued_at_s, ttl)
    }
}

impl TokenKey {
    /// Loads `file` into `keys`, now and whenever it changes.
    pub(crate) fn follow(files: &KeyFiles, file: &Path, keys: JwtKeys) -> anyhow::Result<Self> {
        let (sender, receiver) = watch::channel(Rotation::default());

        files.follow_key(Key::TokenKey, file, move |rotation: &Rotation| {
            anyhow::ensure!(
                rotation.desired().len() >= TOKEN_KEY_LEN_MIN,
                "the HS256 token key is too short and could be guessed; use at least {TOKEN_KEY_LEN_MIN} random bytes"
            );
            keys.replace_shared(rotation.accepted(), rotation.revoked_at());
            sender.send_replace(rotation.clone());
            Ok(())
        })?;
        Ok(Self(receiver))
    }

    /// A key that never changes.
    #[cfg(test)]
    pub(crate) fn fixed(key: &str) -> Self {
        Self(watch::channel(Rotation::read(key, None).unwrap()).1)
    }

    /// The value to sign with, which every replica accepts.
    pub(crate) fn current(&self) -> String {
        self.0.borrow().current().to_owned()
    }

    /// Makes all clients authenticate again whenever the key is revoked: any session may come from a forged token.
    pub(crate) fn disconnect_on_revocation(self, gateway: Arc<Gateway>) -> impl Future<Output = ()> {
        let Self(mut rotation) = self;
        let mut last = rotation.borrow().revoked_at();
        async move {
            while rotation.changed().await.is_ok() {
                let revoked_at = rotation.borrow_and_update().revoked_at();
                if revoked_at > std::mem::replace(&mut last, revoked_at) {
                    tracing::info!("the token key was revoked; disconnecting all clients, which need new tokens");
                    gateway.redirect_clients(DISCONNECT_WITHIN);
                }
            }
        }
    }
}
