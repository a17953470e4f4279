//! The HTTP API for the application's backend.
//!
//! A route parses its request into an [`op::Request`] and passes it to a [`Backend`], which finds the responsible leader. That
//! leader answers with the JSON of a type in [`model`], or with a [`cell_protocol::Failure`].
//!
//! `routes` has the table of routes, and `service` the steps that they share. The crate uses no socket, file, wall clock or random
//! source: it gets what it needs in [`Parts`], so a simulation can call [`Api::router`] directly.

mod audit;
mod console;
mod document;

mod input;
mod keys;
pub mod model;
pub mod op;
mod problem;
mod routes;
mod service;
#[cfg(test)]
mod tests;
mod transfer;

pub use audit::Served;
pub use document::openapi;

pub use keys::Keys;
pub use op::{Backend, Json, Outcome};
pub use problem::Problem;
pub use routes::check_profile;
pub use service::{Api, Parts, Peer, Random};
