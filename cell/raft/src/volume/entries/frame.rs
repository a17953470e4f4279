//! A frame is what one write adds to `log.entries`: entries after a header that distinguishes them from stale data.
//! Pure.
//!
//! ```text
//! length of the body (4) | checksum of the body (8) | checksum of these two (4) | body | zeros up to a multiple of 8
//! body: (length (4) | entry)*
//! ```
//!
//! Numbers are little-endian. Checksums are XXH3, seeded by the extent's salt plus the frame's offset in the file.

use std::io;
use std::ops::Range;

use bytes::Bytes;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::extents::Extent;
use crate::codec::corrupt;

const HEAD_LEN: usize = 16;
const LENGTH_LEN: usize = 4;

/// Frames begin at multiples of this, so that a scan can search for frames after damage.
const ALIGNMENT: usize = 8;

/// The size of a frame with these entries.
pub(super) fn len(entries: &[Bytes]) -> u64 {
    (HEAD_LEN + entries.iter().map(|entry| LENGTH_LEN + entry.len()).sum::<usize>()).next_multiple_of(ALIGNMENT) as u64
}

/// Encodes a frame for a span of the file, padded with zeros to its end. Also returns the span of each entry.
pub(super) fn encode(entries: &[Bytes], salt: u64, span: Range<u64>) -> (Vec<u8>, Vec<Range<u64>>) {
    assert!(span.start + len(entries) <= span.end, "the frame fits its place");
    let (offset, padded_len) = (span.start, (span.end - span.start) as usize);
    let mut frame = Vec::with_capacity(padded_len);
    frame.resize(HEAD_LEN, 0);
    let mut spans = Vec::with_capacity(entries.len());
    for entry in entries {
        frame.extend_from_slice(&length(entry));
        let start = offset + frame.len() as u64;
        spans.push(start..start + entry.len() as u64);
        frame.extend_from_slice(entry);
    }
    let seed = salt.wrapping_add(offset);
    let (head, body) = frame.split_at_mut(HEAD_LEN);
    head[..4].copy_from_slice(&length(body));
    head[4..12].copy_from_slice(&xxh3_64_with_seed(body, seed).to_le_bytes());
    let sum = head_checksum(&head[..12], seed);
    head[12..].copy_from_slice(&sum);
    frame.resize(padded_len, 0);
    (frame, spans)
}

/// Returns the spans of an extent's entries, and the offset after its last frame. `bytes` is the whole extent.
///
/// Only the last frame of an open extent may be torn, and then it was never acknowledged. Any other invalid frame is
/// damage.
pub(super) fn scan(extent: &Extent, bytes: &[u8]) -> io::Result<(Vec<Range<u64>>, u64)> {
    let offset = |at: usize| extent.span.start + at as u64;
    let seed = |at: usize| extent.salt.wrapping_add(offset(at));
    let (mut spans, mut at) = (Vec::new(), 0);
    while let Some(body) = whole_body(&bytes[at..], seed(at)) {
        let (mut rest, end) = (body, at + HEAD_LEN + body.len());
        while let Some((length, more)) = rest.split_first_chunk() {
            let length = u32::from_le_bytes(*length) as usize;
            rest = more.get(length..).ok_or_else(|| corrupt("an entry is longer than its frame"))?;
            spans.push(offset(end - more.len())..offset(end - rest.len()));
        }
        at = end.next_multiple_of(ALIGNMENT).min(bytes.len());
    }
    let is_whole = match extent.end {
        Some(end) => extent.first + spans.len() as u64 >= end,
        // An extent is recorded only once its first frame is durable, and no frame is written before the previous one
        // is durable.
        None => {
            let mut later = (at..bytes.len()).step_by(ALIGNMENT).skip(1);
            at > 0 && later.all(|at| head(&bytes[at..], seed(at)).is_none())
        }
    };
    if !is_whole {
        return Err(corrupt(format!("the frame at byte {} is damaged", offset(at))));
    }
    spans.truncate(extent.end.map_or(usize::MAX, |end| (end - extent.first) as usize));
    Ok((spans, offset(at)))
}

fn whole_body(bytes: &[u8], seed: u64) -> Option<&[u8]> {
    head(bytes, seed).filter(|(body, sum)| xxh3_64_with_seed(body, seed) == *sum).map(|(body, _)| body)
}

/// Returns the body and its expected checksum, if these bytes begin with a header that was written for this offset.
fn head(bytes: &[u8], seed: u64) -> Option<(&[u8], u64)> {
    let (length, rest) = bytes.split_first_chunk()?;
    let (body_sum, rest) = rest.split_first_chunk()?;
    let (sum, rest) = rest.split_first_chunk()?;
    let body = rest.get(..u32::from_le_bytes(*length) as usize).filter(|body| !body.is_empty())?;
    (head_checksum(&bytes[..12], seed) == *sum).then_some((body, u64::from_le_bytes(*body_sum)))
}

fn head_checksum(head: &[u8], seed: u64) -> [u8; 4] {
    (xxh3_64_with_seed(head, seed) as u32).to_le_bytes()
}

fn length(bytes: &[u8]) -> [u8; LENGTH_LEN] {
    u32::try_from(bytes.len()).expect("a frame is far below 4 GiB").to_le_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: u64 = 64;

    /// An extent that starts at entry 10.
    fn extent(salt: u64, end: Option<u64>) -> Extent {
        Extent { span: START..START + 256, salt, first: 10, end }
    }

    /// Three frames of 32 bytes, with one entry each and no padding.
    fn written(salt: u64) -> Vec<u8> {
        let frame = |n: u64| encode(&[Bytes::from("twelve bytes")], salt, START + 32 * n..START + 32 * (n + 1)).0;
        let mut bytes: Vec<_> = (0..3).flat_map(frame).collect();
        bytes.resize(256, 0);
        bytes
    }

    fn count(extent: &Extent, bytes: &[u8]) -> Option<usize> {
        scan(extent, bytes).ok().map(|(spans, _)| spans.len())
    }

    #[test]
    fn a_frame_is_as_documented_and_its_entries_are_found_where_they_were_put() {
        let entries = [Bytes::from("ab"), Bytes::from("c")];
        let (frame, spans) = encode(&entries, 7, START..START + len(&entries));
        let hex: String = frame.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, "0b000000728764e9a0a4db330f4f3d4a02000000616201000000630000000000");
        assert_eq!((len(&entries), &spans), (32, &vec![84..86, 90..91]));
        assert_eq!(scan(&extent(7, None), &frame).unwrap(), (spans, 96));
    }

    #[test]
    fn a_flipped_bit_is_damage_unless_it_could_be_a_torn_last_write() {
        for bit in 0..96 * 8 {
            let mut bytes = written(7);
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(count(&extent(7, Some(13)), &bytes), None, "bit {bit}, closed");
            assert_eq!(count(&extent(7, None), &bytes), (bit >= 64 * 8).then_some(2), "bit {bit}, open");
        }
    }

    #[test]
    fn frames_of_an_earlier_extent_in_the_same_place_do_not_count() {
        let mut bytes = written(7);
        assert_eq!(count(&extent(8, None), &bytes), None);
        bytes[..32].copy_from_slice(&written(8)[..32]);
        assert_eq!(count(&extent(8, None), &bytes), Some(1));
    }

    #[test]
    fn entries_after_a_truncation_do_not_count() {
        assert_eq!(count(&extent(7, Some(12)), &written(7)), Some(2));
    }
}
