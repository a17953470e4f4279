//! The gRPC admin API of a cell. The local planner and the Kubernetes operator both use it.
//!
//! This crate exposes only domain types. Wire strings and numbers are validated once, in `convert.rs` and `ranges.rs`.

pub mod backup;
mod capacity;
pub mod client;
mod cold;
mod compaction;
mod convert;
mod field;
pub mod files;
pub mod input;
pub mod keys;
pub mod model;
mod ranges;
pub mod refusal;
pub mod rotation;
pub mod service;
pub mod tls;
pub mod token;
pub mod user_token;
pub mod users;
mod wire;

pub use backup::StoredCluster;
pub use client::Client;
pub use model::{Bootstrap, Fence, MoveRange, SetVoters, TransferLeadership};
pub use refusal::Refusal;
pub use service::{Admin, service};
pub use token::{SharedToken, Token};
