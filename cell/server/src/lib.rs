//! One replica's process: gateway, store and delivery in one, assembled over the seams.
//!
//! [`run`] is the entry point, and [`run_gateway`] that of a gateway without storage. The binary `cell` and the local cluster's
//! hidden commands call them. [`process::assembly`] is what runs, here and on a simulated machine.
//!
//! # Layers
//!
//! Each folder is a layer, and imports only from those above it in this list. Within a layer, modules import in no circle. To call
//! a later layer, a module declares a trait that the other implements, as `chat::home::ReplySink` does. The convention tests read
//! this list.
//!
//! 1. [`common`]: metrics, limits, the application's settings, and the runner of the leader's workers.
//! 2. [`cluster`]: connections between processes, gossip, and calls to other cells.
//! 3. [`durability`]: backups, restores, cold storage, and the ownership of their stores.
//! 4. [`chat`]: what a leader does for sessions and for the backend.
//! 5. [`routing`]: the links from gateways to leaders, and range moves.
//! 6. [`process`]: flags, ports, the machine, and the assembly of all the above.

pub mod chat;
pub mod cluster;
pub mod common;
pub mod durability;
pub mod process;
#[cfg(test)]
#[path = "../../../e2e/faults/fixtures/frames.rs"]
mod released_frames;
pub mod routing;

pub use process::options::{GatewayOptions, LogFormat, Options};
pub use process::os::peer_address::PeerAddress;
pub use process::run::{check_push, run, run_gateway};
