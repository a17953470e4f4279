//! Reads every referenced segment of the cell, on request. Pieces are repaired on the way.

use std::convert::Infallible;

use cell_backup::Holders;
use cell_backup::cells::piece::Header;
use cell_backup::store::{Call, Cause};
use cell_core::cold::{Piece, Segment, SegmentId};
use cell_raft::runtime::run_blocking;
use cell_types::cold::ColdTask;
use futures_util::future::join_all;
use tokio::time::Instant;

use super::leader::{Leader, Source};
use super::repair::{self, Health};
use super::store::piece_name;
use super::{Error, garbage};

pub(super) async fn run(leader: &Leader) -> Infallible {
    loop {
        leader.begin(ColdTask::Verify, None).await;
        let mut errors = Vec::new();
        let outcome = verify_all(leader, &mut errors).await;
        errors.extend(outcome.err());
        // The probe reports an outage, and notices its end.
        let is_lasting = errors.iter().any(Error::is_damage);
        leader.finish(ColdTask::Verify, Source::Verify, &errors);
        if !is_lasting {
            leader.report(Source::Verify, None);
        }
    }
}

async fn verify_all(leader: &Leader, errors: &mut Vec<Error>) -> Result<(), Error> {
    let mut inventory = leader.inventory().await?;
    inventory.retain(|(_, segment)| segment.is_stored && segment.usage.live.bytes > 0);
    for (done, (id, segment)) in (1..).zip(&inventory) {
        let began = Instant::now();
        let outcome = if leader.cold.is_in_cells() {
            verify_pieces(leader, *id).await
        } else {
            leader.cold.read_whole(*id, segment).await.map(drop)
        };
        if outcome.as_ref().is_err_and(Error::is_damage) {
            // The next walks save what can still be read.
            garbage::count(leader, (id.home, segment.last), &[], &[*id]).await;
        }
        match outcome {
            Err(error) if error.is_damage() || leader.cold.is_in_cells() => errors.push(error),
            outcome => outcome?,
        }
        leader.update(ColdTask::Verify, |run| {
            (run.count, run.permille) = (done, (done * 1_000 / inventory.len() as u64) as u32)
        });
        leader.pause(began).await;
    }
    leader.inventory().await.map(drop)
}

/// A holder that does not respond is replaced at once.
async fn verify_pieces(leader: &Leader, id: SegmentId) -> Result<(), Error> {
    let cold = &leader.cold;
    // The periodic check may repair the segment at the same time, after which the first attempt changes nothing.
    let mut lacking = Vec::new();
    for _ in 0..2 {
        let Some(segment) = cold.query(|state| state.segment(id))? else { return Ok(()) };
        let checked =
            join_all(segment.pieces.iter().map(async |piece| (piece.clone(), read(leader, id, piece).await))).await;
        let (checked, repaired) = repair::repair(leader, id, &segment, checked, false).await?;
        leader.update(ColdTask::Verify, |run| run.repaired += repaired);
        let pieces = checked.iter().map(|(piece, _)| piece.clone()).collect();
        if repair::spare(&checked) < 0 {
            cold.read_whole(id, &Segment { pieces, ..Segment::clone(&segment) }).await?;
        }
        if !repair::is_degraded(&checked) {
            return Ok(());
        }
        lacking = checked
            .iter()
            .filter(|(_, health)| *health == Health::Gone)
            .map(|(piece, _)| piece.holder.to_string())
            .collect();
    }
    let why = format!("its pieces on {} are missing, and no other replica can take them", lacking.join(", "));
    Err(Call::Put.failed(&id.to_string(), Cause::Unreachable(why)).into())
}

async fn read(leader: &Leader, id: SegmentId, piece: &Piece) -> Health {
    let (pieces, name) = (&leader.cold.parts.pieces, piece_name(id, piece.of));
    let header = match pieces.get(&piece.holder, &name).await {
        Ok(bytes) => run_blocking(move || Header::verify(&name, &bytes).ok()).await,
        Err(error) => {
            tracing::debug!(%error, name, holder = %piece.holder, "failed to read a piece");
            None
        }
    };
    repair::health(piece, Some(header), &pieces.holders())
}
