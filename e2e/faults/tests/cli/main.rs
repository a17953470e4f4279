//! The tests that run `chatctl`, in one program.
#![expect(clippy::unwrap_used, reason = "a failed arrangement is a failed test")]

mod backend;
mod commands;
mod gateways;
mod local;
mod mishaps;
mod rotation;
mod support;
