//! For the store `cells`: checks the pieces of the cell's segments, and rebuilds what is missing, weakest segments first.
//!
//! **Invariant:** a piece is in its segment's row before it is written and until it is deleted. It is deleted only while the segment
//! is whole without it.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::time::Duration;

use cell_backup::cells::assign;
use cell_backup::cells::piece::Header;
use cell_backup::store::{Call, Cause};
use cell_backup::{Code, Holder, HolderState, Holders};
use cell_core::cold::{Piece, Segment, SegmentId};
use cell_core::record::ColdCommand;
use cell_types::ReplicaName;
use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use super::Error;
use super::leader::{Leader, Source, TICK};
use super::store::{Targets, codes, piece_name};

/// A check is repeated after this time for each segment, within the following bounds.
const PERIOD_PER_SEGMENT: Duration = Duration::from_millis(20);
const PERIOD_MIN: Duration = Duration::from_secs(2);
const PERIOD_MAX: Duration = Duration::from_secs(1_800);

/// The replicas of a new cell start within this time of each other, and one change of code should use them all.
const SETTLED_AFTER: Duration = Duration::from_secs(3);

/// The segments whose pieces are listed with one request to each holder.
const BATCH_LEN: usize = 2_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Health {
    Intact,
    /// Intact, on a cell that is being decommissioned.
    Leaving,
    /// Its holder is down, and will probably return.
    Away,
    Gone,
}

pub(super) type Checked = Vec<(Piece, Health)>;

#[derive(Debug, Default, PartialEq, Eq)]
struct Plan {
    add: Vec<Piece>,
    remove: Vec<Piece>,
}

pub(super) async fn run(leader: &Leader) -> Infallible {
    if !leader.cold.is_in_cells() {
        std::future::pending::<()>().await;
    }
    let (mut down_since, mut due_at) = (BTreeMap::new(), Instant::now());
    let (mut holders, mut changed_at) = (Vec::new(), Instant::now());
    loop {
        sleep(TICK).await;
        let current = leader.cold.parts.pieces.holders();
        if current != holders {
            (holders, changed_at, due_at) = (current, Instant::now(), Instant::now());
        }
        if Instant::now() < due_at {
            continue;
        }
        let is_settled = changed_at.elapsed() >= SETTLED_AFTER;
        let outcome = check_all(leader, &mut down_since, is_settled).await;
        leader.report(Source::Repair, outcome.as_ref().err());
        let is_quiet = is_settled && down_since.is_empty() && leader.ledger().degraded.is_empty();
        let period = (PERIOD_PER_SEGMENT * outcome.unwrap_or(0)).clamp(PERIOD_MIN, PERIOD_MAX);
        due_at = Instant::now() + if is_quiet { period } else { PERIOD_MIN.max(period / 30) };
    }
}

/// Returns the number of segments.
async fn check_all(
    leader: &Leader,
    down_since: &mut BTreeMap<ReplicaName, Instant>,
    is_settled: bool,
) -> Result<u32, Error> {
    let (mut inventory, mut weak, mut down) = (leader.inventory().await?, Vec::new(), BTreeSet::new());
    inventory.retain(|(_, segment)| segment.is_stored);
    let targets = leader.cold.targets(&leader.cold.parts.pieces.holders());
    let (mut degraded, mut unreadable) = (BTreeSet::new(), BTreeSet::new());
    for batch in inventory.chunks(BATCH_LEN) {
        let segments: Vec<_> = batch.iter().map(|(id, segment)| (*id, &**segment)).collect();
        for ((id, segment), mut checked) in segments.iter().zip(list(leader, &segments).await) {
            for (piece, health) in checked.iter_mut().filter(|(_, health)| *health == Health::Away) {
                let since = *down_since.entry(piece.holder.clone()).or_insert_with(Instant::now);
                *health =
                    if since.elapsed() >= leader.cold.settings.replace_after { Health::Gone } else { Health::Away };
                down.insert(piece.holder.clone());
            }
            degraded.extend(is_degraded(&checked).then_some(*id));
            unreadable.extend((spare(&checked) < 0).then_some(*id));
            if plan(&checked, &targets, is_settled) != Plan::default() {
                weak.push((spare(&checked), *id, Segment::clone(segment), checked));
            }
        }
    }
    down_since.retain(|holder, _| down.contains(holder));
    leader.ledger().degraded = degraded;
    weak.sort_by_key(|(spare, ..)| *spare);
    let mut outcome = Ok(u32::try_from(inventory.len()).unwrap_or(u32::MAX));
    for (_, id, segment, checked) in weak {
        let began = Instant::now();
        let repaired = repair(leader, id, &segment, checked, is_settled).await;
        if repaired.as_ref().is_err_and(Error::is_damage) {
            unreadable.remove(&id);
        }
        outcome = repaired.and(outcome);
        leader.pause(began).await;
    }
    leader.ledger().has_all_pieces = unreadable.is_empty();
    outcome
}

/// The health of each segment's pieces, by their headers.
async fn list(leader: &Leader, segments: &[(SegmentId, &Segment)]) -> Vec<Checked> {
    let (pieces, mut asked) = (&leader.cold.parts.pieces, BTreeMap::<_, Vec<_>>::new());
    for (id, segment) in segments {
        segment.pieces.iter().for_each(|piece| asked.entry(&piece.holder).or_default().push(piece_name(*id, piece.of)));
    }
    let listings =
        join_all(asked.into_iter().map(async |(holder, objects)| (holder, pieces.headers(holder, objects).await)))
            .await;
    let (listings, holders): (BTreeMap<_, _>, _) = (listings.into_iter().collect(), pieces.holders());
    let check = |id: SegmentId, piece: &Piece| {
        let found = listings[&piece.holder].as_ref().map(|headers| headers.get(&piece_name(id, piece.of)).copied());
        (piece.clone(), health(piece, found.ok(), &holders))
    };
    segments.iter().map(|(id, segment)| segment.pieces.iter().map(|piece| check(*id, piece)).collect()).collect()
}

/// `found` is `None` if the holder has not answered, and else has the header of an intact piece.
pub(super) fn health(piece: &Piece, found: Option<Option<Header>>, holders: &[Holder]) -> Health {
    let is_leaving =
        holders.iter().any(|holder| holder.replica == piece.holder && holder.state == HolderState::Retiring);
    match found.map(|header| header.is_some_and(|header| header.index == piece.index)) {
        None => Health::Away,
        Some(true) if is_leaving => Health::Leaving,
        Some(true) => Health::Intact,
        Some(false) => Health::Gone,
    }
}

/// Returns the pieces afterwards, and how many were written.
pub(super) async fn repair(
    leader: &Leader,
    id: SegmentId,
    segment: &Segment,
    mut checked: Checked,
    is_settled: bool,
) -> Result<(Checked, u64), Error> {
    let (cold, _changing) = (&leader.cold, leader.changing.lock().await);
    // Another task may have changed or deleted it meanwhile.
    if cold.query(|state| state.segment(id))?.is_none_or(|current| current.pieces != segment.pieces) {
        return Ok((checked, 0));
    }
    let record = async |checked: &Checked| {
        cold.commit(ColdCommand::SetPieces(id, checked.iter().map(|(piece, _)| piece.clone()).collect())).await
    };
    if spare(&checked) < 0 {
        let found = cold.search_pieces(id).await;
        checked.retain(|(known, _)| !found.iter().any(|piece| is_same_file(piece, known)));
        checked.extend(found.into_iter().map(|piece| (piece, Health::Intact)));
        record(&checked).await?;
    }
    let targets = cold.targets(&cold.parts.pieces.holders());
    let add = plan(&checked, &targets, is_settled).add;
    if let Some(first) = add.first() {
        let sources = Segment { pieces: checked.iter().map(|(piece, _)| piece.clone()).collect(), ..segment.clone() };
        let bytes = cold.read_whole(id, &sources).await?;
        checked.retain(|(known, _)| !add.iter().any(|piece| is_same_file(piece, known)));
        checked.extend(add.iter().map(|piece| (piece.clone(), Health::Intact)));
        record(&checked).await?;
        let (coded, holders): (_, Vec<_>) =
            (cold.coded(id, first.of, &[]), add.iter().map(|it| (it.holder.clone(), it.index.into())).collect());
        coded
            .write(bytes, first.of.into(), &holders)
            .await
            .map_err(|cause: Cause| Call::Put.failed(&coded.object, cause))?;
        tracing::info!(segment = %id, pieces = add.len(), "rebuilt pieces of a segment");
    }
    let before = checked.len();
    for piece in plan(&checked, &targets, is_settled).remove {
        match cold.delete_piece(id, &piece).await {
            Ok(()) => checked.retain(|(known, _)| *known != piece),
            Err(error) => tracing::debug!(%error, "failed to delete a piece that is no longer needed; will retry"),
        }
    }
    if checked.len() < before {
        record(&checked).await?;
    }
    if !is_degraded(&checked) {
        leader.ledger().degraded.remove(&id);
    }
    Ok((checked, add.len() as u64))
}

fn is_same_file(one: &Piece, other: &Piece) -> bool {
    (one.of, &one.holder) == (other.of, &other.holder)
}

fn indexes(checked: &Checked, of: u8, healths: &[Health]) -> BTreeSet<u8> {
    checked
        .iter()
        .filter(|(piece, health)| piece.of == of && healths.contains(health))
        .map(|(piece, _)| piece.index)
        .collect()
}

/// Each code with the number of its pieces that can be read now.
fn readable(checked: &Checked) -> impl Iterator<Item = (u8, usize)> {
    let pieces: Vec<_> = checked.iter().map(|(piece, _)| piece.clone()).collect();
    codes(&pieces).into_iter().map(|of| (of, indexes(checked, of, &[Health::Intact, Health::Leaving]).len()))
}

fn spare_in((of, readable): (u8, usize)) -> isize {
    readable as isize - Code::for_holders(of.into()).map_or(1, |code| code.k.into())
}

/// How many more pieces the segment can lose. It is negative if the segment cannot be read.
pub(super) fn spare(checked: &Checked) -> isize {
    readable(checked).map(spare_in).max().unwrap_or(-1)
}

pub(super) fn is_degraded(checked: &Checked) -> bool {
    !readable(checked).any(|(of, readable)| readable == usize::from(of))
}

/// The next step towards one intact piece of each index, in the best code for the cluster. Pure.
fn plan(checked: &Checked, targets: &Targets, is_settled: bool) -> Plan {
    let can_recode = is_settled && targets.pieces > 0 && targets.up.len() >= targets.pieces.into();
    let current =
        readable(checked).max_by_key(|code| (usize::from(code.0) == code.1, spare_in(*code))).map(|(of, _)| of);
    let Some(of) = can_recode.then_some(targets.pieces).or(current) else { return Plan::default() };
    if indexes(checked, of, &[Health::Intact]).len() == usize::from(of) {
        let mut kept = BTreeSet::new();
        let surplus = checked
            .iter()
            .filter(|(piece, health)| !(piece.of == of && *health == Health::Intact && kept.insert(piece.index)));
        return Plan { add: Vec::new(), remove: surplus.map(|(piece, _)| piece.clone()).collect() };
    }
    let (present, mut needed) = (indexes(checked, of, &[Health::Intact, Health::Away]), BTreeSet::new());
    // A holder whose piece another one has too can take a missing one instead.
    let is_needed = |(piece, health): &&(Piece, Health)| {
        piece.of == of && *health != Health::Gone && (*health != Health::Intact || needed.insert(piece.index))
    };
    let taken: BTreeSet<_> = checked.iter().filter(is_needed).map(|(piece, _)| &piece.holder).collect();
    let free = targets.up.iter().filter(|holder| !taken.contains(holder)).cloned().collect();
    let former = |holder: &ReplicaName| {
        checked.iter().find(|(piece, _)| (piece.of, &piece.holder) == (of, holder)).map(|(it, _)| it.index.into())
    };
    let assigned = assign((0..of).filter(|index| !present.contains(index)).map(usize::from), free, former);
    Plan {
        add: assigned.into_iter().map(|(holder, index)| Piece { of, index: index as u8, holder }).collect(),
        remove: Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::Health::{Away, Gone, Intact, Leaving};
    use super::*;

    fn piece(of: u8, index: u8, holder: &str) -> Piece {
        Piece { of, index, holder: holder.parse().unwrap() }
    }

    fn three(healths: [Health; 3]) -> Checked {
        (0..3).map(|index| piece(3, index, &format!("c1-{index}"))).zip(healths).collect()
    }

    fn targets(pieces: u8, up: &[&str]) -> Targets {
        Targets { pieces, up: up.iter().map(|name| name.parse().unwrap()).collect() }
    }

    #[test]
    fn a_lost_piece_returns_to_its_holder_and_one_that_is_away_is_awaited() {
        let all = targets(3, &["c2-0", "c1-0", "c1-1", "c1-2"]);

        assert_eq!(plan(&three([Intact, Gone, Intact]), &all, true).add, [piece(3, 1, "c1-1")]);
        assert_eq!(plan(&three([Intact, Away, Intact]), &all, true), Plan::default());
        assert!(is_degraded(&three([Intact, Away, Intact])) && !is_degraded(&three([Leaving; 3])));
    }

    #[test]
    fn pieces_leave_a_decommissioned_cell_only_after_the_new_code_is_whole() {
        let (mut checked, last) = (three([Leaving; 3]), targets(2, &["c0-0", "c0-1"]));
        let Plan { add, remove } = plan(&checked, &last, true);
        assert_eq!((&add[..], &remove[..]), (&[piece(2, 0, "c0-0"), piece(2, 1, "c0-1")][..], &[][..]));

        checked.extend(add.into_iter().zip([Intact, Gone]));
        assert_eq!(plan(&checked, &last, true).remove, []);
        checked[4].1 = Intact;
        assert_eq!(plan(&checked, &last, true).remove.len(), 3);
    }

    #[test]
    fn the_code_stays_while_the_holders_change_or_some_are_down() {
        let six = ["c1-0", "c1-1", "c1-2", "c2-0", "c2-1", "c2-2"];

        assert_eq!(plan(&three([Intact; 3]), &targets(6, &six), false), Plan::default());
        assert_eq!(plan(&three([Intact; 3]), &targets(6, &six[..5]), true), Plan::default());
        assert_eq!(plan(&three([Intact; 3]), &targets(6, &six), true).add.len(), 6);
    }
}
