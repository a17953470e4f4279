//! A user's own settings, devices and tokens.

pub(super) mod account;
pub(super) mod arrange;
pub(super) mod block;
pub(super) mod clear;
pub(super) mod hide;
pub(super) mod member_settings;
pub(super) mod push;
pub(super) mod read_all;
pub(super) mod revoke_tokens;
pub(super) mod show_presence;
