//! The cell's own rows: its identity, ranges, replicas and settings, and its position in the log.

use std::num::NonZeroU32;

use cell_store::postcard_row;
use cell_types::OwnedRange;
use cell_types::restore::RestoreStage;
use cell_types::{CellName, ConversationId, Epoch, Era, HistoryEpoch, Level, NodeId, PlacementKey};
use serde::{Deserialize, Serialize};

use crate::cell::restore::Restore;
use crate::cell::stored::{Identity, Registered, Settings};
use crate::mailboxes::stored::Lineage;
use crate::subscriptions::actions::Subscribed;

/// The counter of one user's erasures and rewinds fits in this many bits.
const EP_COUNTER_BITS: u32 = 20;

const DAY_MILLIS: u64 = 24 * 60 * 60 * 1_000;

/// The protocol guarantees that a mailbox keeps at least its newest 1,000 entries and those of the last 24 h.
const DEFAULT_SETTINGS: Settings = Settings {
    voters: 3,
    mailbox_keep_entries: 1_000,
    mailbox_keep_millis: DAY_MILLIS,
    // A device that was away longer starts from a snapshot, which is cheaper than replaying a month.
    mailbox_expire_millis: 30 * DAY_MILLIS,
    // About 100 MB of small messages for one user.
    mailbox_entries_max: 100_000,
    device_forget_millis: 30 * DAY_MILLIS,
    // Clients automatically resend messages for up to 30 days. Five more days allow for clock skew and queues.
    dedupe_keep_millis: 35 * DAY_MILLIS,
    // Two hours of sending without a pause; half a megabyte per sender and conversation.
    dedupe_keep_entries: 10_000,
    history_epoch: HistoryEpoch::new(1),
    // Independent of what this binary supports: an empty replica must apply the log exactly as the replicas that wrote
    // it did.
    level: Level::INITIAL,
    // Five years, one or two of them leap years.
    direct_keep_millis: 1_826 * DAY_MILLIS,
    group_keep_millis: 1_826 * DAY_MILLIS,
};

/// The cell's metadata, which rarely changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Cell {
    /// `None` until the cell is bootstrapped.
    pub(crate) identity: Option<Identity>,
    /// Disjoint, in key order.
    pub(crate) ranges: Vec<OwnedRange>,
    /// In the order of node ids.
    pub(crate) registry: Vec<Registered>,
    /// The next unused node ID.
    pub(crate) next_node: NodeId,
    pub(crate) settings: Settings,
    /// The row limit of the cross-cell delivery backlog. `None` means the default.
    #[serde(skip)]
    pub(crate) backlog_max: Option<NonZeroU32>,
    #[serde(skip)]
    pub(crate) restore: Option<Restore>,
    /// The subscriptions for which events are recorded.
    #[serde(skip)]
    pub(crate) subscriptions: Vec<Subscribed>,
}
postcard_row!(Cell, "cell", added: [backlog_max in 2, restore in 3, subscriptions in 4]);

impl Cell {
    pub(crate) const KEY: &'static [u8] = b"cell";

    /// The lineage of a conversation that is created now.
    pub(crate) fn first_lineage(&self, id: ConversationId) -> Lineage {
        if let era @ 1.. = self.era(id.home()).get() {
            return Lineage { incarnation: era, ..Lineage::FIRST };
        }
        // Release 0.1.0 counted recoveries instead of eras. A restored cell may later receive a range of era zero, and
        // has no recoveries to count.
        let counted = self.identity.as_ref().filter(|own| Era::of_incarnation(own.incarnation) == Era::ZERO);
        let recoveries = counted.map_or(0, |identity| identity.incarnation.get().saturating_sub(1));
        Lineage::after(u16::try_from(recoveries + self.generation(id.home())).unwrap_or(u16::MAX))
    }

    /// The initial `ep` of a new user.
    pub(crate) fn first_ep(&self, key: PlacementKey) -> HistoryEpoch {
        HistoryEpoch::new(self.settings.history_epoch.get() + self.generation(key))
    }

    /// A user's `ep` as devices see it. It changes with the era of the user's range, and with the counter in the user's row.
    pub(crate) fn visible_ep(&self, key: PlacementKey, counter: HistoryEpoch) -> HistoryEpoch {
        HistoryEpoch::new(counter.get().wrapping_add(u64::from(self.era(key).get()) << EP_COUNTER_BITS))
    }

    /// The generation of a range that release 0.1.0 restarted empty. It distinguishes new data from the data that was
    /// lost.
    fn generation(&self, key: PlacementKey) -> u64 {
        self.epoch(key).filter(|epoch| Era::of_epoch(*epoch) == Era::ZERO).map_or(0, Epoch::generation)
    }

    /// Zero for a key that this cell does not own.
    pub(crate) fn era(&self, key: PlacementKey) -> Era {
        self.epoch(key).map_or(Era::ZERO, Era::of_epoch)
    }

    fn epoch(&self, key: PlacementKey) -> Option<Epoch> {
        self.ranges.iter().find(|(range, _)| range.contains(key)).map(|(_, epoch)| *epoch)
    }

    /// The restore that is in progress. No move starts meanwhile.
    pub(crate) fn open_restore(&self) -> Option<&Restore> {
        self.restore.as_ref().filter(|restore| restore.stage != RestoreStage::Done)
    }

    /// Whether the other cell is being restored. Its answers about a move are then ignored, because the restore decides
    /// who owns each range.
    pub(crate) fn is_fenced(&self, other: &CellName) -> bool {
        self.open_restore().is_some_and(|restore| restore.cells.contains(other))
    }

    /// Whether a key was restored and is not served yet, because revocations may be missing.
    pub(crate) fn is_closed(&self, key: PlacementKey) -> bool {
        self.restore
            .as_ref()
            .is_some_and(|restore| restore.stage == RestoreStage::Fenced && self.era(key) >= restore.since)
    }

    pub(crate) fn owns(&self, key: PlacementKey) -> bool {
        // A cell owns a handful of ranges.
        self.ranges.iter().any(|(range, _)| range.contains(key))
    }
}

impl Default for Cell {
    fn default() -> Self {
        Self {
            identity: None,
            ranges: Vec::new(),
            registry: Vec::new(),
            next_node: NodeId::new(1),
            settings: DEFAULT_SETTINGS,
            backlog_max: None,
            restore: None,
            subscriptions: Vec::new(),
        }
    }
}
