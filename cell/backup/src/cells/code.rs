//! Reed-Solomon coding. An object is cut into stripes of k shards, and piece i holds shard i of every stripe. Shards have
//! 64 KiB, except in the last stripe, where they are only as long as needed.

use std::collections::BTreeMap;
use std::fmt;

use bytes::Bytes;
use reed_solomon_simd::{ReedSolomonDecoder, ReedSolomonEncoder};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::piece::{self, Defect, Encoding, Header};
use crate::store::{OBJECT_LEN_MAX, is_valid_name};

/// Three cells of three replicas.
pub const PIECES_MAX: usize = 9;

pub(super) const SHARD_LEN: usize = 64 << 10;

/// Any `k` of the `k + m` pieces rebuild the object. A code that tolerates more losses, or as many with less space, is
/// greater.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Code {
    pub m: u8,
    pub k: u8,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decoded {
    pub bytes: Bytes,
    pub rejected: Vec<Rejected>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rejected {
    /// The piece's position in the argument of [`decode`].
    pub position: usize,
    pub defect: Defect,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("coding needs a valid name, at most {OBJECT_LEN_MAX} bytes and 1 to {PIECES_MAX} pieces")]
    Input,
    #[error("too few intact pieces: found {found}, need {needed}")]
    TooFew { found: usize, needed: usize, rejected: Vec<Rejected> },
    #[error("the rebuilt object has a wrong checksum")]
    Checksum,
    #[error("failed to code a stripe: {0}")]
    Stripe(String),
}

impl Code {
    /// The code that uses as many of `holders` as allowed, or `None` without any.
    pub fn for_holders(holders: usize) -> Option<Self> {
        let n = holders.min(PIECES_MAX) as u8;
        let m = if n == 1 { 0 } else { n.div_ceil(3) };
        (n > 0).then_some(Self { k: n - m, m })
    }

    pub fn pieces(self) -> usize {
        usize::from(self.k) + usize::from(self.m)
    }

    /// The length of each piece without its header. The library needs shards of even length.
    pub(super) fn shards_len(self, object_len: usize) -> usize {
        object_len.div_ceil(self.k.into()).next_multiple_of(2)
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}+{}", self.k, self.m)
    }
}

impl From<reed_solomon_simd::Error> for Error {
    fn from(error: reed_solomon_simd::Error) -> Self {
        Self::Stripe(error.to_string())
    }
}

/// Returns `n` pieces, ordered by index.
pub fn encode(object: &str, bytes: &[u8], n: usize) -> Result<Vec<Bytes>, Error> {
    let is_valid = n <= PIECES_MAX && is_valid_name(object) && bytes.len() <= OBJECT_LEN_MAX;
    let code = Code::for_holders(n).filter(|_| is_valid).ok_or(Error::Input)?;
    let (k, m) = (usize::from(code.k), usize::from(code.m));
    let mut columns: Vec<Vec<u8>> = (0..n).map(|_| Vec::with_capacity(code.shards_len(bytes.len()))).collect();
    let (data, parity) = columns.split_at_mut(k);
    let mut encoder = (m > 0).then(|| ReedSolomonEncoder::new(k, m, 2)).transpose()?;
    for stripe in bytes.chunks(k * SHARD_LEN) {
        let (start, shard_len) = (data[0].len(), code.shards_len(stripe.len()));
        let mut shards = stripe.chunks(shard_len);
        for column in data.iter_mut() {
            column.extend_from_slice(shards.next().unwrap_or_default());
            column.resize(start + shard_len, 0);
        }
        let Some(encoder) = &mut encoder else { continue };
        encoder.reset(k, m, shard_len)?;
        data.iter().try_for_each(|column| encoder.add_original_shard(&column[start..]))?;
        for (column, shard) in parity.iter_mut().zip(encoder.encode()?.recovery_iter()) {
            column.extend_from_slice(shard);
        }
    }
    let encoding = Encoding { code, object_len: bytes.len() as u32, object_checksum: xxh3_64(bytes) };
    Ok(columns.iter().zip(0..).map(|(column, index)| piece::write(object, encoding, index, column)).collect())
}

/// Rebuilds an object from pieces in any order. Damaged and foreign pieces are left out and reported.
pub fn decode(object: &str, pieces: &[Bytes]) -> Result<Decoded, Error> {
    let mut rejected = Vec::new();
    let mut encodings: BTreeMap<Encoding, BTreeMap<usize, &[u8]>> = BTreeMap::new();
    for (position, bytes) in pieces.iter().enumerate() {
        match Header::verify(object, bytes) {
            Ok(header) => {
                encodings.entry(header.encoding).or_default().insert(header.index.into(), piece::shards(object, bytes));
            }
            Err(defect) => rejected.push(Rejected { position, defect }),
        }
    }
    match encodings.iter().max_by_key(|(encoding, columns)| rank(encoding.code, columns.len())) {
        Some((encoding, columns)) if columns.len() >= encoding.code.k.into() => {
            Ok(Decoded { bytes: rebuild(*encoding, columns)?, rejected })
        }
        Some((encoding, columns)) => {
            Err(Error::TooFew { found: columns.len(), needed: encoding.code.k.into(), rejected })
        }
        None => Err(Error::TooFew { found: 0, needed: 1, rejected }),
    }
}

/// Rebuilds one data shard of a stripe from at least `k` others, by their indexes.
pub(super) fn rebuild_shard(code: Code, index: usize, shards: &BTreeMap<usize, Bytes>) -> Result<Bytes, Error> {
    let (k, len) = (usize::from(code.k), shards.values().next().ok_or(Error::Input)?.len());
    let mut decoder = ReedSolomonDecoder::new(k, code.m.into(), len)?;
    for (&of, shard) in shards.iter().take(k) {
        match of.checked_sub(k) {
            None => decoder.add_original_shard(of, shard)?,
            Some(parity) => decoder.add_recovery_shard(parity, shard)?,
        }
    }
    decoder.decode()?.restored_original(index).map(Bytes::copy_from_slice).ok_or(Error::Input)
}

/// Ranks the encodings of one object. The best has all its pieces, or else the most spare ones.
pub(super) fn rank(code: Code, found: usize) -> impl Ord {
    (found == code.pieces(), found as isize - isize::from(code.k))
}

fn rebuild(encoding: Encoding, columns: &BTreeMap<usize, &[u8]>) -> Result<Bytes, Error> {
    let (k, m) = (usize::from(encoding.code.k), usize::from(encoding.code.m));
    let column_len = encoding.code.shards_len(encoding.object_len as usize);
    let lacks_data = (0..k).any(|index| !columns.contains_key(&index));
    let mut decoder = lacks_data.then(|| ReedSolomonDecoder::new(k, m, 2)).transpose()?;
    let mut bytes = Vec::with_capacity(k * column_len);
    for start in (0..column_len).step_by(SHARD_LEN) {
        let shard = start..column_len.min(start + SHARD_LEN);
        let restored = match &mut decoder {
            None => None,
            Some(decoder) => {
                decoder.reset(k, m, shard.len())?;
                for (&index, column) in columns.iter().take(k) {
                    match index.checked_sub(k) {
                        None => decoder.add_original_shard(index, &column[shard.clone()])?,
                        Some(parity) => decoder.add_recovery_shard(parity, &column[shard.clone()])?,
                    }
                }
                Some(decoder.decode()?)
            }
        };
        for index in 0..k {
            let stored = columns.get(&index).map(|column| &column[shard.clone()]);
            let shard = stored.or_else(|| restored.as_ref()?.restored_original(index));
            bytes.extend_from_slice(shard.expect("the decoder restores every data shard that it was not given"));
        }
    }
    bytes.truncate(encoding.object_len as usize);
    if xxh3_64(&bytes) == encoding.object_checksum { Ok(bytes.into()) } else { Err(Error::Checksum) }
}
