//! Tests of the descriptor set, and of gossip between many processes on a network in memory.

mod board;
mod cluster;
mod spreading;
