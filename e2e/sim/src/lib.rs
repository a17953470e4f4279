//! The deterministic simulator. It runs the real server and client on machines, disks, networks and clocks that derive
//! from a seed.
#![cfg(simulation)]

pub mod backend;
pub mod check;
pub mod client;
pub mod cluster;
pub mod disk;
pub mod hunt;
mod logs;
pub mod machine;
pub mod many_cells;
pub mod network;
pub mod plan;
pub mod power;
pub mod reached;
pub mod restore;
pub mod shrink;
pub mod simulation;
pub mod swarm;
pub mod trace;
