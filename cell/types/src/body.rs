//! Message bodies: JSON text kept byte for byte.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use serde::de::Visitor;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A body, checked once by the protocol (valid JSON, no raw CR or LF, bounded depth) and opaque from then on.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Body(
    // Every body is cloned, and the first clone of a `Bytes` allocates.
    #[serde(serialize_with = "write", deserialize_with = "read")] Arc<[u8]>,
);

impl Body {
    /// Wraps bytes that the protocol has checked, or that were stored after such a check.
    pub fn from_checked(bytes: Bytes) -> Self {
        Self::copy_checked(&bytes)
    }

    /// As [`Self::from_checked`], for borrowed bytes.
    pub fn copy_checked(bytes: &[u8]) -> Self {
        Self(bytes.into())
    }

    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

fn write<S: Serializer>(bytes: &[u8], to: S) -> Result<S::Ok, S::Error> {
    to.serialize_bytes(bytes)
}

fn read<'de, D: Deserializer<'de>>(from: D) -> Result<Arc<[u8]>, D::Error> {
    struct Shared;

    impl Visitor<'_> for Shared {
        type Value = Arc<[u8]>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("bytes")
        }

        fn visit_bytes<E>(self, bytes: &[u8]) -> Result<Self::Value, E> {
            Ok(bytes.into())
        }
    }

    // Text formats have bytes as a list or a string.
    if from.is_human_readable() {
        Ok(Bytes::deserialize(from)?.as_ref().into())
    } else {
        from.deserialize_bytes(Shared)
    }
}

impl fmt::Debug for Body {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&String::from_utf8_lossy(&self.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_is_serialized_as_bytes_in_binary_and_text_formats() {
        let body = Body::copy_checked(b"12");
        assert_eq!(postcard::to_vec(&body).unwrap(), b"\x0212");
        assert_eq!(postcard::from_bytes::<Body>(b"\x0212").unwrap(), body);
        assert_eq!(serde_json::to_string(&body).unwrap(), "[49,50]");
        for json in ["[49,50]", r#""12""#] {
            assert_eq!(serde_json::from_str::<Body>(json).unwrap(), body);
        }
    }
}
