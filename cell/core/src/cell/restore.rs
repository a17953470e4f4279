//! A cell's part in a restore: the replicated record of it, and how a loaded state begins a new era.
//!
//! No row is rewritten. A user's `ep` follows from the era of the user's range. A conversation that is older than its range's era
//! forks when it is next used, and its members' mailboxes go back to the fork (`command/mailbox/rewind.rs`).

use std::collections::{BTreeMap, BTreeSet};

use cell_store::Error;
use cell_types::OwnedRange;
use cell_types::planted::{Planted, is_planted};
use cell_types::restore::{CellRestore, RestoreStage};
use cell_types::{BootCount, CellName, Claim, Epoch, Era, Eseq, KeyRange, Level, NodeId, ReplicaName, VolumeId};
use serde::{Deserialize, Serialize};

use crate::cell::row::signing_key::SigningKeyId;
use crate::cell::stored::{Identity, Registered};
use crate::mailboxes::backlog::BacklogKey;
use crate::mailboxes::row::outbox::OutboxKey;
use crate::mailboxes::row::receipt::DeliveredReceiptKey;
use crate::ranges::actions::ForgetRows;
use crate::ranges::command::finish_move::end as end_move;
use crate::ranges::command::forget_rows::forget_rows;
use crate::state::State;
use crate::state::key::RowKey;
use crate::state::tables::Tables;

/// Removal batches, of a few thousand rows each, between two checkpoints.
const REMOVALS_AT_ONCE: usize = 100;

/// The newest restore that a cell has taken part in. Part of the storage format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Restore {
    pub(crate) era: Era,
    pub(crate) cells: BTreeSet<CellName>,
    pub(crate) stage: RestoreStage,
    /// Until the cell has entered the era: ranges of this era or a later one are closed. From the resync on, see
    /// [`cell_types::restore::RestoreStep::Resync`].
    pub(crate) since: Era,
    /// Sorted.
    pub(crate) eras: Vec<(KeyRange, Era)>,
    /// The last entity of the walk; empty at its start.
    pub(crate) after: Vec<u8>,
    /// For each cell of this and all earlier restores, the era below which its incarnations are refused.
    pub(crate) fences: BTreeMap<CellName, Era>,
}

impl Restore {
    pub(crate) fn begin(era: Era, earlier: Option<Self>) -> Self {
        let fences = earlier.map(|earlier| earlier.fences).unwrap_or_default();
        let (cells, stage) = (BTreeSet::new(), RestoreStage::Fenced);
        Self { era, cells, stage, since: era, eras: Vec::new(), after: Vec::new(), fences }
    }

    /// The era of any key in the cluster.
    pub(crate) fn era_of(&self, key: cell_types::PlacementKey) -> Era {
        let after = self.eras.partition_point(|(range, _)| range.start() <= key);
        self.eras[..after].last().filter(|(range, _)| range.contains(key)).map_or(Era::ZERO, |(_, era)| *era)
    }
}

/// The parameters that turn a loaded state into a cell.
#[derive(Debug, Clone)]
pub struct NewEra<'a> {
    /// Its incarnation is the era.
    pub identity: Identity,
    /// The only member of the cell at first.
    pub replica: ReplicaName,
    pub volume: VolumeId,
    /// The cell owns exactly these ranges. A part of which the state has no complete copy starts empty.
    pub ranges: &'a [KeyRange],
}

/// A row of the backlog at one moment. See [`State::is_delivered`].
#[derive(Debug, Clone)]
pub struct BacklogMark(BacklogKey, Eseq);

impl State {
    /// Prepares this state, which may be empty, for its cell to continue from. Returns the node ID of the only member.
    /// The cell serves no key before [`cell_types::restore::RestoreStep::Enter`].
    ///
    /// Everything but the position in the log is durable when it returns. It may be interrupted and repeated. Blocks.
    ///
    /// # Errors
    /// Fails if the state file fails. Its contents are then unknown, and the process must exit.
    pub fn begin_era(&mut self, new: &NewEra<'_>) -> Result<NodeId, Error> {
        let (era, tables) = (Era::of_incarnation(new.identity.incarnation), &mut self.tables);
        tables.cell.identity = Some(new.identity.clone());
        tables.cell.settings.level = tables.level().max(Level::ERAS);
        tables.cell.restore = Some(Restore::begin(era, tables.cell.restore.take()));
        tables.transfers.is_decommissioned = false;
        while !tables.transfers.incoming.is_empty() {
            tables.transfers.drop_incoming(0);
        }
        let epochs = tables.cell.ranges.clone();
        epochs.iter().for_each(|owned| disown(tables, *owned));
        for range in new.ranges {
            let era = if is_planted(Planted::EraNotRaised) { Era::ZERO } else { era };
            let epoch = epochs.iter().map(|(_, epoch)| *epoch).fold(era.epoch(), Epoch::max);
            for missing in adopt(&mut self.tables, *range, epoch) {
                self.clear(missing)?;
                own(&mut self.tables, missing, epoch);
            }
        }
        let node = self.register_alone(new);
        self.write_checkpoint().map(|()| node)
    }

    /// For a state that begins another cluster: resume tokens of the old one are refused there, and its fences do not apply.
    pub fn forget_signing_keys(&mut self) -> Result<(), Error> {
        if let Some(restore) = &mut self.tables.cell.restore {
            restore.fences.clear();
        }
        for key in self.tables.signing_keys()? {
            self.tables.signing_keys.remove(&SigningKeyId(key.id));
        }
        Ok(())
    }

    /// Makes everything that was applied durable. Blocks.
    ///
    /// # Errors
    /// Fails if the state file fails. Its contents are then unknown, and the process must exit.
    pub fn write_checkpoint(&mut self) -> Result<(), Error> {
        if let Some(checkpoint) = self.begin_checkpoint() {
            self.end_checkpoint(checkpoint.write()?);
        }
        Ok(())
    }

    /// Another state at the last durable checkpoint, on which entries can be tried out. It must write no checkpoint.
    pub fn scratch_copy(&self) -> Result<Self, Error> {
        Self::over(std::sync::Arc::clone(self.tables.disk()))
    }

    /// The newest restore that this cell has taken part in.
    pub fn restore(&self) -> Option<CellRestore> {
        let (Restore { era, cells, stage, .. }, transfers) = (self.tables.cell.restore.as_ref()?, self.transfers());
        let frozen = transfers.outgoing.iter().filter(|of| of.is_frozen).map(|of| (of.range, of.epoch));
        let copies = frozen.chain(transfers.kept.iter().copied()).collect();
        Some(CellRestore { era: *era, cells: cells.clone(), stage: *stage, copies })
    }

    /// The era and stage of [`Self::restore`], without a copy of its cells and ranges.
    pub fn restore_stage(&self) -> Option<(Era, RestoreStage)> {
        self.tables.cell.restore.as_ref().map(|restore| (restore.era, restore.stage))
    }

    /// Every range of which the state has a complete copy, served or not.
    pub fn copies(&self) -> Vec<OwnedRange> {
        self.ranges().iter().chain(&self.transfers().kept).copied().collect()
    }

    /// For each cell that was restored: the era below which its incarnations are refused.
    pub fn fences(&self) -> BTreeMap<CellName, Era> {
        self.tables.cell.restore.as_ref().map(|restore| restore.fences.clone()).unwrap_or_default()
    }

    /// Marks a row of the backlog as it is now.
    pub fn backlog_mark(&self, key: BacklogKey) -> Result<BacklogMark, Error> {
        let conversation = OutboxKey::from_bytes(&key.0).map(|key| self.tables.conversations.get(&key.conversation));
        let newest = conversation.transpose()?.flatten().map_or(Eseq::ZERO, |conversation| conversation.eseq);
        Ok(BacklogMark(key, newest))
    }

    /// Whether everything that was pending at the mark is acknowledged, or is not this cell's to deliver. Delivery
    /// receipts are ignored, because one for a lost conversation is never accepted, and only the sweep removes it.
    pub fn is_delivered(&self, BacklogMark(key, newest): &BacklogMark) -> Result<bool, Error> {
        let is_irrelevant = key.group().is_some() || DeliveredReceiptKey::from_bytes(&key.0).is_some();
        if is_irrelevant || !self.tables.backlog.rows().has(key) || !self.tables.owns_backlog_row(key) {
            return Ok(true);
        }
        let outbox = OutboxKey::from_bytes(&key.0).map(|key| self.tables.outboxes.get(&key)).transpose()?.flatten();
        Ok(outbox.is_some_and(|outbox| outbox.acked >= *newest))
    }

    /// Removes the rows of incomplete copies, which are inconsistent.
    fn clear(&mut self, range: KeyRange) -> Result<(), Error> {
        let overlaps =
            |state: &Self| state.transfers().leftovers.iter().find(|left| left.range.overlaps(range)).cloned();
        for removals in 1.. {
            let Some(left) = overlaps(self) else { break };
            // No client is connected yet, and this is not part of a log entry.
            let effects = &mut Vec::new();
            forget_rows(
                &mut self.tables,
                effects,
                &ForgetRows { range: left.range, epoch: left.epoch, rows_max: u32::MAX },
            )?;
            self.tables.finish_entry(effects)?;
            self.tables.decisions.clear();
            if removals % REMOVALS_AT_ONCE == 0 {
                self.write_checkpoint()?;
            }
        }
        Ok(())
    }

    fn register_alone(&mut self, new: &NewEra<'_>) -> NodeId {
        let cell = &mut self.tables.cell;
        let known = cell.registry.iter().find(|known| known.volume == new.volume && !known.retired);
        let node = known.map_or(cell.next_node, |known| known.node);
        if known.is_none() {
            let (replica, volume, boot) = (new.replica.clone(), new.volume, BootCount::new(0));
            cell.registry.push(Registered { node, replica, volume, boot, retired: false });
            cell.next_node = NodeId::new(node.get() + 1);
        }
        cell.registry.iter_mut().for_each(|replica| replica.retired |= replica.node != node);
        node
    }
}

/// Stops owning a range, and keeps it as a complete copy.
pub(crate) fn disown(tables: &mut Tables, (range, epoch): OwnedRange) {
    if let Some(attempt) = tables.transfers.outgoing.iter().find(|of| of.range == range).map(|of| of.attempt) {
        end_move(tables, attempt);
    }
    tables.cell.ranges.retain(|(owned, _)| *owned != range);
    tables.transfers.keep(range, epoch);
}

/// Takes ownership, at this epoch, of the parts of a range that have complete copies. Returns the other parts.
pub(crate) fn adopt(tables: &mut Tables, range: KeyRange, epoch: Epoch) -> Vec<KeyRange> {
    let mut missing = vec![range];
    for part in tables.transfers.take_kept(range) {
        own(tables, part, epoch);
        missing = missing.into_iter().flat_map(|range| range.without(part)).collect();
    }
    missing
}

fn own(tables: &mut Tables, range: KeyRange, epoch: Epoch) {
    let cell = tables.cell.identity.as_ref().expect("only a bootstrapped cell owns ranges").cell.clone();
    tables.cell.ranges.push((range, epoch));
    tables.cell.ranges.sort();
    tables.transfers.conclude(Claim { range, cell, epoch });
}
