//! `POST /v1/profile`, with which the chat page edits a profile. It exists only beside the development sign-in:
//! elsewhere, profiles belong to the application's backend.
//!
//! A site responds without waiting, so the status is 202, and the page polls the profile until it has changed.

use std::sync::{Arc, OnceLock, Weak};

use cell_api::model::Profile;
use cell_api::op::{Request, UserOp};
use cell_api::{Backend, check_profile};
use cell_protocol::Failure;
use cell_raft::runtime::spawn;
use cell_types::{Body, UserId};
use serde::Deserialize;
use tokio::sync::Semaphore;

use super::Refusal;

/// Changes that wait for their cell at once. The development sign-in has a handful of users.
const CHANGES_MAX: usize = 16;

#[derive(Debug)]
pub(crate) struct ProfileEditor {
    /// Unset on a gateway without storage.
    backend: OnceLock<Weak<dyn Backend>>,
    slots: Arc<Semaphore>,
}

#[derive(Deserialize)]
struct Change {
    user: UserId,
    name: Option<String>,
    avatar: Option<String>,
}

impl Default for ProfileEditor {
    fn default() -> Self {
        Self { backend: OnceLock::new(), slots: Arc::new(Semaphore::new(CHANGES_MAX)) }
    }
}

impl ProfileEditor {
    /// The site is created before the replica, so it gets the backend afterwards.
    pub(crate) fn attach(&self, backend: &Arc<dyn Backend>) {
        self.backend.get_or_init(|| Arc::downgrade(backend));
    }

    pub(super) fn is_available(&self) -> bool {
        self.backend.get().is_some()
    }

    /// Validates the change and starts to store it.
    pub(super) fn submit(&self, body: &[u8]) -> Result<(), Refusal> {
        let change: Change = serde_json::from_slice(body)
            .map_err(|_| Refusal::new(400, "expected {\"user\":\"NAME\"} with an optional name and avatar"))?;
        check_profile(change.name.as_deref(), change.avatar.as_deref())
            .map_err(|failure| Refusal::new(400, failure.message))?;
        let backend = self.backend.get().and_then(Weak::upgrade);
        let backend = backend.ok_or_else(|| Refusal::new(404, "this process does not store profiles"))?;
        let slot = self.slots.clone().try_acquire_owned();
        let slot = slot.map_err(|_| Refusal::new(429, "too many profile changes are in progress"))?;
        spawn(async move {
            if let Err(failure) = store(&*backend, change).await {
                tracing::warn!(%failure, "failed to store a profile for the chat page");
            }
            drop(slot);
        });
        Ok(())
    }
}

/// Keeps the profile's `data`, which the page does not edit.
async fn store(backend: &dyn Backend, Change { user, name, avatar }: Change) -> Result<(), Failure> {
    let Profile { data, .. } = backend.call(Request::User(user.clone(), UserOp::Profile)).await?.parse()?;
    let data = data.map(|json| Body::from_checked(json.get().as_bytes().to_vec().into()));
    backend.call(Request::User(user, UserOp::SetProfile { name, avatar, data })).await.map(drop)
}
