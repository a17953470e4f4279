//! Keeps a copied volume from voting. `volume/binding.rs` recognizes it.
//!
//! Anything a volume may have lost is harmless once the other replicas have committed an entry without it. A copy is
//! then rebuilt, and an unverified volume continues, so a cell with a quorum needs no operator. Without a quorum the
//! replica waits, and the planner begins a new era if only copies could complete one.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::sleep;

use super::{Inner, RunOutcome, Storage};
use crate::fault::{Fault, Faults};
use crate::machine::Machine;
use crate::network::{REQUEST_TIMEOUT, Request, Response};
use crate::runtime::run_blocking;
use crate::status::{Lifecycle, Provenance};
use crate::volume::{Binding, guarded};

const ROUND_PAUSE: Duration = Duration::from_millis(200);

/// A volume that may take part in its cell.
pub(super) struct Accepted {
    stored: Binding,
    present: Binding,
    /// The volume cannot have lost a vote or an entry that matters, so any PVC is acceptable.
    is_harmless: bool,
}

/// Waits until the volume is known to be the original, or until that no longer matters.
pub(super) async fn verify(
    inner: &Arc<Inner>,
    storage: &Arc<Storage>,
    machine: &Machine,
) -> Result<Accepted, RunOutcome> {
    let failed = |error: io::Error| {
        super::handle_volume_error(inner, &crate::volume::Error::from_io("failed to read the log", error))
    };
    let (volume, options, store) = (inner.seams.volume.clone(), inner.options.clone(), storage.store.clone());
    let read =
        move || Ok((store.binding()?, Binding::present(&*volume, &options)?, store.node()?, store.last_log_id()?));
    let (stored, mut present, node, logged) = run_blocking(move || guarded(read)).await.map_err(failed)?;
    let applied = machine.read(|state| state.applied().0).map(|at| (at.term, at.index));
    let (last_log_term, last_log) = logged.map(|id| (id.leader_id.term, id.index)).max(applied).unwrap_or_default();

    let (mut pvcs, mut is_harmless) = (inner.pvc.subscribe(), node.is_none());
    loop {
        present.pvc.clone_from(&pvcs.borrow_and_update());
        let provenance = if node.is_some() { stored.provenance(&present) } else { Provenance::Original };
        inner.status.send_modify(|status| {
            (status.provenance, status.node, status.last_log, status.last_log_term) =
                (provenance, node, last_log, last_log_term);
            status.messages = inner.notes().into_iter().chain(explain(provenance).map(str::to_owned)).collect();
            status.lifecycle = if node.is_some() { Lifecycle::Confirming } else { Lifecycle::Empty };
        });
        match provenance {
            Provenance::Original => break,
            Provenance::Unverified if is_harmless => break,
            Provenance::Copy if is_harmless => {
                return Err(RunOutcome::unusable("it is a copy, and may have been rolled back".to_owned()));
            }
            Provenance::Foreign if is_harmless => {
                return Err(RunOutcome::unusable("it belongs to a foreign cluster".to_owned()));
            }
            _ => {}
        }
        tokio::select! {
            biased;
            _ = pvcs.changed() => {}
            () = others_commit(inner) => is_harmless = true,
        }
    }
    inner.status.send_modify(|status| (status.provenance, status.messages) = (Provenance::Original, inner.notes()));
    let mut accepted = Accepted { stored, present, is_harmless };
    accepted.store(storage).await.map_err(failed)?;
    Ok(accepted)
}

impl Accepted {
    /// Records the PVC once the operator reports it. Runs until it is dropped.
    pub(super) async fn track_pvc(mut self, inner: Arc<Inner>, storage: Arc<Storage>, faults: Faults) {
        let mut pvcs = inner.pvc.subscribe();
        loop {
            self.present.pvc.clone_from(&pvcs.borrow_and_update());
            let is_copy = !self.is_harmless && self.stored.provenance(&self.present) == Provenance::Copy;
            if is_copy {
                // The next start then waits for the operator.
                (self.present.pvc, self.present.pod) = (self.stored.pvc.clone(), None);
            }
            if let Err(error) = self.store(&storage).await {
                return faults.raise_io("failed to record the volume's PVC", &error);
            }
            if is_copy {
                return faults.raise(Fault::Storage("the operator reports another PVC than before".to_owned()));
            }
            if pvcs.changed().await.is_err() {
                return;
            }
        }
    }

    async fn store(&mut self, storage: &Storage) -> io::Result<()> {
        let updated = self.stored.clone().updated(&self.present);
        if updated != self.stored {
            self.stored = updated.clone();
            let store = storage.store.clone();
            run_blocking(move || store.set_binding(&updated)).await?;
        }
        Ok(())
    }
}

/// Waits until the other replicas commit an entry. This replica takes no part in Raft meanwhile, so the entry is on a
/// majority of the cell's other volumes.
async fn others_commit(inner: &Inner) {
    loop {
        let requests = inner.options.others().map(|peer| inner.links.request(peer, &Request::Commit, REQUEST_TIMEOUT));
        if join_all(requests).await.iter().any(|answer| matches!(answer, Ok(Response::Committed))) {
            return;
        }
        sleep(ROUND_PAUSE).await;
    }
}

fn explain(provenance: Provenance) -> Option<&'static str> {
    match provenance {
        Provenance::Original => None,
        Provenance::Unverified => {
            Some("waiting for the operator to confirm the PVC, or for a quorum of the other replicas")
        }
        Provenance::Copy => {
            Some("the volume is a copy, so it does not vote; waiting for a quorum of the other replicas")
        }
        Provenance::Foreign => {
            Some("the volume belongs to another cluster; waiting for a quorum of the other replicas")
        }
    }
}
