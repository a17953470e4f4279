//! Tests of the descriptor set, and of gossip between many processes on a network in memory.

mod cluster;
mod descriptor_set;
mod spreading;
