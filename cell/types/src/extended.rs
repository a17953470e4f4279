//! Extends a released byte of flags in postcard: if its highest bit is set, a value follows it.

use std::fmt;
use std::marker::PhantomData;

use serde::de::{SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::tagged::next;

/// The bit that announces the value.
pub const EXTENDED: u8 = 0x80;

/// Seven flags, and a value that older formats lack.
#[derive(Debug)]
pub struct Extended<T>(pub u8, pub Option<T>);

impl<T: Serialize> Serialize for Extended<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self(flags, None) => (flags,).serialize(serializer),
            Self(flags, Some(value)) => (flags | EXTENDED, value).serialize(serializer),
        }
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Extended<T> {
    #[inline]
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Parts<T>(PhantomData<T>);

        impl<'de, T: Deserialize<'de>> Visitor<'de> for Parts<T> {
            type Value = Extended<T>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("flags")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<Self::Value, A::Error> {
                let flags: u8 = next(&mut parts)?;
                Ok(Extended(flags & !EXTENDED, (flags & EXTENDED != 0).then(|| next(&mut parts)).transpose()?))
            }
        }

        deserializer.deserialize_tuple(2, Parts(PhantomData))
    }
}
