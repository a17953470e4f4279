//! A load generator that is also a checker. It opens real sessions over WebSocket, and checks every message guarantee
//! of the protocol on every device.
//!
//! Fault-injection tests use [`chat::Run`]. The `load` program in `e2e/bench` is for manual use.

pub mod chat;
pub mod check;
pub mod clock;
pub mod dataset;
pub mod measure;
pub mod mix;
pub mod modes;
pub mod nats;
pub mod net;
pub mod processes;
pub mod scan;
pub mod text;
