//! One replica's process: gateway, store and delivery in one, assembled over the seams.
//!
//! [`run`] is the entry point, and [`run_gateway`] that of a gateway without storage. The binary `cell` and the local cluster's
//! hidden commands call them. [`process::assembly`] is what runs, here and on a simulated machine.
//!
//! The modules are grouped into five parts: [`common`], [`cluster`], [`chat`], [`durability`] and [`process`].
//!
//! # Layers
//!
//! A module imports only from layers with a lower number. To call upwards, it declares a trait that the higher module
//! implements, as `home::ReplySink` does. `e2e/conventions/tests/conventions/layers.rs` reads this list and enforces it outside tests.
//!
//! 1. `render`, `workers`, `meters`, `log_limit`, `vital`, `budget`, `traces`, `cell_view`, `capacity`, `file_url`, `shares`, `standing`: stored types as JSON, metrics, log rate limiting, tasks that must not exit, shares of memory and disk, spans, what a gateway needs from a cell, capacity measurements, signed URLs, users' shares of pools, and whether the cluster is a guest.
//! 2. `application`, `peers`, `health`: the application's rules and endpoints, connections between processes, and liveness and readiness.
//! 3. `gossip`, `halt`: the cell descriptors, and stopping a cell that is fenced or rolled back.
//! 4. `rpc`: calls to a cell's leader, and routing of server API requests.
//! 5. `calls`, `ranges`, `tokens`, `pieces`, `grant`: commands to other cells, range administration, keys for resume tokens, the pieces of the store `cells`, and what replicas give to gateways without storage.
//! 6. `cold`: sealing old history, and reading it.
//! 7. `delivery`, `pushes`: the background services to which the leader passes work.
//! 8. `home`, `restore`: the leader's service for sessions, and a replica's part in a restore.
//! 9. `backup`, `mover`, `uplink`, `cut_off`, `stop`, `transfer`: continuous backup, range moves, routing of sessions, disconnecting clients, and uploads and downloads.
//! 10. `accounts`, `overview`, `subscriptions`, `custody`: the server API's operations on users, its lists that span cells, the delivery of events to the backend, and the ownership of the stores.
//! 11. `backend`: which service executes a server API request.
//! 12. `assembly`, `os`: the assembled replica, and the production implementations of the seams.
//! 13. `token_key`, `capacity_monitor`: the token key in use, and the sampling of CPU time and growth.
//! 14. `admin`, `gateway_admin`, `site`: the admin API of a replica and of a gateway, and the chat page.
//! 15. `options`: the flags.
//! 16. `ops`, `offline`: the metrics port and logs, and backups without a cluster.
//! 17. `run`: the process.

pub mod chat;
pub mod cluster;
pub mod common;
pub mod durability;
pub mod process;
#[cfg(test)]
#[path = "../../../e2e/faults/fixtures/frames.rs"]
mod released_frames;

pub use process::options::{GatewayOptions, LogFormat, Options};
pub use process::os::peer_address::PeerAddress;
pub use process::run::{check_push, run, run_gateway};
