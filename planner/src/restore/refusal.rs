//! Why an order is refused, and what an administrator can do instead.

use cell_types::{CellName, ReplicaName};

/// A refused order changes nothing.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("name at least one cell to restore")]
    NoCells,
    #[error("there is no cell {0}")]
    NoSuchCell(CellName),
    #[error(
        "{cell} is serving and does not need recovery: {leader} is the leader, and a majority of replicas is responding"
    )]
    Serving { cell: CellName, leader: ReplicaName },
    #[error(
        "{0} has no leader, and a restore needs every other cell. Wait for it or, if it is lost too, name it in the \
         same `restore` command"
    )]
    NoLeader(CellName),
    #[error(
        "a restore needs every other cell, and the state of {cell} is unknown: {silence}. Check these replicas, and try again"
    )]
    NotAnswering { cell: CellName, silence: String },
    #[error("{0} was rolled back or belongs to the unfinished restore: name it in the same `restore` command")]
    AlsoNeedsRestore(CellName),
    #[error("{0} runs a release before 0.3.0, which cannot take part in a restore: upgrade every replica first")]
    TooOld(ReplicaName),
    #[error("{0} is decommissioned and is being cleaned up: do not restore it")]
    Decommissioned(CellName),
    #[error(
        "no replica of {0} is responding. Wait until one has started; delete lost volumes so that it can start empty"
    )]
    NoReplica(CellName),
    #[error("backups are off, so {0} has none: add `--from REPLICA` or `--from nothing`")]
    BackupsOff(CellName),
    #[error("cannot restore {cell}: {why}")]
    Source { cell: CellName, why: String },
    #[error("{0} is not responding, or its volume is empty: choose a surviving replica")]
    NotASurvivor(ReplicaName),
    #[error("the volume of {replica} is being deleted and would be lost when the replica restarts. {how}", replica = .0, how = crate::space::how_to_keep(.0))]
    BeingDeleted(ReplicaName),
}
