//! The devices that have an event stream or poll session on this gateway. The session's home has checked the token and
//! closes the session if it is revoked, so the device's command requests need no further check.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use cell_types::{DeviceId, Timestamp, UserKey};

use super::Peer;
use crate::home::SessionId;

#[derive(Debug, Default)]
pub struct AdmittedDevices(Mutex<HashMap<(UserKey, DeviceId), (SessionId, Timestamp)>>);

impl AdmittedDevices {
    pub(super) fn insert(&self, peer: &Peer, session: SessionId) {
        self.devices().insert((peer.user().key(), peer.device.clone()), (session, peer.bearer.issued_at));
    }

    /// Removes the device, unless a later session has replaced this one.
    pub(super) fn remove(&self, peer: &Peer, session: SessionId) {
        let (mut devices, device) = (self.devices(), (peer.user().key(), peer.device.clone()));
        if devices.get(&device).is_some_and(|(known, _)| *known == session) {
            devices.remove(&device);
        }
    }

    /// Whether the device's session vouches for this token, which it does if its own token is not newer.
    pub(super) fn covers(&self, peer: &Peer) -> bool {
        let devices = self.devices();
        let known = devices.get(&(peer.user().key(), peer.device.clone()));
        known.is_some_and(|(_, issued_at)| *issued_at <= peer.bearer.issued_at)
    }

    fn devices(&self) -> MutexGuard<'_, HashMap<(UserKey, DeviceId), (SessionId, Timestamp)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
