//! A row as its difference from what the target has of it: most rows that change grow at their end (ADR 0022).
//!
//! ```text
//! 0 | the row's first bytes (8) | how many after those are as before (4, big-endian) | all that follows them
//! ```

use bytes::{BufMut, Bytes};

/// No row begins with it: row formats count from 1.
const MARK: u8 = 0;

/// These bytes are always sent, because they hold a block's number of entries.
const HEAD_LEN: usize = 8;

/// If fewer bytes are unchanged, the row is sent whole.
pub(crate) const KEPT_MIN: usize = 64;

/// What to send for a row to a target that has it as `before`: a patch, or the row itself.
pub(crate) fn shorten(before: &[u8], row: &Bytes) -> Bytes {
    let kept = before.iter().zip(row).skip(HEAD_LEN).take_while(|(old, new)| old == new).count();
    let Some(count) = u32::try_from(kept).ok().filter(|_| kept >= KEPT_MIN) else { return row.clone() };
    let mut patch = vec![MARK];
    patch.put_slice(&row[..HEAD_LEN]);
    patch.put_u32(count);
    patch.put_slice(&row[HEAD_LEN + kept..]);
    patch.into()
}

/// Reverses [`shorten`]. Returns `None` if the patch is truncated, or keeps more bytes than `before` has. A patch that
/// was made for other bytes yields a row with a wrong checksum.
pub(crate) fn restore(before: &[u8], sent: &Bytes) -> Option<Bytes> {
    let Some(patch) = sent.strip_prefix(&[MARK]) else { return Some(sent.clone()) };
    let (head, patch) = patch.split_first_chunk::<HEAD_LEN>()?;
    let (count, rest) = patch.split_first_chunk()?;
    let kept = before.get(HEAD_LEN..)?.get(..usize::try_from(u32::from_be_bytes(*count)).ok()?)?;
    Some([head, kept, rest].concat().into())
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_grown_row_is_sent_as_its_header_and_its_new_bytes() {
        let before = [&b"\x01counts1"[..], &[7; 300], b"sum1"].concat();
        let row = [&b"\x01counts2"[..], &[7; 300], b"new", b"sum2"].concat().into();
        assert_eq!(shorten(&before, &row), b"\0\x01counts2\0\0\x01\x2cnewsum2"[..]);
    }

    #[test]
    fn a_truncated_or_mismatched_patch_yields_no_row() {
        let before = [1; 100];
        let patch = shorten(&before, &Bytes::copy_from_slice(&before));
        assert_eq!([restore(&before[..99], &patch), restore(&[], &patch)], [None, None]);
        assert!((1..patch.len()).all(|len| restore(&before, &patch.slice(..len)).is_none()));
    }

    proptest! {
        #[test]
        fn any_row_survives_a_round_trip(
            heads in [vec(1..4_u8, 1..12), vec(1..4_u8, 1..12)],
            middle in 0..200_usize,
            ends in [vec(0..3_u8, 0..20), vec(0..3_u8, 0..20)],
        ) {
            let [before, row] = [0, 1].map(|n| Bytes::from([&heads[n][..], &vec![1; middle], &ends[n]].concat()));
            let sent = shorten(&before, &row);
            prop_assert!(sent.len() <= row.len());
            prop_assert_eq!(restore(&before, &sent), Some(row));
        }
    }
}
