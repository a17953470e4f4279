//! A rolling upgrade from the previous release, with one rollback on the way.

use std::time::Duration;

use cell_types::Level;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom;
use tokio::time::sleep;

use super::Cluster;
use crate::trace;

impl Cluster {
    /// Upgrades the machines one by one, in a random order and regardless of concurrent faults.
    pub(super) async fn roll_out(self, within: Duration, mut random: SmallRng) {
        let mut machines: Vec<_> = self.replicas().collect();
        machines.shuffle(&mut random);
        // The first machine runs from the start, so the level cannot be raised while it has the old binary.
        let last = &self.cells[0].replicas[0];
        machines.retain(|machine| machine.slot != last.slot);
        let upgrades = machines.iter().map(|machine| (*machine, Level::NEWEST));
        let rollback = [(machines[0], Level::OLDEST), (machines[0], Level::NEWEST), (last, Level::NEWEST)];
        let steps: Vec<_> = upgrades.chain(rollback).collect();
        let pause = within / u32::try_from(steps.len()).expect("a world has few machines");
        for (machine, level) in steps {
            sleep(pause).await;
            trace::log(|| format!("{} gets a program of level {level}", machine.host()));
            machine.install(level);
        }
    }
}
