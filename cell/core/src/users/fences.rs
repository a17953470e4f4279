//! The revocations of recently erased users, which every cell knows.
//!
//! Only a user's home ends sessions. A gateway that cannot reach it, or a command that was delayed, could otherwise write to a
//! conversation after the erasure has been there.

use std::time::Duration;

use cell_store::Entity;
use cell_types::{Timestamp, UserId, UserKey};

use crate::state::State;
use crate::state::index::IndexKey;
use crate::state::key::ChatEntity;
use crate::state::tables::Tables;

/// No partition or stall that a session survives lasts this long. At the model size, a cell then keeps about 150,000 fences.
pub const FENCE_LIFETIME: Duration = Duration::from_hours(48);

/// Writes with the user's tokens from before this time are refused in this cell.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Fence(pub(crate) UserKey, pub(crate) Timestamp);

impl IndexKey for Fence {
    const PREFIX: &'static [u8] = b"fence/";

    fn write(&self) -> Vec<u8> {
        [&self.1.as_millis().to_be_bytes(), Entity::user(self.0).as_bytes()].concat()
    }

    fn read(bytes: &[u8]) -> Option<Self> {
        let (before, user) = bytes.split_first_chunk()?;
        Some(Self(Entity::of_key(user)?.as_user()?, Timestamp::from_millis(u64::from_be_bytes(*before))))
    }
}

impl Tables {
    pub(crate) fn expire_fences(&mut self) {
        let oldest = self.position.log_time.minus(FENCE_LIFETIME);
        let expired: Vec<_> = self.fences.iter().filter(|fence| fence.1 < oldest).copied().collect();
        expired.iter().for_each(|fence| self.fences.set(fence, false));
    }
}

impl State {
    pub fn has_fences(&self) -> bool {
        self.tables.fences.len() > 0
    }

    /// Whether an erasure has revoked the tokens that this user got at this time. Reads no row.
    pub fn is_fenced(&self, user: &UserId, issued_at: Timestamp) -> bool {
        let key = user.key();
        let mut later = self.tables.fences.iter_from(Fence(key, issued_at)).take_while(|fence| fence.0 == key);
        later.any(|fence| issued_at < fence.1)
    }
}
