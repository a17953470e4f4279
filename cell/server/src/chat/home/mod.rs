//! The home of users and conversations: the service that a cell's leader provides to sessions, wherever their gateways
//! are.

mod accounts;
mod acks;
pub(crate) mod backend;
mod background;
pub(crate) mod convert;

mod fair_queue;
mod files;
pub(crate) use self::files::trash;

mod inline;
mod keyring;
mod leaving;
mod loads;
mod membership;
mod opening;
mod ownership;
mod pacing;
mod peaks;
mod pipeline;
mod presence;
mod push_registration;
mod quota;
mod refusal;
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
pub use reply_sink::{LinkId, ReplySink};
pub(crate) use service::Parts;
pub use service::{Home, HomeSlot, Limits, Stats};

#[cfg(test)]
mod tests;
