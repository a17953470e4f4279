//! Blocks of ports that a running cluster reserves against the other clusters on this machine.
//!
//! A port appears free before its replica starts and while the replica is down, so a probe alone would let another
//! cluster take it.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::{Ipv4Addr, UdpSocket};

/// Enough for ten replicas.
const BLOCK_PORTS: u16 = 50;

/// Each reservation is the UDP port with the number of the block. It has one holder per network namespace, and is
/// released when that holder exits.
#[derive(Debug, Default)]
pub(crate) struct PortBlocks(BTreeMap<u16, UdpSocket>);

impl PortBlocks {
    /// Reserves the block of this port until `self` is dropped. Returns whether this cluster holds the block.
    pub(crate) fn hold(&mut self, port: u16) -> bool {
        let Entry::Vacant(block) = self.0.entry(port - port % BLOCK_PORTS) else { return true };
        UdpSocket::bind((Ipv4Addr::LOCALHOST, *block.key())).map(|socket| block.insert(socket)).is_ok()
    }
}
