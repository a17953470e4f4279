//! The home of users and conversations: the service that a cell's leader provides to sessions, wherever their gateways
//! are.

mod acks;
pub(crate) mod convert;

pub(crate) mod caller;
pub(crate) mod executor;
mod fair_queue;
mod files;
pub mod leader;
mod profiles;
mod sessions;

mod inline;
mod keyring;
mod leaving;
mod loads;
mod opening;
mod ownership;
mod pacing;
mod peaks;
mod pipeline;
mod presence;
mod push_registration;
mod quota;
pub(crate) mod refusal;
mod relay;
mod reply_sink;
mod revoking;
mod rooms;
mod scheduler;
mod search;
mod service;
pub(crate) mod settings;
mod signals;
mod streams;
mod subscription;
mod sweeping;
mod table;
mod update_buffer;

pub use keyring::KeyGenerator;
pub use pacing::Limits;
pub use reply_sink::{LinkId, ReplySink};
pub use service::{Home, HomeSlot, Stats};

#[cfg(test)]
mod tests;
