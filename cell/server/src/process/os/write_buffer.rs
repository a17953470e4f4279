//! Buffers a file's writes in memory, ordered by offset, so that adjacent writes reach the disk together. It performs
//! no I/O.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;

/// Non-overlapping pieces. The later write wins.
#[derive(Debug, Default)]
pub(super) struct WriteBuffer {
    pieces: BTreeMap<u64, Bytes>,
    bytes: usize,
}

impl WriteBuffer {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn put(&mut self, offset: u64, data: Bytes) {
        self.remove(span(offset, &data));
        self.insert(offset, data);
    }

    /// The parts of pieces that are in a range, each with its offset.
    pub(super) fn within(&self, range: Range<u64>) -> Vec<(u64, Bytes)> {
        self.overlapping(range.clone()).map(|(offset, piece)| clip(*offset, piece, range.clone())).collect()
    }

    pub(super) fn remove(&mut self, range: Range<u64>) {
        let offsets: Vec<u64> = self.overlapping(range.clone()).map(|(offset, _)| *offset).collect();
        for offset in offsets {
            let piece = self.pieces.remove(&offset).expect("it was just found");
            self.bytes -= piece.len();
            for remainder in [0..range.start, range.end..u64::MAX] {
                let (offset, part) = clip(offset, &piece, remainder);
                self.insert(offset, part);
            }
        }
    }

    /// The first piece and those that follow it without a gap, until they total `bytes`.
    pub(super) fn first_run(&self, bytes: usize) -> Option<(u64, Vec<Bytes>)> {
        let (&start, _) = self.pieces.first_key_value()?;
        let (mut run, mut len) = (Vec::new(), 0);
        for (offset, piece) in &self.pieces {
            if *offset != start + len as u64 || len >= bytes {
                break;
            }
            len += piece.len();
            run.push(piece.clone());
        }
        Some((start, run))
    }

    fn overlapping(&self, range: Range<u64>) -> impl Iterator<Item = (&u64, &Bytes)> {
        self.pieces.range(..range.end).rev().take_while(move |(offset, piece)| span(**offset, piece).end > range.start)
    }

    fn insert(&mut self, offset: u64, piece: Bytes) {
        if !piece.is_empty() {
            self.bytes += piece.len();
            self.pieces.insert(offset, piece);
        }
    }
}

/// The byte range of `data` at `offset`.
pub(super) fn span(offset: u64, data: &[u8]) -> Range<u64> {
    offset..offset + data.len() as u64
}

fn clip(offset: u64, piece: &Bytes, to: Range<u64>) -> (u64, Bytes) {
    let [start, end] = [to.start, to.end].map(|at| at.saturating_sub(offset).min(piece.len() as u64));
    (offset + start, piece.slice(start as usize..end as usize))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(writes: &[(u64, &'static str)]) -> WriteBuffer {
        let mut buffer = WriteBuffer::default();
        writes.iter().for_each(|(offset, text)| buffer.put(*offset, Bytes::from(*text)));
        buffer
    }

    fn first_run(buffer: &WriteBuffer, bytes: usize) -> Option<(u64, Vec<u8>)> {
        buffer.first_run(bytes).map(|(offset, run)| (offset, run.concat()))
    }

    #[test]
    fn adjacent_writes_are_combined_in_any_order() {
        let buffer = of(&[(4, "ef"), (9, "far"), (0, "ab"), (2, "cd")]);
        assert_eq!(first_run(&buffer, 99), Some((0, b"abcdef".to_vec())));
        assert_eq!(first_run(&buffer, 3), Some((0, b"abcd".to_vec())));
    }

    #[test]
    fn the_later_write_wins_and_overwritten_data_is_freed() {
        let buffer = of(&[(0, "aaaa"), (4, "bb"), (6, "cccc"), (3, "XXXX"), (8, "Y")]);
        assert_eq!(first_run(&buffer, 99), Some((0, b"aaaXXXXcYc".to_vec())));
        assert_eq!(buffer.bytes(), 10);
    }

    #[test]
    fn a_reader_gets_only_what_is_in_its_range() {
        let buffer = of(&[(0, "ab"), (2, "cde"), (7, "fgh"), (10, "i")]);
        assert_eq!(buffer.within(3..9), [(7, Bytes::from("fg")), (3, Bytes::from("de"))]);
        assert_eq!(buffer.within(5..7), []);
    }
}
