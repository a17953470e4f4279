//! Splits the rows of a range into messages for its target. It performs no I/O.

use cell_core::ranges::{CopyProgress, StagedRow, weigh};

use super::rate::CHUNK_BYTES;

/// The most chunks in one message.
pub(super) const CHUNKS_MAX: usize = 4;

/// No further chunk is added beyond this size. A chunk may end with a group's row of several MiB, and a peer frame
/// holds 8 MiB.
pub(super) const MESSAGE_BYTES: usize = CHUNKS_MAX * CHUNK_BYTES;

/// The contents of one message: chunks of rows, each with the copy's progress after it.
pub(super) type Parts = Vec<(Vec<StagedRow>, CopyProgress)>;

/// Splits changed rows into messages that fit into any frame and log entry. Only the last one advances the copy to
/// `as_of`.
pub(super) fn messages(rows: Vec<StagedRow>, progress: &CopyProgress, as_of: u64) -> Vec<Parts> {
    let (mut chunks, mut bytes) = (vec![Vec::new()], 0);
    for row in rows {
        if bytes >= CHUNK_BYTES {
            chunks.push(Vec::new());
            bytes = 0;
        }
        bytes += weigh(&row);
        chunks.last_mut().expect("there is always one").push(row);
    }
    let (count, mut progress) = (chunks.len(), progress.clone());
    let (mut messages, mut bytes) = (Vec::new(), MESSAGE_BYTES);
    for (index, rows) in chunks.into_iter().enumerate() {
        progress.next += 1;
        if index + 1 == count {
            progress.as_of = as_of;
        }
        if bytes >= MESSAGE_BYTES {
            messages.push(Parts::new());
            bytes = 0;
        }
        bytes += rows.iter().map(weigh).sum::<usize>();
        messages.last_mut().expect("one was just made").push((rows, progress.clone()));
    }
    messages
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    #[test]
    fn a_message_has_four_chunks_or_ends_with_a_long_row() {
        let chunks = |count, len| {
            let rows = vec![(Bytes::new(), Some(Bytes::from(vec![0; len]))); count];
            messages(rows, &CopyProgress::default(), 1).iter().map(Vec::len).collect::<Vec<_>>()
        };
        assert_eq!(chunks(0, 0), [1]);
        assert_eq!(chunks(5 * 64, 4 << 10), [4, 1]);
        assert_eq!(chunks(3, 3 << 20), [1, 1, 1]);
    }
}
