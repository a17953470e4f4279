//! The session frames of release 0.2.0 (feature level 6), for the duration of a rolling upgrade. The next release deletes this module.
//!
//! A link uses them if its peer's program supports no higher level. The cluster then has no newer commands, events or fields either, so
//! additions to the current types need no change here.

mod from_home;
mod to_home;
mod views;

use super::peers::DecodeError;
use cell_types::Level;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub(crate) use self::from_home::FromHome6;

/// A message of a session link, which has a current encoding and that of level 6.
pub(crate) trait Encoded: Serialize + DeserializeOwned {
    type Level6: Serialize + DeserializeOwned;

    fn downgrade(self) -> Self::Level6;

    fn upgrade(old: Self::Level6) -> Self;

    /// Appends the message to a frame for a peer that supports up to this level.
    fn append(self, frame: Vec<u8>, peer: Level) -> Vec<u8> {
        let written = if peer >= Level::TAGGED_RECORDS {
            postcard::serialize_with_flavor(&self, frame)
        } else {
            postcard::serialize_with_flavor(&self.downgrade(), frame)
        };
        written.expect("messages between processes are plain data")
    }

    /// Reads the first message of a frame from such a peer, and returns the rest.
    fn take(frame: &[u8], peer: Level) -> Result<(Self, &[u8]), DecodeError> {
        if peer >= Level::TAGGED_RECORDS {
            return postcard::take_from_bytes(frame);
        }
        postcard::take_from_bytes(frame).map(|(old, rest)| (Self::upgrade(old), rest))
    }
}

/// Declares an enum as level 6 encodes it. A variant with named fields is the same in the current enum, and converts automatically.
/// A tuple variant is left to the caller. postcard encodes both kinds alike.
macro_rules! frozen {
    ($name:ident for $current:ident { $($variant:ident $({ $($field:ident: $type:ty),* })? $(($($part:ty),*))?,)+ }) => {
        #[derive(Debug, serde::Serialize, serde::Deserialize)]
        pub(crate) enum $name {
            $($variant $({ $($field: $type),* })? $(($($part),*))?,)+
        }

        impl $name {
            fn from_same(current: $current, otherwise: impl FnOnce($current) -> Self) -> Self {
                match current {
                    $($($current::$variant { $($field),* } => Self::$variant { $($field),* },)?)+
                    other => otherwise(other),
                }
            }

            fn into_same(self, otherwise: impl FnOnce(Self) -> $current) -> $current {
                match self {
                    $($(Self::$variant { $($field),* } => $current::$variant { $($field),* },)?)+
                    other => otherwise(other),
                }
            }
        }
    };
}
use frozen;

const SAME: &str = "the variants with named fields convert automatically";
