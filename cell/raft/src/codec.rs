//! The encoding of a log entry, on disk and between replicas: a fixed header, the unchanged payload and a checksum.
//!
//! The leader computes the checksum once. It travels with the entry and is verified on every read.

use std::io;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use openraft::EntryPayload;
use xxhash_rust::xxh3::xxh3_64;

use crate::types::{EncodedBatch, Entry, LeaderId, LogId, Membership};

const FORMAT: u8 = 1;
const BLANK: u8 = 0;
const COMMANDS: u8 = 1;
const MEMBERSHIP: u8 = 2;

/// Format, kind, term, node, index.
const HEAD_LEN: usize = 2 + 3 * 8;
const CHECKSUM_LEN: usize = 8;

/// Copies nothing if the entry was decoded or [`seal`]ed under the same id.
pub(crate) fn encode_entry(entry: &Entry) -> Bytes {
    match &entry.payload {
        EntryPayload::Blank => join(head(BLANK, entry), &[]),
        EntryPayload::Normal(encoded) if encoded.stored.starts_with(&head(COMMANDS, entry)) => encoded.stored.clone(),
        EntryPayload::Normal(encoded) => join(head(COMMANDS, entry), &encoded.bytes),
        EntryPayload::Membership(membership) => join(head(MEMBERSHIP, entry), &encode_membership(membership)),
    }
}

/// Encodes an entry and caches the result in it, so that all followers share one buffer.
pub(crate) fn seal(entry: &mut Entry) -> Bytes {
    let stored = encode_entry(entry);
    if let EntryPayload::Normal(encoded) = &mut entry.payload {
        (encoded.bytes, encoded.stored) = (payload_of(&stored), stored.clone());
    }
    stored
}

fn head(kind: u8, entry: &Entry) -> [u8; HEAD_LEN] {
    let mut head = [0; HEAD_LEN];
    let mut out = &mut head[..];
    out.put_u8(FORMAT);
    out.put_u8(kind);
    out.put_u64_le(entry.log_id.leader_id.term);
    out.put_u64_le(entry.log_id.leader_id.node_id);
    out.put_u64_le(entry.log_id.index);
    head
}

fn join(head: [u8; HEAD_LEN], payload: &[u8]) -> Bytes {
    let mut out = BytesMut::with_capacity(HEAD_LEN + payload.len() + CHECKSUM_LEN);
    out.put_slice(&head);
    out.put_slice(payload);
    let checksum = xxh3_64(&out);
    out.put_u64_le(checksum);
    out.freeze()
}

fn payload_of(stored: &Bytes) -> Bytes {
    stored.slice(HEAD_LEN..stored.len() - CHECKSUM_LEN)
}

/// Decodes and verifies; a commands payload stays a slice of `bytes`.
pub(crate) fn decode_entry(bytes: &Bytes) -> io::Result<Entry> {
    if bytes.len() < HEAD_LEN + CHECKSUM_LEN {
        return Err(corrupt("a log entry is too short"));
    }
    let (body, mut checksum) = bytes.split_at(bytes.len() - CHECKSUM_LEN);
    if xxh3_64(body) != checksum.get_u64_le() {
        return Err(corrupt("a log entry's checksum does not match"));
    }
    let mut head = &body[..HEAD_LEN];
    if head.get_u8() != FORMAT {
        return Err(too_new("a log entry of an unknown format"));
    }
    let kind = head.get_u8();
    let leader_id = LeaderId { term: head.get_u64_le(), node_id: head.get_u64_le() };
    let log_id = LogId { leader_id, index: head.get_u64_le() };
    let payload = payload_of(bytes);
    let payload = match kind {
        BLANK => EntryPayload::Blank,
        COMMANDS => EntryPayload::Normal(EncodedBatch::within(bytes.clone(), payload)),
        MEMBERSHIP => EntryPayload::Membership(decode_membership(&payload)?),
        _ => return Err(too_new("a log entry of an unknown kind")),
    };
    Ok(Entry { log_id, payload })
}

pub(crate) fn encode_membership(membership: &Membership) -> Bytes {
    postcard::to_vec(membership).map(Bytes::from).expect("a membership is plain data")
}

pub(crate) fn decode_membership(bytes: &[u8]) -> io::Result<Membership> {
    postcard::from_bytes(bytes).map_err(|_| too_new("a membership configuration"))
}

pub(crate) fn corrupt(what: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what.into())
}

/// The error for data with a valid checksum that this version cannot decode. It is not corruption, so nothing is
/// quarantined.
fn too_new(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::Unsupported, cell_core::Error::Unknown(what.to_owned()))
}

/// Whether the error means corrupt data, as opposed to a failing disk. A truncated file or a damaged pointer causes an
/// unexpected EOF.
pub(crate) fn is_damage(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof)
}

/// Encodes a small metadata row of the volume, with a checksum.
pub(crate) fn encode_row<T: serde::Serialize>(value: &T) -> Vec<u8> {
    let mut row = postcard::to_vec(value).expect("rows are plain data");
    let checksum = xxh3_64(&row);
    row.extend_from_slice(&checksum.to_le_bytes());
    row
}

pub(crate) fn decode_row<T: serde::de::DeserializeOwned>(row: &[u8]) -> io::Result<T> {
    let Some((value, checksum)) = row.split_last_chunk::<CHECKSUM_LEN>() else {
        return Err(corrupt("a row is too short"));
    };
    if xxh3_64(value) != u64::from_le_bytes(*checksum) {
        return Err(corrupt("a row's checksum does not match"));
    }
    postcard::from_bytes(value).map_err(|_| corrupt("failed to decode a row"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(payload: EntryPayload<EncodedBatch, Membership>) -> Entry {
        Entry { log_id: LogId { leader_id: LeaderId { term: 3, node_id: 2 }, index: 70 }, payload }
    }

    fn commands() -> Entry {
        entry(EntryPayload::Normal(EncodedBatch::received(Bytes::from_static(b"commands"))))
    }

    #[test]
    fn an_entry_round_trips() {
        for payload in [
            EntryPayload::Blank,
            commands().payload,
            EntryPayload::Membership(Membership::new_with_defaults(vec![[1, 2].into()], [3])),
        ] {
            let entry = entry(payload);
            assert_eq!(decode_entry(&encode_entry(&entry)).unwrap(), entry);
        }
    }

    #[test]
    fn an_entry_is_encoded_once_for_the_leader_and_its_followers() {
        let mut entry = commands();
        let stored = seal(&mut entry);
        assert_eq!(entry, commands());
        for entry in [entry, decode_entry(&stored).unwrap()] {
            assert_eq!(encode_entry(&entry).as_ptr_range(), stored.as_ptr_range());
        }
    }

    #[test]
    fn commands_under_another_id_are_encoded_again() {
        let mut entry = commands();
        seal(&mut entry);
        entry.log_id.index += 1;
        assert_eq!(decode_entry(&encode_entry(&entry)).unwrap(), entry);
    }

    #[test]
    fn a_flipped_bit_anywhere_in_an_entry_is_noticed() {
        let bytes = encode_entry(&commands());
        for at in 0..bytes.len() * 8 {
            let mut flipped = bytes.to_vec();
            flipped[at / 8] ^= 1 << (at % 8);
            assert!(decode_entry(&flipped.into()).is_err(), "bit {at}");
        }
    }

    #[test]
    fn an_intact_entry_of_an_unknown_format_or_kind_is_too_new_and_not_damaged() {
        for field in 0..2 {
            let mut head = head(BLANK, &commands());
            head[field] = 9;
            let error = decode_entry(&join(head, &[])).unwrap_err();
            assert!(!is_damage(&error) && error.to_string().contains("run the newer version"), "{error}");
        }
    }

    #[test]
    fn a_truncated_entry_is_noticed() {
        let bytes = encode_entry(&entry(EntryPayload::Blank));
        for len in 0..bytes.len() {
            assert!(decode_entry(&bytes.slice(..len)).is_err(), "{len}");
        }
    }

    #[test]
    fn a_flipped_bit_in_a_row_is_noticed() {
        let row = encode_row(&(7u64, "seven".to_owned()));
        assert_eq!(decode_row::<(u64, String)>(&row).unwrap(), (7, "seven".to_owned()));
        for at in 0..row.len() * 8 {
            let mut flipped = row.clone();
            flipped[at / 8] ^= 1 << (at % 8);
            assert!(decode_row::<(u64, String)>(&flipped).is_err(), "bit {at}");
        }
    }
}
