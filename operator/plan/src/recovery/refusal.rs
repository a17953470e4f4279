//! Why a cell is not recovered, and what a person can do instead.

use cell_types::{CellName, KeyRange, ReplicaName};

use super::Order;

/// Why a cell cannot be recovered, or need not.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("there is no cell {0}")]
    NoSuchCell(CellName),
    #[error("the incarnation to go on with must be {next}, not {asked}: each recovery is asked for by itself")]
    NotNext { asked: u64, next: u64 },
    #[error("{cell} does not need it: {leader} leads, and most of its replicas answer")]
    Serves { cell: CellName, leader: ReplicaName },
    #[error(
        "{range} is frozen for {to}, of which nothing is left. Put back the files of a replica of {to}. Or add `--from {leader}`: the range then stays, without what {to} may have stored for it, and all devices of this cell's users start over"
    )]
    Stranded { range: KeyRange, to: CellName, leader: ReplicaName },
    #[error("most replicas answer, and know of a later leader than {0}: ask again when that one serves")]
    Deposed(ReplicaName),
    #[error("no replica of {0} that answers has a part of the cell: put back the files of one")]
    NothingIsLeft(CellName),
    #[error(
        "nothing is left of {0}, and no other cell serves that could take its place. Put back the files of one of its replicas. Or ask again when another cell serves, which may be a new one"
    )]
    NoHeir(CellName),
    #[error("{0} has ended, and is cleared away: do not put its files back")]
    Ended(CellName),
    #[error("nothing is left of {0}, and other cells own everything: it is cleared away by itself")]
    NothingIsMissing(CellName),
    #[error(
        "nothing is left of {cell}. Put back the files of one of its replicas. Or give up its users' history for good: `recover {heir} --accept-loss {order}`. {heir} then takes its ranges, empty, and keeps its own; it is down for some seconds, rebuilds all replicas but its leader, and its users' devices start over"
    )]
    OnlyWithout { cell: CellName, heir: CellName, order: Box<Order> },
    #[error(
        "nothing is left of {0}, which may have had ranges of this cell. Put back the files of one of its replicas, or give it up: add `--without {0}`"
    )]
    Gone(CellName),
    #[error(
        "{0} cannot be given up: a volume of it has a part of the cell, or does not answer. Recover it; or, if its volumes are lost for good, remove them, so that their replicas start empty"
    )]
    NotGone(CellName),
    #[error(
        "{0} has lost most of its volumes, and its log may have what seems lost: recover that cell, and name the cells of which nothing is left with `--without`"
    )]
    OtherFirst(CellName),
    #[error("{range} is frozen for a cell that is to be given up: recover {from} first, which has all its rows")]
    SourceFirst { range: KeyRange, from: CellName },
    #[error("the cell serves, and only its leader has all that was acknowledged: ask with `--from {0}`")]
    NotTheLeader(ReplicaName),
    #[error(
        "a range is on its way to or from {0}: ask again when that is over. A move from or to a lost cell is given up within two minutes"
    )]
    ChangesHands(CellName),
    #[error("{0} does not answer, or its volume is empty: name one that is left")]
    NotLeft(ReplicaName),
    #[error("the volume of {replica} is being deleted, and would go when it restarts. {how}", replica = .0, how = crate::room::how_to_keep(.0))]
    BeingDeleted(ReplicaName),
    #[error(
        "{silent} has a volume and does not answer: it may have more than others. Wait for it, or name the replica to go on from"
    )]
    Silent { silent: ReplicaName },
    #[error(
        "several replicas are left: name the one to go on from, which should be the one with the longest log ({0})"
    )]
    Several(String),
    #[error(
        "{0} does not say what it owns: every other cell has to, before this one goes on with what it knows. If most of its volumes are lost too, remove them, so that their replicas start empty"
    )]
    Unheard(CellName),
    #[error("{range} was on its way to {to}, and may have arrived: recover {to} first")]
    MayHaveMoved { range: KeyRange, to: CellName },
    #[error(
        "{to} still waits for {range}, of whose move no source knows. It gives up within two minutes: ask again then"
    )]
    StillAwaited { range: KeyRange, to: CellName },
    #[error(
        "there are ranges that no other cell has, and of which the replica to go on from does not know. Put back the files of a replica that has them. Or add `{}`: what its log does not have then begins without any of its users' history",
        as_flags(.0)
    )]
    NeverHad(Vec<KeyRange>),
    #[error(
        "{0} is not to begin empty: some of it has an owner, or may have one in a cell that is yet to be recovered"
    )]
    NotLost(KeyRange),
}

fn as_flags(empty: &[KeyRange]) -> Order {
    Order { empty: empty.to_vec(), ..Order::default() }
}
