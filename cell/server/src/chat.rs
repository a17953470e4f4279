//! What a leader does for users and for the application's backend.

pub(crate) mod accounts;
pub(crate) mod backend;
pub(crate) mod delivery;
pub mod home;
pub(crate) mod overview;
pub mod pushes;
pub(crate) mod subscriptions;
pub(crate) mod transfer;
