//! Tests pushes against loopback servers that respond as the providers do.
#![expect(clippy::unwrap_used, reason = "a failed arrangement is a failed test")]

mod apns;
mod azure;
mod fcm;
mod fixture;
mod keys;
mod limits;
mod moto;
mod one_signal;
mod removals;
mod server;
mod settings;
mod sns;
mod web_push;
mod webhook;
