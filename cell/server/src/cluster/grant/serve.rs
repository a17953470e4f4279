//! A replica's side: serves one gateway's requests for grants.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_core::State;
use cell_raft::Replica;
use cell_raft::seams::Connection;
use cell_types::{CellName, Era};
use tokio::time::timeout;

use super::frames::{Denial, Grant, LEVEL_MIN, Response};
use crate::common::cell_view::CellView;

/// A gateway sends a request every second, so one that is silent for this long is presumed dead.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs until the gateway closes the connection or falls silent.
pub(crate) async fn serve(replica: Replica, Connection { outgoing, mut incoming }: Connection) {
    let mut sent_fences = BTreeMap::new();
    let mut respond_next = async || {
        incoming.recv().await?;
        let frame = postcard::to_vec(&respond(&replica, &mut sent_fences)).expect("a grant holds only plain data");
        outgoing.send(frame.into()).await.ok()
    };
    while timeout(IDLE_TIMEOUT, respond_next()).await == Ok(Some(())) {}
}

fn respond(replica: &Replica, sent_fences: &mut BTreeMap<CellName, Era>) -> Response {
    let is_current = {
        let status = replica.status();
        let status = status.borrow();
        status.is_ready() && status.has_caught_up && !status.is_cut_off
    };
    let read = |state: &State| (state.level(), state.transfers().is_decommissioned, state.fences());
    let (level, is_retired, fences) = replica.read(read).filter(|_| is_current).ok_or(Denial::NoQuorum)?;
    if level < LEVEL_MIN {
        return Err(Denial::Level(level));
    }
    // A decommissioned cell's public keys are lost once the other processes have restarted.
    if is_retired {
        return Err(Denial::Retired);
    }
    let time = replica.time();
    let keys = replica.signing_keys().filter(|keys| keys.iter().any(|key| key.from <= time)).ok_or(Denial::NoKey)?;
    let changed = if fences == *sent_fences { Vec::new() } else { fences.clone().into_iter().collect() };
    *sent_fences = fences;
    Ok(Grant { time, level, keys, fences: changed })
}
