//! The production implementations of the seams: the only part of a cell's process that touches sockets, files, clocks
//! and randomness.

pub mod abort;
pub(crate) mod admin_port;
pub(crate) mod api_port;
pub mod clients;
pub mod clock;
mod direct_file;
pub mod drain;
pub(crate) mod endpoint;
pub mod entropy;
mod file;
pub mod key_files;
pub mod key_set;
pub mod listen;
pub mod peer_address;
pub mod peer_security;
pub mod process;
mod resolver;
pub mod signals;
pub(crate) mod stores;
pub mod tls;
pub mod volume;
pub mod watchdog;
pub mod wire;
mod write_buffer;
