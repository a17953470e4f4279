//! What is wanted: the validated form of a `ChatCluster`.

use std::collections::BTreeSet;
use std::num::NonZeroU32;

use cell_types::backend::Settings;
use cell_types::{CellName, ClusterId, KeepDays, Origin, ReplicaCount};

use crate::autoscale::{self, Autoscaling};
use crate::{Backup, Environment, RestoreFrom, capacity};

/// So many were tried with the operator, and what it remembers of them is still one object of Kubernetes.
pub const CELLS_MAX: u32 = 10_000;

/// Long enough to notice a bad release, and to roll it back.
const FINALIZE_AFTER_S: u32 = 600;

/// Why a wish cannot be planned for.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("cannot create a cluster of {0} cells: the number must be between 1 and {CELLS_MAX}")]
    CellCount(u32),
    #[error(transparent)]
    Autoscaling(#[from] autoscale::Error),
}

/// A wish that can be planned for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Desired {
    pub cluster: ClusterId,
    /// How many cells there are to be; which ones is the planner's choice.
    cells: u32,
    /// With it, `cells` is only the initial number.
    pub autoscaling: Option<Autoscaling>,
    /// The autoscaler's number, before its bounds apply. It is state, and no part of the spec.
    autoscaled_cells: Option<u32>,
    /// The limits of a cell that the spec overrides.
    pub capacity: capacity::Overrides,
    /// Cells that are to give their ranges away and then do nothing: they count among `cells`, and come back when
    /// they are not named here any more.
    pub offline: BTreeSet<CellName>,
    /// Moving ranges to even out the load. Those that fill new cells, or empty cells that are to go, always move.
    pub balance: Policy,
    /// A person has asked for an even load: that of this minute counts, whatever cells have carried before.
    is_rebalancing: bool,
    /// Restarting replicas that run with older settings, or from another image. Those that do not run, or that others wait for,
    /// always restart.
    pub updates: Policy,
    /// Raising the feature level once every replica supports a higher one, after which an upgrade cannot be rolled back.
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
    /// Whose web pages may connect; any if none is named.
    pub origins: BTreeSet<Origin>,
    /// File with the settings of push providers, where replicas run on this machine.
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
    /// The store that the whole cluster is restored from. It counts only while no cell was ever bootstrapped.
    pub restore: Option<RestoreFrom>,
    /// `spec.restore` once no replica reads it any more. The cluster must have started from it.
    pub past_restore: Option<RestoreFrom>,
}

/// Who sees to what need not be done at once.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Policy {
    /// The planner, by itself.
    #[default]
    Automatic,
    /// A person, or the planner when a person asks.
    Manual,
}

/// Which users' tokens are taken.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tokens {
    /// Required `iss`; any if none.
    pub issuer: Option<String>,
    /// Required `aud`; any if none.
    pub audience: Option<String>,
    /// Address of the public keys that sign them; a shared secret if none.
    pub jwks: Option<String>,
    /// The executor mounts a key set, which takes the place of `jwks`.
    pub has_mounted_keys: bool,
}

/// Bounds of one replica.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Limits {
    /// Client connections at one time; none: the server's own default.
    pub connections_max: Option<NonZeroU32>,
    /// Megabytes per second at which a cell copies ranges to others; none: the server's own default.
    pub move_rate_mb: Option<NonZeroU32>,
    /// Connections of one user at one time; none: the server's own default.
    pub user_connections_max: Option<NonZeroU32>,
    /// Commands of one user per second; none: any number.
    pub user_rate: Option<NonZeroU32>,
    /// Messages into one conversation per second; none: any number.
    pub conversation_rate: Option<NonZeroU32>,
    /// New connections from one address per second; none: any number.
    pub address_rate: Option<NonZeroU32>,
}

/// For how long messages are kept.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Retention {
    /// Those of direct conversations.
    pub direct_days: KeepDays,
    pub group_days: KeepDays,
}

impl Desired {
    /// Nothing is offline, the planner sees to everything by itself, and messages are kept for five years; the fields say otherwise.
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
            restore: None,
            past_restore: None,
        })
    }

    /// What is wanted of a cluster when nothing is said: one cell that survives the loss of any one replica.
    pub fn default_of(cluster: ClusterId) -> Self {
        Self::new(cluster, 1, ReplicaCount::Three, Tokens::default(), Limits::default()).expect("one cell is possible")
    }

    /// For as long as [`crate::rebalance`] has steps left: the plan takes them.
    pub fn begin_rebalancing(&mut self) {
        (self.balance, self.is_rebalancing) = (Policy::Automatic, true);
    }

    pub(crate) fn is_rebalancing(&self) -> bool {
        self.is_rebalancing
    }

    /// How many cells there are to be. Which ones: [`crate::cells`].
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
        let ask = |cells| {
            Desired::new("local".parse().unwrap(), cells, ReplicaCount::Three, Tokens::default(), Limits::default())
        };
        for cells in [1, 4, 10_000] {
            assert_eq!(ask(cells).unwrap().cells(), cells);
        }
        for cells in [0, 10_001] {
            assert_eq!(ask(cells), Err(Error::CellCount(cells)));
        }
    }
}
