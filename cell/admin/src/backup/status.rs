//! Converts the status fields for backup and restore between wire types and domain types.

use cell_types::custody::Standing;
use cell_types::restore::{
    BackupProblem, BackupProgress, BackupStatus, CellRestore, CopiedVolume, Load, LoadState, RestoreStage, StoreUse,
    Verification,
};
use cell_types::{Durability, Era, Timestamp};

use super::requests::{copies, parse_all, texts, wire_copies};
use crate::field::Error;
use crate::wire::load_progress::State;
use crate::wire::{self};

impl From<Durability> for wire::Durability {
    fn from(durability: Durability) -> Self {
        Self {
            restore: durability.restore.map(Into::into),
            load: durability.load.map(Into::into),
            backup: durability.backup.map(Into::into),
            cold: durability.cold.map(Into::into),
            log_term: durability.log_term,
            copied: durability.copied.map(|CopiedVolume { is_foreign, now, backup_end }| wire::CopiedVolume {
                foreign: is_foreign,
                now: now.as_millis(),
                backup_end: backup_end.clone().unwrap_or_default(),
                backup_error: backup_end.err(),
            }),
            store_use: durability.store_use.map(|store_use| match store_use {
                StoreUse::Vacant => wire::durability::StoreUse::Vacant(wire::Empty {}),
                StoreUse::Occupied(cluster) => wire::durability::StoreUse::Occupied(cluster),
                StoreUse::Unknown(why) => wire::durability::StoreUse::Unknown(why),
            }),
            foreign_files: durability.foreign_files,
            rolled_back: durability.rolled_back,
            standing: if durability.standing == Standing::Owner {
                String::new()
            } else {
                durability.standing.to_string()
            },
            successor: durability.successor,
            wipe_overdue: durability.wipe_overdue,
        }
    }
}

impl TryFrom<wire::Durability> for Durability {
    type Error = Error;

    fn try_from(durability: wire::Durability) -> Result<Self, Error> {
        Ok(Self {
            restore: durability.restore.map(TryInto::try_into).transpose()?,
            load: durability.load.map(TryInto::try_into).transpose()?,
            backup: durability.backup.map(TryInto::try_into).transpose()?,
            cold: durability.cold.map(TryInto::try_into).transpose()?,
            log_term: durability.log_term,
            copied: durability.copied.map(|copied| CopiedVolume {
                is_foreign: copied.foreign,
                now: Timestamp::from_millis(copied.now),
                backup_end: copied.backup_error.map_or(Ok(copied.backup_end), Err),
            }),
            store_use: durability.store_use.map(|store_use| match store_use {
                wire::durability::StoreUse::Vacant(_) => StoreUse::Vacant,
                wire::durability::StoreUse::Occupied(cluster) => StoreUse::Occupied(cluster),
                wire::durability::StoreUse::Unknown(why) => StoreUse::Unknown(why),
            }),
            foreign_files: durability.foreign_files,
            rolled_back: durability.rolled_back,
            // The standing of a later release is at least no owner's.
            standing: if durability.standing.is_empty() {
                Standing::Owner
            } else {
                durability.standing.parse().unwrap_or(Standing::Guest)
            },
            successor: durability.successor,
            wipe_overdue: durability.wipe_overdue,
        })
    }
}

impl From<CellRestore> for wire::CellRestore {
    fn from(restore: CellRestore) -> Self {
        let stage = match restore.stage {
            RestoreStage::Fenced => wire::RestoreStage::Fenced,
            RestoreStage::Entered => wire::RestoreStage::Entered,
            RestoreStage::Resyncing => wire::RestoreStage::Resyncing,
            RestoreStage::Delivering => wire::RestoreStage::Delivering,
            RestoreStage::Resynced => wire::RestoreStage::Resynced,
            RestoreStage::Sweeping => wire::RestoreStage::Sweeping,
            RestoreStage::Swept => wire::RestoreStage::Swept,
            RestoreStage::Done => wire::RestoreStage::Done,
        };
        let (cells, copies) = (texts(&restore.cells), wire_copies(&restore.copies));
        Self { era: restore.era.get(), cells, stage: stage.into(), copies }
    }
}

impl TryFrom<wire::CellRestore> for CellRestore {
    type Error = Error;

    fn try_from(restore: wire::CellRestore) -> Result<Self, Error> {
        let stage = match restore.stage() {
            wire::RestoreStage::Unspecified => return Err(Error::Missing("stage")),
            wire::RestoreStage::Fenced => RestoreStage::Fenced,
            wire::RestoreStage::Entered => RestoreStage::Entered,
            wire::RestoreStage::Resyncing => RestoreStage::Resyncing,
            wire::RestoreStage::Delivering => RestoreStage::Delivering,
            wire::RestoreStage::Resynced => RestoreStage::Resynced,
            wire::RestoreStage::Sweeping => RestoreStage::Sweeping,
            wire::RestoreStage::Swept => RestoreStage::Swept,
            wire::RestoreStage::Done => RestoreStage::Done,
        };
        let (cells, copies) = (parse_all("cells", &restore.cells)?, copies(restore.copies)?);
        Ok(Self { era: Era::new(restore.era), cells, stage, copies })
    }
}

impl From<Load> for wire::LoadProgress {
    fn from(load: Load) -> Self {
        let state = match load.state {
            LoadState::Running { bytes_done, bytes_total } => {
                State::Running(wire::Progress { bytes_done, bytes_total })
            }
            LoadState::Loaded(loaded) => State::Loaded(loaded.into()),
            LoadState::Failed(why) => State::Failed(why),
        };
        Self { era: load.era.get(), state: Some(state) }
    }
}

impl TryFrom<wire::LoadProgress> for Load {
    type Error = Error;

    fn try_from(load: wire::LoadProgress) -> Result<Self, Error> {
        let state = match load.state.ok_or(Error::Missing("state"))? {
            State::Running(wire::Progress { bytes_done, bytes_total }) => {
                LoadState::Running { bytes_done, bytes_total }
            }
            State::Loaded(loaded) => LoadState::Loaded(loaded.try_into()?),
            State::Failed(why) => LoadState::Failed(why),
        };
        Ok(Self { era: Era::new(load.era), state })
    }
}

impl From<BackupStatus> for wire::BackupStatus {
    fn from(backup: BackupStatus) -> Self {
        let (problem, problem_message) = backup.problem.unzip();
        let problem = match problem {
            None => wire::BackupProblem::None,
            Some(BackupProblem::StoreUnreachable) => wire::BackupProblem::StoreUnreachable,
            Some(BackupProblem::StoreInUse) => wire::BackupProblem::StoreInUse,
            Some(BackupProblem::Damaged) => wire::BackupProblem::Damaged,
            Some(BackupProblem::NoOtherCell) => wire::BackupProblem::NoOtherCell,
        };
        Self {
            stored_until: backup.stored_until.map(Timestamp::as_millis),
            lag_ms: backup.lag_ms,
            base_at: backup.base_at.map(Timestamp::as_millis),
            restorable_from: backup.restorable_from.map(Timestamp::as_millis),
            bytes: backup.bytes,
            code: backup.code,
            last_verified: backup.last_verified.map(Timestamp::as_millis),
            problem: problem.into(),
            problem_message: problem_message.unwrap_or_default(),
            base_index: backup.base_index,
            verification: backup
                .verification
                .map(|value| wire::Verification { number: value.number, problems: value.problems }),
            holders: texts(&backup.holders),
            progress: backup
                .progress
                .map(|value| wire::Progress { bytes_done: value.bytes_done, bytes_total: value.bytes_total }),
        }
    }
}

impl TryFrom<wire::BackupStatus> for BackupStatus {
    type Error = Error;

    fn try_from(backup: wire::BackupStatus) -> Result<Self, Error> {
        let problem = match backup.problem() {
            wire::BackupProblem::None => None,
            wire::BackupProblem::StoreUnreachable => Some(BackupProblem::StoreUnreachable),
            wire::BackupProblem::StoreInUse => Some(BackupProblem::StoreInUse),
            wire::BackupProblem::Damaged => Some(BackupProblem::Damaged),
            wire::BackupProblem::NoOtherCell => Some(BackupProblem::NoOtherCell),
        };
        Ok(Self {
            stored_until: backup.stored_until.map(Timestamp::from_millis),
            lag_ms: backup.lag_ms,
            base_at: backup.base_at.map(Timestamp::from_millis),
            restorable_from: backup.restorable_from.map(Timestamp::from_millis),
            bytes: backup.bytes,
            code: backup.code,
            last_verified: backup.last_verified.map(Timestamp::from_millis),
            problem: problem.map(|problem| (problem, backup.problem_message)),
            progress: backup
                .progress
                .map(|value| BackupProgress { bytes_done: value.bytes_done, bytes_total: value.bytes_total }),
            base_index: backup.base_index,
            verification: backup
                .verification
                .map(|value| Verification { number: value.number, problems: value.problems }),
            holders: parse_all("holders", &backup.holders)?,
        })
    }
}
