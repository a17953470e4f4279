//! Which incarnations of other cells this process refuses, and whether it may still serve.
//!
//! Fences come from the cell's replicated state, from the descriptors of restored cells, and from handshakes. They only
//! rise. A process that is fenced or rolled back is *halted*: it has no sessions and exchanges no commands. It still
//! replicates, receives gossip and serves pieces, because a restore may need it to load a state.

use std::collections::BTreeMap;
use std::sync::Arc;

use cell_types::planted::{Planted, is_planted};
use cell_types::{CellName, Era, Incarnation, ReplicaName};
use tokio::sync::watch;

/// The process at the other end of a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    pub replica: ReplicaName,
    /// The incarnation of its cell.
    pub incarnation: Incarnation,
}

/// The fences and the rollback state, shared by all components of a process.
#[derive(Debug)]
pub struct FencingState {
    cell: CellName,
    incarnation: Incarnation,
    inner: watch::Sender<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    fences: BTreeMap<CellName, Era>,
    rolled_back: Option<String>,
    is_superseded: bool,
}

impl Inner {
    fn fence(&self, cell: &CellName) -> Era {
        self.fences.get(cell).copied().unwrap_or_default()
    }

    fn refuses(&self, cell: &CellName, incarnation: Incarnation) -> bool {
        Era::of_incarnation(incarnation) < self.fence(cell)
    }
}

impl FencingState {
    pub(super) fn new(cell: CellName, incarnation: Incarnation) -> Self {
        let fencing = Self { cell, incarnation, inner: watch::Sender::default() };
        fencing.record_running(&fencing.cell, incarnation);
        fencing
    }

    /// Halts this cell until it is restored. The first reason is kept.
    pub fn roll_back(&self, why: String) {
        self.inner.send_if_modified(|inner| {
            let is_new = inner.rolled_back.is_none();
            inner.rolled_back.get_or_insert(why);
            is_new
        });
    }

    /// Why this cell is known to have lost committed entries, if it is.
    pub fn rolled_back(&self) -> Option<String> {
        self.inner.borrow().rolled_back.clone()
    }

    /// Why this process serves no clients, if it is rolled back or fenced.
    pub fn why_halted(&self) -> Option<String> {
        let inner = self.inner.borrow();
        if inner.refuses(&self.cell, self.incarnation) {
            let (cell, era, own) = (&self.cell, inner.fence(&self.cell), self.incarnation);
            return Some(format!("incarnation {own} of cell {cell} is fenced by the restore of era {era}"));
        }
        inner.rolled_back.as_ref().map(|why| format!("the cell was rolled back and must be restored: {why}"))
    }

    /// Waits until a later incarnation of this cell runs, and returns the message with which this process exits.
    pub async fn superseded(&self) -> String {
        self.wait_for(|inner| inner.is_superseded).await;
        let (cell, own) = (&self.cell, self.incarnation);
        format!("incarnation {own} of cell {cell} is fenced: the cell was restored, and a later incarnation is running")
    }

    pub(crate) fn incarnation(&self) -> Incarnation {
        self.incarnation
    }

    /// Refuses incarnations of a cell from before this era.
    pub(crate) fn fence(&self, cell: &CellName, era: Era) {
        self.inner.send_if_modified(|inner| {
            let is_new = era > inner.fence(cell) && !is_planted(Planted::NoFence);
            if is_new {
                inner.fences.insert(cell.clone(), era);
            }
            is_new
        });
    }

    /// A running incarnation fences the earlier ones, even in cells that were added after its restore.
    pub(crate) fn record_running(&self, cell: &CellName, incarnation: Incarnation) {
        let era = Era::of_incarnation(incarnation);
        self.fence(cell, era);
        if *cell == self.cell && era > Era::of_incarnation(self.incarnation) && !is_planted(Planted::NoFence) {
            self.inner.send_modify(|inner| inner.is_superseded = true);
        }
    }

    pub(super) fn fence_of(&self, cell: &CellName) -> Era {
        self.inner.borrow().fence(cell)
    }

    pub(crate) fn refuses(&self, cell: &CellName, incarnation: Incarnation) -> bool {
        self.inner.borrow().refuses(cell, incarnation)
    }

    pub(crate) fn is_fenced(&self, peer: &Peer) -> bool {
        peer.replica.cell().is_some_and(|cell| self.refuses(&cell, peer.incarnation))
    }

    /// Once true, it stays true.
    pub(crate) fn is_halted(&self) -> bool {
        self.halts(&self.inner.borrow())
    }

    pub(crate) async fn halted(&self) {
        self.wait_for(|inner| self.halts(inner)).await;
    }

    pub(crate) async fn until_rolled_back(&self) -> String {
        self.wait_for(|inner| inner.rolled_back.is_some()).await;
        self.rolled_back().expect("it is never cleared")
    }

    /// Waits until sessions and commands must no longer be exchanged with a peer.
    pub(crate) async fn severed(&self, peer: &Peer) {
        let cell = peer.replica.cell();
        let is_fenced = |inner: &Inner| cell.as_ref().is_some_and(|cell| inner.refuses(cell, peer.incarnation));
        self.wait_for(|inner| self.halts(inner) || is_fenced(inner)).await;
    }

    /// Serves a peer until [`Self::severed`].
    pub(crate) async fn until_severed(self: Arc<Self>, peer: Peer, serving: impl Future<Output = ()>) {
        tokio::select! {
            biased;
            () = self.severed(&peer) => {}
            () = serving => {}
        }
    }

    fn halts(&self, inner: &Inner) -> bool {
        inner.rolled_back.is_some() || inner.refuses(&self.cell, self.incarnation)
    }

    async fn wait_for(&self, is_true: impl Fn(&Inner) -> bool) {
        self.inner.subscribe().wait_for(is_true).await.map(drop).expect("the sender outlives this call");
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    const ERA: Era = Era::new(1_800_000_000);

    fn cell(name: &str) -> CellName {
        name.parse().unwrap()
    }

    #[test]
    fn a_fence_severs_only_the_earlier_incarnations_of_its_cell_and_never_falls() {
        let fencing = FencingState::new(cell("c0"), Incarnation::new(1));
        fencing.fence(&cell("c1"), ERA);
        fencing.fence(&cell("c1"), Era::ZERO);
        let is_severed = |(replica, incarnation): (&str, Incarnation)| {
            fencing.severed(&Peer { replica: replica.parse().unwrap(), incarnation }).now_or_never().is_some()
        };
        let peers = [("c1-0", Incarnation::new(3)), ("c1-0", ERA.incarnation()), ("c2-0", Incarnation::new(1))];
        assert_eq!(peers.map(is_severed), [true, false, false]);
    }

    #[test]
    fn a_fenced_process_halts_and_exits_only_when_its_successor_runs() {
        let fencing = FencingState::new(cell("c0"), Incarnation::new(1));
        let state = || (fencing.is_halted(), fencing.superseded().now_or_never().is_some());
        fencing.record_running(&cell("c1"), ERA.incarnation());
        assert_eq!(state(), (false, false));
        fencing.fence(&cell("c0"), ERA);
        assert_eq!(state(), (true, false));
        fencing.record_running(&cell("c0"), ERA.incarnation());
        assert_eq!(state(), (true, true));
    }
}
