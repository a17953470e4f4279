//! The format of a Reed-Solomon piece. Integers are big-endian, and checksums are XXH3-64.
//!
//! ```text
//! "CCPC"  format, k, m, index, name length (1 byte each)  object length (4)  object checksum (8)  shards checksum (8)
//! object name  checksum of all this (8)  shards
//! ```

use bytes::{Buf, BufMut, Bytes};
use cell_types::planted::{Planted, is_planted};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::Code;
use crate::store::{NAME_LEN_MAX, OBJECT_LEN_MAX, is_valid_name};

/// This many bytes from the start of a piece are enough for [`Header::read`].
pub const HEADER_LEN_MAX: usize = FIXED_LEN + NAME_LEN_MAX + 8;

const MAGIC: &[u8; 4] = b"CCPC";
const FORMAT: u8 = 1;
const FIXED_LEN: usize = 29;
const FILE_PREFIX: &str = "piece.";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    pub encoding: Encoding,
    /// The first k pieces hold data, and the others parity.
    pub index: u8,
    shards_checksum: u64,
}

/// Pieces fit together only if this is equal. An interrupted `put` can leave pieces of another encoding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Encoding {
    pub code: Code,
    pub object_len: u32,
    pub(super) object_checksum: u64,
}

/// Why a piece cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum Defect {
    #[error("its header is damaged")]
    Header,
    #[error("its content has a wrong checksum")]
    Content,
    #[error("it belongs to {0}")]
    Foreign(String),
    #[error("its format {0} needs a newer version of this program")]
    TooNew(u8),
}

impl Header {
    /// Checks only the header, for a listing.
    pub fn read(object: &str, start: &[u8]) -> Result<Self, Defect> {
        let mut fixed = start.get(..FIXED_LEN).and_then(|fixed| fixed.strip_prefix(MAGIC)).ok_or(Defect::Header)?;
        let [format, k, m, index, name_len] = std::array::from_fn(|_| fixed.get_u8());
        let (covered, rest) = start.split_at_checked(FIXED_LEN + usize::from(name_len)).ok_or(Defect::Header)?;
        if !rest.starts_with(&xxh3_64(covered).to_be_bytes()) {
            return Err(Defect::Header);
        }
        if format != FORMAT {
            return Err(Defect::TooNew(format));
        }
        let name = &covered[FIXED_LEN..];
        if name != object.as_bytes() {
            return Err(Defect::Foreign(name.escape_ascii().to_string()));
        }
        let code = Code::for_holders(usize::from(k) + usize::from(m)).filter(|code| *code == Code { k, m });
        let code = code.filter(|code| usize::from(index) < code.pieces()).ok_or(Defect::Header)?;
        let encoding = Encoding { code, object_len: fixed.get_u32(), object_checksum: fixed.get_u64() };
        if encoding.object_len as usize > OBJECT_LEN_MAX {
            return Err(Defect::Header);
        }
        Ok(Self { encoding, index, shards_checksum: fixed.get_u64() })
    }

    /// Checks a whole piece, as a holder does daily.
    pub fn verify(object: &str, piece: &[u8]) -> Result<Self, Defect> {
        let header = Self::read(object, piece)?;
        let shards = shards(object, piece);
        let Encoding { code, object_len, .. } = header.encoding;
        let is_intact = xxh3_64(shards) == header.shards_checksum || is_planted(Planted::PieceNotChecked);
        if shards.len() != code.shards_len(object_len as usize) || !is_intact {
            return Err(Defect::Content);
        }
        Ok(header)
    }
}

/// The name of the file in which a holder keeps its piece of an object, or `None` if the object's name is invalid.
pub fn file_name(object: &str) -> Option<String> {
    is_valid_name(object).then(|| format!("{FILE_PREFIX}{}", object.replace('/', "+")))
}

/// The inverse of [`file_name`], or `None` for another file.
pub fn object_name(file: &str) -> Option<String> {
    Some(file.strip_prefix(FILE_PREFIX)?.replace('+', "/")).filter(|object| is_valid_name(object))
}

pub(super) fn write(object: &str, encoding: Encoding, index: u8, shards: &[u8]) -> Bytes {
    let mut piece = Vec::with_capacity(header_len(object) + shards.len());
    piece.put_slice(MAGIC);
    piece.put_slice(&[FORMAT, encoding.code.k, encoding.code.m, index, object.len() as u8]);
    piece.put_u32(encoding.object_len);
    piece.put_u64(encoding.object_checksum);
    piece.put_u64(xxh3_64(shards));
    piece.put_slice(object.as_bytes());
    piece.put_u64(xxh3_64(&piece));
    piece.put_slice(shards);
    piece.into()
}

/// The part after a header that has been read.
pub(super) fn shards<'a>(object: &str, piece: &'a [u8]) -> &'a [u8] {
    &piece[header_len(object)..]
}

pub(super) fn header_len(object: &str) -> usize {
    FIXED_LEN + object.len() + 8
}
