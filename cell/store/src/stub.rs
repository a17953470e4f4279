//! What stands in the table of rows for a row that is not stored as it is. Nothing above [`super::Disk`] sees a stub.
//!
//! zero (1) | [`Stub`] in postcard | payload | checksum (4)

use serde::{Deserialize, Serialize};

use super::codec::{self, CHECKSUM_LEN};
use super::heap::Extent;
use super::key::hex;
use super::pack::Codec;
use crate::Error;

/// In place of a row's format, which is never zero.
const MARK: u8 = 0;

/// Variants are only appended. Each `len` is that of the row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stub {
    /// File format 3: the row is in [`super::parts`]. With the variant's number, `len` is a big-endian `u64`.
    Parts { len: [u8; 7] },
    /// File format 4: the payload is a packed deduplication bucket.
    Bucket { len: u32 },
    /// File format 4: a compressed block in a [`super::heap`].
    Block { len: u32, codec: Codec, extent: Extent },
    /// File format 5, only in runs: the payload is a compressed block.
    Inline { len: u32, codec: Codec },
}

/// The size of a row's value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Lengths {
    /// As snapshots and moves carry it: the same on every replica.
    pub(crate) canonical: usize,
    /// In this file.
    pub(crate) stored: usize,
}

impl Stub {
    pub(crate) fn parts(len: usize) -> Self {
        let [_, len @ ..] = (len as u64).to_be_bytes();
        Self::Parts { len }
    }

    /// The stub in `stored` and its payload. `None` if `stored` is a row.
    pub fn read<'a>(key: &[u8], stored: &'a [u8]) -> Result<Option<(Self, &'a [u8])>, Error> {
        let [MARK, rest @ ..] = stored else { return Ok(None) };
        codec::check_sum(key, stored)?;
        let stub = postcard::take_from_bytes(&rest[..rest.len().saturating_sub(CHECKSUM_LEN)]);
        stub.map(Some).map_err(|_| Error::Unknown(format!("a stub of row {}", hex(key))))
    }

    /// Replaces what is in `out` by the stub's bytes.
    pub(crate) fn write(self, key: &[u8], payload: &[u8], out: &mut Vec<u8>) {
        out.clear();
        out.push(MARK);
        codec::write_postcard(&self, out);
        out.extend_from_slice(payload);
        codec::append_checksum(key, out);
    }

    pub(crate) fn row_len(self) -> usize {
        match self {
            Self::Parts { len } => len.iter().fold(0, |len, byte| len << 8 | usize::from(*byte)),
            Self::Bucket { len } | Self::Block { len, .. } | Self::Inline { len, .. } => len as usize,
        }
    }
}

impl Lengths {
    /// The lengths for a value of `len` bytes in the table of rows, which is this stub or else a plain row.
    pub(crate) fn of(stub: Option<Stub>, len: usize) -> Self {
        let canonical = stub.map_or(len, Stub::row_len);
        let stored = match stub {
            None | Some(Stub::Parts { .. }) => canonical,
            Some(Stub::Bucket { .. } | Stub::Inline { .. }) => len,
            Some(Stub::Block { extent, .. }) => len + extent.len as usize,
        };
        Self { canonical, stored }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::heap::Heap;

    #[test]
    fn the_bytes_of_stubs_never_change() {
        let extent = Extent { heap: Heap::History, offset: 4_092, len: 300 };
        let golden = [
            (Stub::parts(100_000), "0000000000000186a0"),
            (Stub::Bucket { len: 2_309 }, "00018512"),
            (Stub::Block { len: 2_000, codec: Codec::Quick, extent }, "0002d00f0102fc1fac02"),
        ];
        for (stub, bytes) in golden {
            let mut stored = Vec::new();
            stub.write(b"key", &[], &mut stored);
            assert_eq!(hex(&stored[..stored.len() - CHECKSUM_LEN]), bytes);
            assert_eq!(Stub::read(b"key", &stored).unwrap(), Some((stub, &[][..])));
        }
    }

    #[test]
    fn an_intact_stub_of_an_unknown_kind_is_too_new_and_not_damaged() {
        let mut stored = vec![MARK, 99];
        codec::append_checksum(b"key", &mut stored);
        assert!(matches!(Stub::read(b"key", &stored), Err(Error::Unknown(_))));
        assert!(matches!(Stub::read(b"other", &stored), Err(Error::Corrupt(_))));
    }
}
