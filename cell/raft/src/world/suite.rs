//! openraft's own suite for storages, on ours.

use std::sync::Arc;

use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};

use super::MemoryVolume;
use super::cell::Collected;
use crate::fault::Faults;
use crate::log::Log;
use crate::machine::{Limits, Machine};
use crate::seams::Volume;
use crate::types::TypeConfig;
use crate::volume::{STATE_FILE, open_database};

struct Builder;

impl StoreBuilder<TypeConfig, Log, Machine, ()> for Builder {
    async fn build(&self) -> Result<((), Log, Machine), StorageError<TypeConfig>> {
        let volume = MemoryVolume::default();
        let state = open_database(&volume, STATE_FILE, 1 << 20, |_| Ok(())).unwrap();
        let faults = Faults::new();
        let log = Log::open(Arc::new(volume.store(0).unwrap()), faults.clone(), 1 << 20).await.unwrap();
        let state = cell_core::State::open(state).unwrap();
        let limits = Limits { checkpoint_bytes: 1 << 20, tail_bytes: 1 << 20 };
        let volume: Arc<dyn Volume> = Arc::new(volume);
        Ok(((), log, Machine::new(state, Arc::new(Collected::default()), faults, volume, limits)))
    }
}

#[test]
fn our_storage_passes_openrafts_suite() {
    super::run(|| async { Suite::test_all(Builder).await.unwrap() });
}
