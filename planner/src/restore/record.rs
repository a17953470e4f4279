//! The record of a restore, which an executor stores as JSON.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use cell_types::restore::Revocation;
use cell_types::{CellName, Claim, Era, KeyRange, ReplicaName, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use super::{Order, Source};
use crate::custody::Custody;
use crate::names::number_after;
use crate::{Recovery, RestoreFrom, range_text, view};

/// An order, its progress, and the decisions made for it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Restore {
    pub era: Era,
    /// The era of the oldest order that never reached [`Phase::Done`]. The resync covers its ranges too.
    pub since: Era,
    pub order: Order,
    pub phase: Phase,
    /// The cause of a failure. In other phases, a warning.
    pub message: Option<String>,
    /// The replica that loads each named cell. A decommissioned cell has none, and is only fenced.
    pub loaders: BTreeMap<CellName, ReplicaName>,
    /// The restore point of each loaded cell.
    pub until: BTreeMap<CellName, Option<Timestamp>>,
    /// The start-up flags of each loaded cell, from [`Phase::Starting`] on.
    pub recoveries: BTreeMap<CellName, Recovery>,
    /// The ranges that enter the new era, in restored and in healthy cells.
    #[serde(with = "range_text::list")]
    pub claims: Vec<Claim>,
    /// The ranges without any copy.
    #[serde(with = "range_text::list")]
    pub empty: Vec<KeyRange>,
    /// The revocations to repeat before clients are served. Emptied afterwards.
    pub revocations: Vec<Revocation>,
    /// The users whose erasure is still to be repeated.
    pub erasures: BTreeSet<UserId>,
    /// When each of those erasures finished, if its source has reported that.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub erased_at: BTreeMap<UserId, cell_types::Timestamp>,
    /// Every later order keeps it.
    #[serde(default)]
    pub origin: Origin,
    /// The number of the first cell name that the store of `spec.restore` has no objects for.
    #[serde(default)]
    pub next_cell: u32,
    /// What the backup of a whole cluster cannot bring back.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// It changes together with [`Self::recoveries`], and at a promotion.
    #[serde(default, skip_serializing_if = "cell_types::tagged::is_default")]
    pub custody: Custody,
}

/// What the cluster started from.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Origin {
    /// Release 0.2.0 did not record it.
    #[default]
    Unknown,
    Bootstrap,
    Backup {
        store: String,
        at: Option<Timestamp>,
    },
}

impl Origin {
    /// Why this is not what `spec.restore` asks for.
    pub fn contradicts(&self, from: &RestoreFrom) -> Option<String> {
        match self {
            Self::Unknown => None,
            Self::Bootstrap => Some("the cluster has data of its own, and only a new cluster is restored".to_owned()),
            Self::Backup { store, at }
                if store.trim_end_matches('/') == from.store.trim_end_matches('/') && *at == from.at =>
            {
                None
            }
            Self::Backup { store, at: None } => Some(format!("the cluster was already restored from {store}")),
            Self::Backup { store, at: Some(at) } => {
                Some(format!("the cluster was already restored from {store} at {}", view::time(*at)))
            }
        }
    }
}

/// The names are part of the status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    Fencing,
    Loading,
    Starting,
    Resyncing,
    Done,
    Failed,
}

impl fmt::Display for Phase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl Restore {
    /// The order for a new cluster that starts from the store of `spec.restore`. `highest_era` is that of the store.
    pub fn of_cluster(
        cells: BTreeSet<CellName>,
        store: &str,
        at: Option<Timestamp>,
        highest_era: Era,
        now_s: u64,
    ) -> Self {
        let origin = Origin::Backup { store: store.to_owned(), at };
        let loaders = cells.iter().map(|cell| (cell.clone(), ReplicaName::in_cell(cell, 0))).collect();
        let cells = cells.into_iter().map(|cell| (cell, Source::OtherStore { at })).collect();
        Self::new(Order { cells, ..Order::default() }, Era::after(highest_era, now_s), loaders, origin)
    }

    pub(super) fn new(order: Order, era: Era, loaders: BTreeMap<CellName, ReplicaName>, origin: Origin) -> Self {
        Self {
            next_cell: number_after(order.cells.keys()),
            era,
            since: era,
            order,
            phase: Phase::Fencing,
            message: None,
            loaders,
            until: BTreeMap::new(),
            recoveries: BTreeMap::new(),
            claims: Vec::new(),
            empty: Vec::new(),
            revocations: Vec::new(),
            erasures: BTreeSet::new(),
            erased_at: BTreeMap::new(),
            origin,
            warnings: Vec::new(),
            custody: Custody::default(),
        }
    }

    /// Whether the restore is running or has failed.
    pub fn is_open(&self) -> bool {
        self.phase != Phase::Done
    }

    /// Call it after [`crate::Verb::RepeatErasure`] has succeeded. An erasure that began under a replaced order does not count.
    pub fn note_erased(&mut self, era: Era, user: &UserId) {
        if era == self.era {
            self.erasures.remove(user);
            self.erased_at.remove(user);
        }
    }

    /// For a new order whose source knows an era that the cluster does not. Call it before the record is stored.
    pub fn raise_above(&mut self, known: Era) {
        let era = Era::after(known, self.era.get().into());
        if self.since == self.era {
            self.since = era;
        }
        self.era = era;
    }
}
