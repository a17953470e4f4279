//! Names of clusters, cells, replicas and volumes.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::Error;
use crate::text::check_length;

macro_rules! number {
    ($(#[$doc:meta])* $name:ident($inner:ty)) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name($inner);

        impl $name {
            pub const fn new(number: $inner) -> Self {
                Self(number)
            }

            pub const fn get(self) -> $inner {
                self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&self.0, f)
            }
        }
    };
}

number! {
    /// Raft's id of one replica on one volume. Comes from a replicated counter and is never used again.
    NodeId(u64)
}
number! {
    /// Distinguishes successive cells with the same name. Every call carries it.
    Incarnation(u64)
}

impl Incarnation {
    /// The incarnation of a cell that was never recovered.
    pub const FIRST: Self = Self(1);
}

number! {
    /// The number of process starts on a volume. Peers track it to detect a volume that was rolled back.
    BootCount(u64)
}

/// Random id of a replica's volume, made when the empty volume is first opened. Text form: 32 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct VolumeId(u128);

impl VolumeId {
    pub const fn new(bits: u128) -> Self {
        Self(bits)
    }

    pub const fn get(self) -> u128 {
        self.0
    }
}

impl fmt::Display for VolumeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl fmt::Debug for VolumeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for VolumeId {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let malformed = Error::Malformed { what: "volume id", why: "expected 32 hexadecimal digits" };
        if text.len() != 32 || !text.bytes().all(|b| b.is_ascii_hexdigit()) {
            return Err(malformed);
        }
        u128::from_str_radix(text, 16).map(Self).map_err(|_| malformed)
    }
}

impl Serialize for VolumeId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for VolumeId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

/// Longest name in bytes: a Kubernetes object derives its own from it and must stay below 63.
const NAME_LEN_MAX: usize = 50;

macro_rules! name {
    ($(#[$doc:meta])* $name:ident, $what:literal) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, Hash)]
        pub struct $name(String);

        /// Shorter ones first: `c2` comes before `c10`.
        impl Ord for $name {
            fn cmp(&self, other: &Self) -> std::cmp::Ordering {
                (self.0.len(), &self.0).cmp(&(other.0.len(), &other.0))
            }
        }

        impl PartialOrd for $name {
            fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
                Some(self.cmp(other))
            }
        }

        impl $name {
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl FromStr for $name {
            type Err = Error;

            fn from_str(text: &str) -> Result<Self, Error> {
                check_length($what, text, 1, NAME_LEN_MAX)?;
                let allowed = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-';
                if !text.bytes().all(allowed) || text.starts_with('-') || text.ends_with('-') {
                    return Err(Error::Character { what: $what, allowed: "a-z, 0-9 and '-' (not as the first or last character)" });
                }
                Ok(Self(text.to_owned()))
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(&self.0)
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
            }
        }
    };
}

name! {
    /// A cluster's id: what every call between its processes carries, so that two clusters never mix.
    ClusterId, "cluster id"
}
name! {
    /// A cell's name, `c0`, `c1` …, from a counter, never reused.
    CellName, "cell name"
}
name! {
    /// A replica's slot in its cell, `c0-1`: the name under which its peers find it.
    ReplicaName, "replica name"
}

/// The cell name under which gateways without storage call replicas. Real cells are named `c0`, `c1`, …
const GATEWAYS: &str = "gateway";

impl CellName {
    /// Stands for the cell of a gateway without storage. It never has a descriptor, a range or a replica.
    pub fn gateways() -> Self {
        Self(GATEWAYS.to_owned())
    }
}

impl ReplicaName {
    /// A gateway's name in the logs of replicas. It uses the end of the given name, which distinguishes pods, and need
    /// not be unique.
    pub fn of_gateway(name: &str) -> Self {
        let suffix = name.rsplit(|c: char| !c.is_ascii_alphanumeric()).find(|part| !part.is_empty()).unwrap_or("0");
        let room = NAME_LEN_MAX - GATEWAYS.len() - 1;
        Self(format!("{GATEWAYS}-{}", suffix[suffix.len().saturating_sub(room)..].to_ascii_lowercase()))
    }

    /// Whether this names a gateway without storage.
    pub fn is_gateway(&self) -> bool {
        self.0.rsplit_once('-').is_some_and(|(cell, _)| cell == GATEWAYS)
    }

    /// The slot with this ordinal in a cell.
    pub fn in_cell(cell: &CellName, ordinal: u32) -> Self {
        Self(format!("{cell}-{ordinal}"))
    }

    /// The cell that this slot belongs to.
    pub fn cell(&self) -> Option<CellName> {
        self.0.rsplit_once('-').and_then(|(cell, _)| cell.parse().ok())
    }

    /// The ordinal at the end of the name, if there is one.
    pub fn ordinal(&self) -> Option<u32> {
        self.0.rsplit_once('-').and_then(|(_, ordinal)| ordinal.parse().ok())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_and_their_replicas_are_ordered_by_number() {
        let [second, tenth] = ["c2", "c10"].map(|name| name.parse::<CellName>().unwrap());
        assert!(second < tenth && ReplicaName::in_cell(&second, 4) < ReplicaName::in_cell(&tenth, 0));
    }

    #[test]
    fn a_slot_names_its_cell() {
        let cell = |name: &str| name.parse::<ReplicaName>().unwrap().cell();
        assert_eq!((cell("c10-2"), cell("c10")), (Some("c10".parse().unwrap()), None));
    }

    #[test]
    fn any_text_names_a_gateway() {
        assert_eq!(ReplicaName::of_gateway("chat.eu-gateway-7d9f-x2x4z").as_str(), "gateway-x2x4z");
        for text in ["", "-", "Ünï", "A_B-", &"x".repeat(253)] {
            let name: ReplicaName = ReplicaName::of_gateway(text).as_str().parse().unwrap();
            assert!(name.is_gateway() && name.cell() == Some(CellName::gateways()), "{text}");
        }
        assert!(!"c0-1".parse::<ReplicaName>().unwrap().is_gateway());
    }

    #[test]
    fn names_that_kubernetes_would_refuse_are_refused() {
        assert!("c0-1".parse::<ReplicaName>().is_ok());
        for text in ["", "C0", "-a", "a-", "a_b", &"x".repeat(51)] {
            assert!(text.parse::<CellName>().is_err(), "{text}");
        }
    }
}
