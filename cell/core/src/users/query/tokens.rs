//! Whether a token is still valid, and whether its user may sign in.

use cell_store::Error;
use cell_types::{DeviceId, Timestamp, UserId};

use crate::record::reply::Rejection;
use crate::state::State;
use crate::users::row::account::ErasureKey;

/// The verdict of a user's home on a valid token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admission {
    Admitted,
    /// The only refusal that is permanent, so that even a replica that lags may give it.
    Revoked,
    /// The user's erasure job is running.
    Erasing,
    Banned,
}

impl State {
    /// `now` decides whether a ban has expired, because log time does not advance in an idle cell. A ban comes before other refusals,
    /// so that a client does not fetch new tokens in vain.
    pub fn admission(
        &self,
        user: &UserId,
        device: &DeviceId,
        issued_at: Timestamp,
        now: Timestamp,
    ) -> Result<Result<Admission, Rejection>, Error> {
        let is_valid = match self.admits(user, device, issued_at)? {
            Ok(is_valid) => is_valid,
            Err(rejection) => return Ok(Err(rejection)),
        };
        let key = user.key();
        Ok(Ok(if self.banned_until(key, now)?.is_some() {
            Admission::Banned
        } else if !is_valid {
            Admission::Revoked
        } else if self.tables.running_erasures.has(&ErasureKey(key)) {
            Admission::Erasing
        } else {
            Admission::Admitted
        }))
    }

    /// No revocation reaches a token that is issued at this time or later, on any device.
    pub fn tokens_valid_from(&self, user: &UserId) -> Result<Result<Timestamp, Rejection>, Error> {
        self.at_home(user, |key| {
            let Some(row) = self.tables.users.get(&key)? else { return Ok(Timestamp::default()) };
            Ok(row.revoked_devices.iter().map(|(_, before)| *before).fold(row.revoked_before, Timestamp::max))
        })
    }

    /// Whether a token that was issued to this user at `issued_at` is still valid on this device. A revocation is
    /// permanent.
    pub fn admits(
        &self,
        user: &UserId,
        device: &DeviceId,
        issued_at: Timestamp,
    ) -> Result<Result<bool, Rejection>, Error> {
        let key = user.key();
        if let Err(rejection) = self.tables.check_owner(key.placement) {
            return Ok(Err(rejection));
        }
        let row = self.tables.users.get(&key)?;
        Ok(Ok(row.is_none_or(|row| issued_at >= row.revoked_before(device))))
    }
}
