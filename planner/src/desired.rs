//! The desired state: the validated form of a `ChatCluster`.

use std::collections::BTreeSet;
use std::num::NonZeroU32;

use cell_types::backend::Settings;
use cell_types::{CellName, ClusterId, KeepDays, Origin, ReplicaCount};

use crate::autoscale::{self, Autoscaling};
use crate::{Backup, Environment, RestoreFrom, capacity};

/// The operator was tested with this many cells, and their state still fits in one Kubernetes object.
pub const CELLS_MAX: u32 = 10_000;

/// Long enough to notice a bad release, and to roll it back.
const FINALIZE_AFTER_S: u32 = 600;

/// Why a spec is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("cannot create a cluster of {0} cells: the number must be between 1 and {CELLS_MAX}")]
    CellCount(u32),
    #[error(transparent)]
    Autoscaling(#[from] autoscale::Error),
}

/// A validated spec.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Desired {
    pub cluster: ClusterId,
    /// The desired number of cells. The planner chooses which ones.
    cells: u32,
    /// With it, `cells` is only the initial number.
    pub autoscaling: Option<Autoscaling>,
    /// The autoscaler's number, before its bounds apply. It is state, and no part of the spec.
    autoscaled_cells: Option<u32>,
    /// The limits of a cell that the spec overrides.
    pub capacity: capacity::Overrides,
    /// Cells that are drained and then kept idle. They count towards `cells`, and return to service when they are
    /// removed from this set.
    pub offline: BTreeSet<CellName>,
    /// The policy for rebalancing. Moves that fill new cells or drain leaving cells run under either policy.
    pub balance: Policy,
    /// An administrator has requested a rebalance, so only the current load counts and earlier peaks are ignored.
    is_rebalancing: bool,
    /// The policy for restarting replicas with outdated settings or images. A replica that is not running, or that
    /// others wait for, restarts under either policy.
    pub updates: Policy,
    /// The policy for raising the feature level once every replica supports a higher one. After that, an upgrade cannot
    /// be rolled back.
    pub finalize: Policy,
    /// The waiting period before an automatic finalization, in seconds. See [`crate::Observed::is_finalize_deferred`].
    pub finalize_after_s: u32,
    /// How long a replaced token key or peer token stays valid, in seconds, if not for the default time.
    pub key_overlap_s: Option<u32>,
    pub replicas: ReplicaCount,
    /// Processes that hold client connections and have no vote and no volume. They do not affect the plan.
    pub gateways: u32,
    pub tokens: Tokens,
    pub limits: Limits,
    /// The origins whose web pages may connect. An empty set allows any origin.
    pub origins: BTreeSet<Origin>,
    /// The file with the settings of push providers, if replicas run on this machine.
    pub push_file: Option<String>,
    pub retention: Retention,
    /// Every setting of the replicas that was added after release 0.1.0.
    pub environment: Environment,
    /// Whether replicas serve the server API. None: the executor's default.
    pub api_enabled: Option<bool>,
    /// Permissions, subscriptions and the before-send hook.
    pub backend: Settings,
    /// None: backups are off.
    pub backup: Option<Backup>,
    /// None: cold storage is off.
    pub cold_storage: Option<crate::ColdStorage>,
    /// The store that the whole cluster is restored from. It counts only while no cell was ever bootstrapped.
    pub restore: Option<RestoreFrom>,
    /// `spec.restore` once no replica reads it any more. The cluster must have started from it.
    pub past_restore: Option<RestoreFrom>,
}

/// Who starts work that is not urgent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Policy {
    /// The planner starts it.
    #[default]
    Automatic,
    /// An administrator does it, or asks the planner to.
    Manual,
}

/// Which user tokens are accepted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tokens {
    /// The required `iss`. None accepts any.
    pub issuer: Option<String>,
    /// The required `aud`. None accepts any.
    pub audience: Option<String>,
    /// The URL of the public keys that verify tokens. None: tokens are signed with a shared secret.
    pub jwks: Option<String>,
    /// The executor mounts a key set, which takes the place of `jwks`.
    pub has_mounted_keys: bool,
}

/// The limits of one replica.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Limits {
    /// Concurrent client connections. None: the server's default.
    pub connections_max: Option<NonZeroU32>,
    /// Megabytes per second at which a cell copies ranges to other cells. None: the server's default.
    pub move_rate_mb: Option<NonZeroU32>,
    /// Concurrent connections of one user. None: the server's default.
    pub user_connections_max: Option<NonZeroU32>,
    /// Commands of one user per second. None: unlimited.
    pub user_rate: Option<NonZeroU32>,
    /// Messages into one conversation per second. None: unlimited.
    pub conversation_rate: Option<NonZeroU32>,
    /// New connections from one address per second. None: unlimited.
    pub address_rate: Option<NonZeroU32>,
}

/// How long messages are kept.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Retention {
    /// The retention in direct conversations.
    pub direct_days: KeepDays,
    pub group_days: KeepDays,
}

impl Desired {
    /// A spec with the defaults: no cell is offline, every policy is automatic, and messages are kept for five years.
    pub fn new(
        cluster: ClusterId,
        cells: u32,
        replicas: ReplicaCount,
        tokens: Tokens,
        limits: Limits,
    ) -> Result<Self, Error> {
        if !(1..=CELLS_MAX).contains(&cells) {
            return Err(Error::CellCount(cells));
        }
        let (offline, origins) = (BTreeSet::new(), BTreeSet::new());
        let (balance, updates) = (Policy::Automatic, Policy::Automatic);
        let (push_file, retention) = (None, Retention::default());
        Ok(Self {
            cluster,
            cells,
            autoscaling: None,
            autoscaled_cells: None,
            capacity: capacity::Overrides::default(),
            offline,
            balance,
            is_rebalancing: false,
            updates,
            finalize: Policy::Automatic,
            finalize_after_s: FINALIZE_AFTER_S,
            key_overlap_s: None,
            gateways: 0,
            replicas,
            tokens,
            limits,
            origins,
            push_file,
            retention,
            environment: Environment::default(),
            api_enabled: None,
            backend: Settings::default(),
            backup: None,
            cold_storage: None,
            restore: None,
            past_restore: None,
        })
    }

    /// The default spec: one cell that survives the loss of any one replica.
    pub fn default_of(cluster: ClusterId) -> Self {
        Self::new(cluster, 1, ReplicaCount::Three, Tokens::default(), Limits::default()).expect("one cell is possible")
    }

    /// Makes the plan include the steps of [`crate::rebalance`], for as long as there are any.
    pub fn begin_rebalancing(&mut self) {
        (self.balance, self.is_rebalancing) = (Policy::Automatic, true);
    }

    pub(crate) fn is_rebalancing(&self) -> bool {
        self.is_rebalancing
    }

    /// The desired number of cells. [`crate::cells`] returns their names.
    pub fn cells(&self) -> u32 {
        self.autoscaling.map_or(self.cells, |settings| settings.clamp(self.autoscaled_cells.unwrap_or(self.cells)))
    }

    /// The value of `spec.cells`, which differs from [`Self::cells`] with autoscaling.
    pub fn spec_cells(&self) -> u32 {
        self.cells
    }

    pub(crate) fn autoscaled_cells(&self) -> Option<u32> {
        self.autoscaled_cells
    }

    /// Has no effect without autoscaling. See [`autoscale::resume`].
    pub fn set_autoscaled_cells(&mut self, cells: u32) {
        self.autoscaled_cells = self.autoscaling.and(Some(cells));
    }

    /// The fraction of its capacity that a cell should not exceed.
    pub fn capacity_target(&self) -> f64 {
        self.autoscaling.map_or(capacity::TARGET, Autoscaling::target)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_has_one_to_ten_thousand_cells() {
        let with_cells = |cells| {
            Desired::new("local".parse().unwrap(), cells, ReplicaCount::Three, Tokens::default(), Limits::default())
        };
        for cells in [1, 4, 10_000] {
            assert_eq!(with_cells(cells).unwrap().cells(), cells);
        }
        for cells in [0, 10_001] {
            assert_eq!(with_cells(cells), Err(Error::CellCount(cells)));
        }
    }
}
