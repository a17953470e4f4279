//! A replica starts on an old copy of its volume while the only peer that could detect this is paused.
//!
//! The third replica cannot distinguish that from an ordinary restart, so the two elect a leader that lacks committed
//! entries. The paused replica has proof of it, and must stop the cell when it returns. If the stale replica has won
//! the same term a second time, the entry IDs are equal, and only the next comparison of digests stops the paused one.

use std::time::Duration;

use tokio::time::sleep;

use super::Failure;
use super::fixture::{Fixture, expect};
use crate::cluster::Replica;
use crate::network::Direction;

const GUARANTEE: &str = "a lost commit stops the cell";

/// The timeout for an election, a restart, the propagation of the stop, or a comparison of digests.
const WITHIN: Duration = Duration::from_secs(20);

impl Fixture<'_> {
    pub(super) async fn lose_commits(&self) -> Result<(), Failure> {
        let (cell, chat) = (self.cell(0), Duration::from_millis(self.scenario.chat_ms));
        let statuses = || format!("{:?}", cell.replicas.iter().map(|replica| replica.status()).collect::<Vec<_>>());
        self.cluster.start();
        self.cluster.bootstrap().await;
        expect(GUARANTEE, WITHIN, || cell.is_healthy(), statuses).await?;
        self.start_devices();
        sleep(chat).await;

        let first = (self.scenario.seed % 3) as usize;
        let [witness, stale, behind] = [0, 1, 2].map(|offset| &*cell.replicas[(first + offset) % 3]);
        let copy = stale.disk.copy();
        self.cluster.network.change(|links| links.cut(behind.host(), [witness.host(), stale.host()], Direction::Both));
        stale.hold();
        stale.release();
        let committed = |replica: &Replica| replica.status().map_or(0, |status| status.committed);
        // A leader that is cut off continues to append.
        let known = || behind.status().map_or(0, |status| status.last_log.min(status.committed + 10));
        expect(GUARANTEE, WITHIN, || stale.is_voter() && committed(witness) > known(), statuses).await?;

        self.note("stale volume");
        let paused = witness.process();
        paused.iter().for_each(|process| process.pause());
        stale.hold();
        stale.note_damage();
        stale.disk.restore(&copy);
        // Otherwise the in-flight entries would still arrive.
        self.cluster.network.break_connections(behind.host(), false);
        self.cluster.network.heal();
        stale.release();
        // No election is needed if `behind` was the leader before it was cut off.
        let before = committed(behind);
        expect(GUARANTEE, WITHIN, || committed(behind) > before, statuses).await?;
        sleep(chat / 2).await;

        let terms = [witness, behind].map(|replica| replica.status().map(|status| (status.term, status.leader)));
        if terms[0] == terms[1] {
            witness.allow_divergence();
        }
        paused.iter().for_each(|process| process.resume());
        let has_stopped = |replica: &Replica| replica.assembly().is_some_and(|it| it.fencing.rolled_back().is_some());
        let is_detected = || [witness, stale, behind].into_iter().all(has_stopped) || witness.has_diverged();
        expect(GUARANTEE, WITHIN, is_detected, statuses).await
    }
}
