//! Runs openraft's storage test suite on this crate's storage, and tests what that suite does not cover.

use std::sync::Arc;
use std::time::Duration;

use cell_core::LogPosition;
use cell_types::NodeId;
use futures_util::{FutureExt, stream};
use openraft::StorageError;
use openraft::entry::RaftEntry;
use openraft::storage::RaftStateMachine;
use openraft::testing::log::{StoreBuilder, Suite};
use tokio::time::advance;

use super::MemoryVolume;
use super::cell::CollectingSink;
use crate::fault::Faults;
use crate::log::Log;
use crate::machine::{Limits, Machine};
use crate::seams::Volume;
use crate::types::{Entry, TypeConfig, log_id};
use crate::volume::{STATE_FILE, open_database};

struct Builder;

impl StoreBuilder<TypeConfig, Log, Machine, ()> for Builder {
    async fn build(&self) -> Result<((), Log, Machine), StorageError<TypeConfig>> {
        let volume = MemoryVolume::default();
        let state = open_database(&volume, STATE_FILE, 1 << 20, |_| Ok(())).unwrap();
        let faults = Faults::new();
        let log = Log::open(Arc::new(volume.store(0).unwrap()), faults.clone(), 1 << 20).await.unwrap();
        let state = cell_core::State::open(state).unwrap();
        let limits = Limits {
            checkpoint_bytes: 1 << 20,
            memory_bytes: u64::MAX,
            tail_bytes: 1 << 20,
            ordinal: 0,
            level: cell_types::Level::NEWEST,
        };
        let volume: Arc<dyn Volume> = Arc::new(volume);
        Ok(((), log, Machine::new(state, Arc::new(CollectingSink::default()), faults, volume, limits)))
    }
}

#[test]
fn our_storage_passes_openrafts_suite() {
    super::run(|| async { Box::pin(Suite::test_all(Builder)).await.unwrap() });
}

#[test]
fn other_tasks_have_a_turn_while_many_entries_are_applied() {
    super::run(|| async {
        let ((), _, mut machine) = Builder.build().await.unwrap();
        let takes_two_ms = |index| {
            assert!(advance(Duration::from_millis(2)).now_or_never().is_none(), "it moves the clock, and then waits");
            Ok((Entry::new_blank(log_id(LogPosition { term: 1, node: NodeId::new(1), index })), None))
        };
        assert!(machine.apply(stream::iter((1..=10).map(takes_two_ms))).now_or_never().is_none());
        assert_eq!(machine.read(|state| state.applied().0.map(|at| at.index)), Some(3));
    });
}
