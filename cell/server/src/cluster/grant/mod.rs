//! How a gateway without storage gets what a replica reads from its own cell: signing keys, time, feature level and fences.
//!
//! The gateway keeps one connection to any healthy replica and asks it for a grant every second. It signs resume tokens with
//! the key of that replica's cell, which every process already verifies. Grants also show whether the gateway is cut off.
//!
//! ```text
//! gateway (follow.rs)  ── empty frame ──────────────▶  replica (serve.rs)
//!                      ◀── Result<Grant, Denial> ──
//! ```

mod follow;
mod frames;
mod serve;
#[cfg(test)]
mod tests;

pub(crate) use follow::{Contact, Grants};
pub(crate) use serve::serve;
