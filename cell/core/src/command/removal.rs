//! Removing data: retention, expiry and erasure.

pub(super) mod budget;
pub(super) mod erase_conversation;
pub(super) mod erase_user;
pub(super) mod remove_expired;
pub(super) mod sweep;
pub(super) mod sweep_conversation;
pub(super) mod sweep_mids;
pub(super) mod sweep_retention;
pub(super) mod sweep_user;
mod upgrade;
