//! The backup key, and sealing: zstd, then AES-256-GCM with the object's name as associated data.
//!
//! ```text
//! "CCBK"  format (1 byte)  key id (8)  salt (16)  checksum of these (4)  ciphertext  tag (16)
//! ```
//!
//! Each object has its own AES key, derived with HKDF-SHA256 from the backup key, the salt and the name, so the nonce
//! is constant and the number of objects is unlimited. The key id distinguishes a wrong key from damage. The checksum
//! prevents a damaged header from being reported as a wrong key or a newer format.

use std::fmt;
use std::str::FromStr;

use bytes::Bytes;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::{hkdf, hmac};
use xxhash_rust::xxh3::xxh3_64;

/// The most that one object holds before compression. Chunks have about 8 MiB.
pub const CONTENT_LEN_MAX: usize = 128 << 20;

/// Covers the envelope and the encoding of the types in [`crate::object`]. Every format keeps the header's layout.
const FORMAT: u8 = 1;

const MAGIC: &[u8; 4] = b"CCBK";
const KEY_ID_AT: usize = 5;
const SALT_AT: usize = 13;
const CHECKSUM_AT: usize = 29;
const HEADER_LEN: usize = 33;

/// The fastest regular level, because leaders compress while they serve.
const ZSTD_LEVEL: i32 = 1;

/// The secret that seals all objects. It has no `Display`, and `Debug` omits it.
#[derive(Clone, PartialEq, Eq)]
pub struct Key([u8; 32]);

/// Random bits, drawn again for every call of `seal`.
#[derive(Debug, Clone, Copy)]
pub struct Salt(pub u128);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("a backup key has exactly 64 hexadecimal digits; create one with `openssl rand -hex 32`")]
    MalformedKey,
    #[error("wrong key: {name} was encrypted with another backup key")]
    WrongKey { name: String },
    #[error("{name} is damaged: {why}")]
    Damaged { name: String, why: &'static str },
    #[error("{name} has a format that needs a newer version of this program")]
    TooNew { name: String },
    #[error("failed to seal {name}: {why}")]
    Seal { name: String, why: String },
}

impl Key {
    pub const fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    pub fn seal(&self, name: &str, content: &[u8], salt: Salt) -> Result<Bytes, Error> {
        let failed = |why: String| Error::Seal { name: name.to_owned(), why };
        if content.len() > CONTENT_LEN_MAX {
            return Err(failed(format!("it has {} bytes, and the limit is {CONTENT_LEN_MAX}", content.len())));
        }
        let compressed = zstd::bulk::compress(content, ZSTD_LEVEL).map_err(|error| failed(error.to_string()))?;
        Ok(self.encrypt(name, &compressed, salt))
    }

    pub fn open(&self, name: &str, sealed: &[u8]) -> Result<Bytes, Error> {
        let damaged = |why| Error::Damaged { name: name.to_owned(), why };
        let (header, body) = sealed.split_at_checked(HEADER_LEN).ok_or_else(|| damaged("it is truncated"))?;
        if !header.starts_with(MAGIC) || header[CHECKSUM_AT..] != checksum(&header[..CHECKSUM_AT]) {
            return Err(damaged("its header has a wrong checksum"));
        }
        if header[MAGIC.len()] != FORMAT {
            return Err(Error::TooNew { name: name.to_owned() });
        }
        if header[KEY_ID_AT..SALT_AT] != self.id() {
            return Err(Error::WrongKey { name: name.to_owned() });
        }
        let mut body = body.to_vec();
        let compressed = self
            .for_object(name, header)
            .open_in_place(nonce(), Aad::from(name), &mut body)
            .map_err(|_| damaged("authentication failed, so it was changed, truncated or renamed"))?;
        let len = zstd::zstd_safe::get_frame_content_size(compressed).ok().flatten();
        let len =
            len.filter(|&len| len <= CONTENT_LEN_MAX as u64).ok_or_else(|| damaged("its size exceeds the limit"))?;
        zstd::bulk::decompress(compressed, len as usize).map(Bytes::from).map_err(|_| damaged("it does not decompress"))
    }

    fn encrypt(&self, name: &str, compressed: &[u8], salt: Salt) -> Bytes {
        let mut sealed = Vec::with_capacity(HEADER_LEN + compressed.len() + AES_256_GCM.tag_len());
        sealed.extend(MAGIC);
        sealed.push(FORMAT);
        sealed.extend(self.id());
        sealed.extend(salt.0.to_be_bytes());
        sealed.extend(checksum(&sealed));
        sealed.extend_from_slice(compressed);
        let (header, body) = sealed.split_at_mut(HEADER_LEN);
        let tag = self.for_object(name, header).seal_in_place_separate_tag(nonce(), Aad::from(name), body);
        sealed.extend_from_slice(tag.expect("an object is far below the length limit of GCM").as_ref());
        sealed.into()
    }

    fn id(&self) -> [u8; 8] {
        let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &self.0), b"chatcells backup key id");
        *tag.as_ref().first_chunk().expect("SHA-256 has 32 bytes")
    }

    /// The whole header is the HKDF salt, which also authenticates it.
    fn for_object(&self, name: &str, header: &[u8]) -> LessSafeKey {
        let secret = hkdf::Salt::new(hkdf::HKDF_SHA256, header).extract(&self.0);
        let info = [b"chatcells backup object ".as_slice(), name.as_bytes()];
        LessSafeKey::new(UnboundKey::from(secret.expand(&info, &AES_256_GCM).expect("HKDF can produce 32 bytes")))
    }
}

/// Accepts surrounding white space, such as the newline at the end of a key file.
impl FromStr for Key {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let digits: Option<Vec<u32>> = text.trim().chars().take(65).map(|digit| digit.to_digit(16)).collect();
        let digits = digits.filter(|digits| digits.len() == 64).ok_or(Error::MalformedKey)?;
        Ok(Self(std::array::from_fn(|at| (digits[2 * at] * 16 + digits[2 * at + 1]) as u8)))
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Key(..)")
    }
}

fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; NONCE_LEN])
}

fn checksum(bytes: &[u8]) -> [u8; 4] {
    (xxh3_64(bytes) as u32).to_be_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: Key = Key::from_bytes([7; 32]);

    #[test]
    fn a_frame_that_claims_too_many_bytes_is_not_decompressed() {
        // A zstd frame header: single segment, with a content size of 8 bytes.
        let frame = [[0x28, 0xb5, 0x2f, 0xfd, 0xe0].as_slice(), &(1u64 << 40).to_le_bytes()].concat();

        let error = KEY.open("a", &KEY.encrypt("a", &frame, Salt(1))).unwrap_err();

        assert_eq!(error.to_string(), "a is damaged: its size exceeds the limit");
    }

    #[test]
    fn a_newer_format_is_not_reported_as_damage() {
        let mut sealed = KEY.seal("a", b"content", Salt(1)).unwrap().to_vec();
        sealed[MAGIC.len()] += 1;
        let checksum = checksum(&sealed[..CHECKSUM_AT]);
        sealed[CHECKSUM_AT..HEADER_LEN].copy_from_slice(&checksum);

        assert_eq!(KEY.open("a", &sealed), Err(Error::TooNew { name: "a".into() }));
    }
}
