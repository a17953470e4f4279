//! A split block Bloom filter, as Apache Parquet specifies it, with XXH3 as its hash. A lookup reads one cache line. Pure.

use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_64;

use crate::codec::{self, CHECKSUM_LEN};

/// One key in 200 is a false positive. A lookup asks for the entity too, so it searches far fewer runs in vain.
const BITS_PER_KEY: usize = 12;

const WORDS: usize = 8;
const SALTS: [u32; WORDS] =
    [0x47b6_137b, 0x4497_4d91, 0x8824_ad5b, 0xa2b7_289d, 0x7054_95c7, 0x2df1_424b, 0x9efc_4947, 0x5c6b_fb31];

type Block = [u32; WORDS];

/// It has at least one block.
#[derive(Clone)]
pub(super) struct Filter(Arc<[Block]>);

/// The hash of a key.
#[derive(Clone, Copy)]
pub(super) struct Probe(u64);

impl Probe {
    pub(super) fn of(key: &[u8]) -> Self {
        Self(xxh3_64(key))
    }

    pub(super) fn block(self, blocks: usize) -> usize {
        (((self.0 >> 32) * blocks as u64) >> 32) as usize
    }

    fn bits(self) -> Block {
        SALTS.map(|salt| 1 << ((self.0 as u32).wrapping_mul(salt) >> 27))
    }
}

impl Filter {
    pub(super) fn of(keys: &[Probe]) -> Self {
        let mut blocks = vec![Block::default(); keys.len() * BITS_PER_KEY / (8 * size_of::<Block>()) + 1];
        for key in keys {
            let index = key.block(blocks.len());
            blocks[index].iter_mut().zip(key.bits()).for_each(|(word, bit)| *word |= bit);
        }
        Self(blocks.into())
    }

    pub(super) fn may_have(&self, key: Probe) -> bool {
        self.0[key.block(self.0.len())].iter().zip(key.bits()).fold(true, |all, (word, bit)| all & (word & bit != 0))
    }

    /// Little-endian words, and a checksum that is bound to `key`.
    pub(super) fn write(&self, key: &[u8]) -> Vec<u8> {
        let mut bytes: Vec<u8> = self.0.as_flattened().iter().flat_map(|word| word.to_le_bytes()).collect();
        codec::append_checksum(key, &mut bytes);
        bytes
    }

    pub(super) fn read(key: &[u8], bytes: &[u8]) -> Option<Self> {
        codec::check_sum(key, bytes).ok()?;
        let (blocks, rest) = bytes[..bytes.len() - CHECKSUM_LEN].as_chunks::<{ size_of::<Block>() }>();
        let block = |bytes: &[u8; _]| std::array::from_fn(|word| u32::from_le_bytes(bytes.as_chunks().0[word]));
        (rest.is_empty() && !blocks.is_empty()).then(|| Self(blocks.iter().map(block).collect()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_filter_has_every_key_and_few_others() {
        let probes = |numbers: std::ops::Range<u32>| numbers.map(|n| Probe::of(&n.to_be_bytes())).collect::<Vec<_>>();
        let mut bytes = Filter::of(&probes(0..10_000)).write(b"run");
        let filter = Filter::read(b"run", &bytes).unwrap();
        assert!(probes(0..10_000).into_iter().all(|key| filter.may_have(key)));
        assert!(probes(10_000..110_000).into_iter().filter(|key| filter.may_have(*key)).count() < 700);
        bytes[9] ^= 1;
        assert!(Filter::read(b"run", &bytes).is_none());
    }
}
