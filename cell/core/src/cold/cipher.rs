//! The parts of an extent as they are stored: zstd, then AES-256-GCM. The part's index is the nonce, because each extent has its own key.

use std::cell::RefCell;

use bytes::Bytes;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use zstd::bulk::{Compressor, Decompressor};

use crate::cold::row::extent::Secret;

/// Level 12 saves another 2 % and takes four times as long.
const ZSTD_LEVEL: i32 = 6;

/// Bounds what decompression allocates. A part has at most a few mebibytes of text.
const PLAIN_LEN_MAX: u64 = 64 << 20;

thread_local! {
    /// Creating one takes longer than a frame does.
    static COMPRESSOR: RefCell<Compressor<'static>> = RefCell::new(Compressor::new(ZSTD_LEVEL).expect("the level is valid"));
    static DECOMPRESSOR: RefCell<Decompressor<'static>> = RefCell::default();
}

/// The bytes from a store are not those that were sealed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Damaged {
    #[error("it is too short")]
    Short,
    #[error("it was changed, or belongs to another key")]
    Authentication,
    #[error("its content has a format that this program cannot read")]
    Format,
}

pub(super) fn seal(secret: &Secret, index: usize, plain: &[u8]) -> Vec<u8> {
    let mut bytes = COMPRESSOR.with_borrow_mut(|zstd| zstd.compress(plain)).expect("compressing to memory cannot fail");
    key(secret).seal_in_place_append_tag(nonce(index), Aad::empty(), &mut bytes).expect("a part is short enough");
    bytes
}

pub(super) fn open(secret: &Secret, index: usize, stored: &[u8]) -> Result<Bytes, Damaged> {
    let mut bytes = stored.to_vec();
    let packed =
        key(secret).open_in_place(nonce(index), Aad::empty(), &mut bytes).map_err(|_| Damaged::Authentication)?;
    let len = zstd::zstd_safe::get_frame_content_size(packed).ok().flatten().filter(|len| *len <= PLAIN_LEN_MAX);
    let len = len.ok_or(Damaged::Format)? as usize;
    DECOMPRESSOR.with_borrow_mut(|zstd| zstd.decompress(packed, len)).map(Bytes::from).map_err(|_| Damaged::Format)
}

fn key(secret: &Secret) -> LessSafeKey {
    LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &secret.0).expect("it has 32 bytes"))
}

fn nonce(index: usize) -> Nonce {
    Nonce::assume_unique_for_key(cell_store::key::take(&(index as u128).to_le_bytes()[..12]))
}
