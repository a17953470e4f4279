//! The `Entropy` seam on a simulated machine.

use std::sync::Mutex;

use cell_raft::seams::Entropy;
use rand::Rng;
use rand::rngs::SmallRng;

use super::seed::Seed;

/// Random bytes derived from a seed. Each start of a process uses a different seed.
#[derive(Debug)]
pub struct SeededEntropy(Mutex<SmallRng>);

impl SeededEntropy {
    pub fn new(seed: Seed) -> Self {
        Self(Mutex::new(seed.rng()))
    }
}

impl Entropy for SeededEntropy {
    fn fill(&self, bytes: &mut [u8]) {
        self.0.lock().expect("no panic happens under this lock").fill_bytes(bytes);
    }
}
