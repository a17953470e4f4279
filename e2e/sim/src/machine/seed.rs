//! The source of randomness. Each purpose has its own stream, so that a change in one does not affect the others.

use rand::SeedableRng;
use rand::rngs::SmallRng;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The seed of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Seed(pub u64);

impl Seed {
    /// Derives the seed for a purpose. The same name and number always give the same seed.
    pub fn fork(self, purpose: &str, number: u64) -> Self {
        Self(xxh3_64_with_seed(purpose.as_bytes(), self.0 ^ number.wrapping_mul(0x9e37_79b9_7f4a_7c15)))
    }

    /// Creates a random number generator from this seed.
    pub fn rng(self) -> SmallRng {
        SmallRng::seed_from_u64(self.0)
    }
}
