//! One gossip exchange between two processes, from both sides. `frames` shows the order of the messages.
//!
//! Gossip with a fenced process is one-way. Its data is ignored, but it must learn that it is fenced. And a replica
//! that has lost its volume must find the holders of its cell's pieces, even if it has no seeds.

use std::io;
use std::sync::Arc;

use cell_raft::seams::Connection;
use cell_types::{CellName, ReplicaName};

use super::card::is_large_batch;
use super::frames::{Differences, Frame, News, Opening, Question, Repair, Summary, closed, receive, send};
use super::index::Hash;
use super::marks::Mark;
use super::{Board, Card, batches, witnesses};
use crate::peers::{Mesh, Peer, Purpose};

/// The most consecutive exchanges by which a process catches up: enough for about 12,000 descriptors. The next round
/// continues.
const REPEATS_MAX: usize = 64;

/// Exchanges gossip with a replica until it has no further batch of descriptors. Returns true if it responded and is
/// not fenced.
pub(super) async fn talk(board: Arc<Board>, mesh: Arc<Mesh>, to: ReplicaName) -> bool {
    let repeat = async {
        for _ in 0..REPEATS_MAX {
            let (connection, peer) = mesh.meet(&to, None, Purpose::Gossip).await?;
            let mut exchange = Exchange { board: &board, mesh: &mesh, peer, connection, may_have_more: false };
            exchange.ask().await?;
            if !exchange.may_have_more {
                return Ok(exchange.counts());
            }
        }
        Ok::<_, io::Error>(true)
    };
    repeat
        .await
        .inspect_err(|error| tracing::debug!(%error, %to, "failed to exchange gossip with another cell"))
        .unwrap_or(false)
}

/// Serves a connection that another process opened for gossip.
pub async fn answer(board: Arc<Board>, mesh: Arc<Mesh>, peer: Peer, connection: Connection) {
    let mut exchange = Exchange { board: &board, mesh: &mesh, peer, connection, may_have_more: false };
    if let Err(error) = exchange.answer().await {
        tracing::debug!(%error, "gossip exchange interrupted");
    }
}

/// Merges descriptors, and learns the addresses in those that are new.
pub fn learn(board: &Board, mesh: &Mesh, mut cards: Vec<Card>) {
    for card in &mut cards {
        mesh.standing().note_running(&card.cell, card.incarnation);
        // The restore decides who owns its ranges. Its addresses are still needed.
        if mesh.standing().refuses(&card.cell, card.incarnation) {
            card.claims.clear();
        }
    }
    for card in board.take_cards(cards) {
        for (replica, address) in &card.replicas {
            if let Some(address) = address {
                mesh.wire().learn(replica, address);
            }
        }
    }
}

struct Exchange<'a> {
    board: &'a Board,
    mesh: &'a Mesh,
    peer: Peer,
    connection: Connection,
    /// The peer sent a full batch of descriptors, and some were new.
    may_have_more: bool,
}

impl Exchange<'_> {
    async fn ask(&mut self) -> io::Result<()> {
        let opening = Opening { digest: self.board.digest().to_le_bytes() };
        send(&self.connection, &(Question::default(), self.some_marks(), Some(opening))).await?;
        let Frame::<News, _> { marks, trailer, .. } = receive(&mut self.connection).await?;
        let Summary { level, hashes } = trailer.ok_or(io::ErrorKind::InvalidData)?;
        if self.is_gateway() && self.counts() {
            self.board.note_level(level);
        }
        self.take_marks(marks);
        self.ask_for_differences(&hashes).await?;
        self.note_heard();
        Ok(())
    }

    async fn ask_for_differences(&mut self, hashes: &[Hash]) -> io::Result<()> {
        if hashes.is_empty() {
            return Ok(());
        }
        let (buckets, versions) = self.board.differences(hashes);
        send(&self.connection, &Differences { buckets, versions }).await?;
        let Frame::<_> { message: Repair { cards, wanted }, .. } = receive(&mut self.connection).await?;
        self.take_cards(cards);
        if !wanted.is_empty() {
            let cards: Vec<_> = wanted.iter().filter_map(|cell| self.board.card(cell)).collect();
            send(&self.connection, &first_batch(&cards)).await?;
            closed(&mut self.connection).await;
        }
        Ok(())
    }

    async fn answer(&mut self) -> io::Result<()> {
        let Frame { message: Question { versions }, marks, trailer } = receive(&mut self.connection).await?;
        if let Some(opening) = trailer {
            return self.answer_opening(opening, marks).await;
        }
        let news = News { cards: first_batch(&self.board.newer_than(&versions)), versions: self.board.versions() };
        send(&self.connection, &(news, self.all_marks())).await?;
        let Frame::<_> { message: cards, marks, .. } = receive(&mut self.connection).await?;
        self.take_marks(marks);
        self.take_cards(cards);
        self.note_heard();
        Ok(())
    }

    async fn answer_opening(&mut self, opening: Opening, marks: Vec<(CellName, Mark)>) -> io::Result<()> {
        let is_equal = opening.digest == self.board.digest().to_le_bytes();
        let summary =
            Summary { level: self.board.level(), hashes: if is_equal { Vec::new() } else { self.board.hashes() } };
        // Read before the caller's marks are merged: a later mark of its cell would hide the evidence of a rollback.
        let own_marks = self.some_marks();
        self.take_marks(marks);
        send(&self.connection, &(News::default(), own_marks, Some(summary))).await?;
        let is_last_sender = is_equal || !self.repair().await?;
        self.note_heard();
        if is_last_sender {
            closed(&mut self.connection).await;
        }
        Ok(())
    }

    /// True if the caller had descriptors to send.
    async fn repair(&mut self) -> io::Result<bool> {
        let Frame::<_> { message: Differences { buckets, versions }, .. } = receive(&mut self.connection).await?;
        let cards = first_batch(&self.board.newer_in(buckets, &versions));
        let wanted =
            if self.is_between_replicas() && self.counts() { self.board.older_than(versions) } else { Vec::new() };
        let wants_some = !wanted.is_empty();
        send(&self.connection, &Repair { cards, wanted }).await?;
        if wants_some {
            let Frame::<_> { message: cards, .. } = receive(&mut self.connection).await?;
            self.take_cards(cards);
        }
        Ok(wants_some)
    }

    fn is_gateway(&self) -> bool {
        self.mesh.belonging().replica.is_gateway()
    }

    /// If not, one side is a gateway, which only fetches descriptors.
    fn is_between_replicas(&self) -> bool {
        !self.is_gateway() && !self.peer.replica.is_gateway()
    }

    /// Whether the peer's data is accepted, which it is unless the peer is fenced.
    fn counts(&self) -> bool {
        !self.mesh.standing().is_fenced(&self.peer)
    }

    fn take_cards(&mut self, cards: Vec<Card>) {
        if self.counts() {
            let (is_large, before) = (is_large_batch(&cards), self.board.digest());
            learn(self.board, self.mesh, cards);
            self.may_have_more = is_large && self.board.digest() != before;
        }
    }

    fn take_marks(&self, marks: Vec<(CellName, Mark)>) {
        if self.counts() {
            self.board.marks.take(marks);
        }
    }

    /// In a small cluster, every process has the latest marks. Call this after merging the descriptors, which reveal
    /// the cluster's size.
    fn note_heard(&self) {
        let is_of_another_cell = self.peer.replica.cell().as_ref() != Some(&self.mesh.belonging().cell);
        if is_of_another_cell && self.is_between_replicas() && self.counts() && !witnesses::are_needed(self.board) {
            self.board.marks.note_heard();
        }
    }

    fn all_marks(&self) -> Vec<(CellName, Mark)> {
        self.board.marks.all().into_iter().filter(|(cell, _)| !self.board.has_ended(cell)).collect()
    }

    fn some_marks(&self) -> Vec<(CellName, Mark)> {
        if !self.is_between_replicas() {
            return Vec::new();
        }
        witnesses::marks_for(self.board, &self.mesh.belonging().cell, self.peer.replica.cell())
    }
}

/// The next exchange continues where this one ends.
fn first_batch(cards: &[Card]) -> Vec<Card> {
    batches(cards).next().unwrap_or_default().to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whoever_knows_nothing_of_thousands_of_cells_hears_of_them_in_parts() {
        let (old, new) = (Board::default(), Board::default());
        old.take_cards(
            (0..10_000).map(|number| Card { is_retired: number % 100 > 0, ..Card::example(number) }).collect(),
        );
        let hear = || new.take_cards(first_batch(&old.newer_than(&new.versions()))).len();
        assert!(hear() < old.count());
        assert_eq!(new.cells(), old.cells(), "those that have not ended come first");
        while hear() > 0 {}
        assert_eq!(new.versions(), old.versions());
    }
}
