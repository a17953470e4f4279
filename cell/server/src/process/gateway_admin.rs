//! The admin API of a gateway without storage. It reports its status as a replica does, so that a planner polls both alike.

use std::sync::Arc;

use cell_admin::{Admin, Bootstrap, MoveRange, Refusal, SetVoters, StoredCluster, TransferLeadership};
use cell_types::compaction::Compaction;
use cell_types::restore::{LoadSource, Loaded, RestoreStep};
use cell_types::{CellIdentity, Era, KeyRange, Level, PlacementKey, ReplicaName, ReplicaStatus};

use crate::common::cell_view::CellView;
use crate::common::health::Health;
use crate::process::assembly::GatewayAssembly;
use crate::process::os::key_files::KeyFiles;
use crate::process::os::process;

const NO_TOKEN_KEYS: &str = "clients cannot sign in: no identity provider keys are loaded; see the gateway's log";

pub(crate) struct GatewayAdmin {
    pub(crate) identity: CellIdentity,
    pub(crate) name: ReplicaName,
    pub(crate) assembly: Arc<GatewayAssembly>,
    pub(crate) key_files: KeyFiles,
}

/// Implements calls that only a replica can execute.
macro_rules! refuse {
    ($($call:ident($($argument:ty),*) -> $answer:ty;)*) => {$(
        async fn $call(&self, $(_: $argument),*) -> Result<$answer, Refusal> {
            Err(Refusal::Conflict("this process is a gateway, which has no replica".into()))
        }
    )*};
}

impl Admin for GatewayAdmin {
    fn identity(&self) -> CellIdentity {
        self.identity.clone()
    }

    async fn status(&self) -> ReplicaStatus {
        let (why_not_ready, keys) = (self.assembly.ready().err(), self.key_files.loaded());
        let lacks_token_keys = self.assembly.token_keys.is_empty();
        let keyless = lacks_token_keys.then(|| NO_TOKEN_KEYS.to_owned());
        ReplicaStatus {
            serving: why_not_ready.is_none(),
            lacks_token_keys,
            level: self.assembly.grants.level(),
            level_supported: Level::NEWEST,
            messages: why_not_ready.into_iter().chain(keyless).chain(keys.errors.clone()).collect(),
            keys: Some(keys),
            connections: u32::try_from(self.assembly.gateway.counters().connections).unwrap_or(u32::MAX),
            process: process::id(),
            ..ReplicaStatus::new(self.identity.clone(), self.name.clone())
        }
    }

    refuse! {
        bootstrap(Bootstrap) -> ();
        transfer_leadership(TransferLeadership) -> ();
        set_voters(SetVoters) -> ();
        activate(Level) -> ();
        split(PlacementKey) -> ();
        merge(PlacementKey) -> ();
        move_range(MoveRange) -> ();
        abort_move(KeyRange) -> ();
        decommission() -> ();
        restore_step(Era, RestoreStep) -> ();
        inspect(LoadSource) -> Loaded;
        load(Era, LoadSource) -> ();
        stored_cluster() -> StoredCluster;
        backup_now() -> u64;
        backup_verify() -> u64;
        compact() -> Compaction;
        compaction() -> Compaction;
    }
}
