//! The kit for every test and benchmark with real processes: launchers, fault injection, and chat load with a checker.
//!
//! A test starts a [`LocalCluster`] and a [`Chat`] on it, injects a fault, waits for the cluster to recover, and checks
//! that no message was lost, duplicated or reordered.

mod admin;
pub mod certificates;
pub mod chat;
pub mod chatctl;
pub mod cluster;
pub mod collector;
pub mod file_cluster;
pub mod folder;
pub mod key_delivery;
pub mod ledger;
pub mod logs;
pub mod manual;
pub mod metrics;
pub mod mixed;
pub mod namespace;
pub mod network;
pub mod notes;
pub mod partitionable;
pub mod pauses;
pub mod pid;
pub mod poller;
pub mod process;
pub mod standalone;
pub mod status;
pub mod store;
pub mod thin_disk;
pub mod tmpfs;
mod tool;
pub mod trickle;
pub mod wait;

mod permit;
mod subnet;

pub use chat::{Chat, Verdict};
pub use chatctl::{Chatctl, Release};
pub use cluster::{HEAL_LIMIT, LocalCluster, Options, expect_exit};
pub use ledger::{Expectation, Ledger};
pub use mixed::MixedCluster;
pub use namespace::Link;
pub use network::Network;
pub use notes::Notes;
pub use partitionable::PartitionableCell;
pub use pid::Pid;
pub use poller::Poller;
pub use process::Process;
pub use standalone::StandaloneReplica;
pub use status::{Move, Replica, Role, Status};
pub use store::BackupStore;
pub use thin_disk::ThinDisk;
pub use tmpfs::SmallDisk;
pub use wait::await_condition;
