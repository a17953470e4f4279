//! The hosts on the simulated network.

use std::fmt;
use std::str::FromStr;

use cell_types::{CellName, ReplicaName};

/// Identifies a replica by its cell's number and its number within the cell.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Slot {
    pub cell: u32,
    pub number: u32,
}

/// The name of the cell with this number.
pub fn cell_name(cell: u32) -> CellName {
    format!("c{cell}").parse().expect("a letter and a number are a cell's name")
}

impl Slot {
    /// The replica's name.
    pub fn name(self) -> ReplicaName {
        ReplicaName::in_cell(&cell_name(self.cell), self.number)
    }
}

impl fmt::Display for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "c{}-{}", self.cell, self.number)
    }
}

/// The error for a name that is not a valid slot.
#[derive(Debug)]
pub struct NoSuchSlot;

impl FromStr for Slot {
    type Err = NoSuchSlot;

    /// Reads what `Display` writes.
    fn from_str(name: &str) -> Result<Self, NoSuchSlot> {
        let (cell, number) = name.strip_prefix('c').and_then(|rest| rest.split_once('-')).ok_or(NoSuchSlot)?;
        match (cell.parse(), number.parse()) {
            (Ok(cell), Ok(number)) => Ok(Self { cell, number }),
            _ => Err(NoSuchSlot),
        }
    }
}

/// A machine with one process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Host {
    Replica(Slot),
    /// A client's device, by its number in the run.
    Device(u32),
    /// A gateway without storage, by its number.
    Gateway(u32),
}

/// A port on which a replica listens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Port {
    Peers,
    Clients,
}

impl Host {
    /// A unique number, for the trace's hash.
    pub fn number(self) -> u32 {
        match self {
            Self::Replica(slot) => (slot.cell << 8) + slot.number,
            Self::Device(number) => 0x1_0000 + number,
            Self::Gateway(number) => 0x8000_0000 + number,
        }
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Replica(slot) => slot.fmt(f),
            Self::Device(number) => write!(f, "device {number}"),
            Self::Gateway(number) => write!(f, "gateway-{number}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slot_is_parsed_from_its_name() {
        let slot = Slot { cell: 2, number: 1 };
        assert_eq!(slot.name().as_str(), slot.to_string());
        assert_eq!(slot.to_string().parse::<Slot>().unwrap(), slot);
        for name in ["", "c1", "1-2", "c-1", "c1-"] {
            assert!(name.parse::<Slot>().is_err(), "{name}");
        }
    }
}
