//! Executes a scenario: users chat, cells are lost, an administrator orders a restore, and the cluster converges.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cell_backup::Key;
use cell_backup::cells::piece::{self, Header};
use cell_core::State;
use cell_server::durability::backup::{Destination, Settings};
use cell_types::{KeyRange, PlacementKey, UserId};
use futures_util::future::join_all;
use planner::restore::{Order, Phase, Source};
use tokio::time::{Instant, sleep, timeout};

use super::archive::Archive;
use super::fixture::{Fixture, RunningDevice, expect, user};
use super::scenario::{Moment, Move, PHASES};
use super::{Failure, Loss, fail, now};
use crate::client::RunPhase;
use crate::cluster::{Cell, Replica};
use crate::disk::Image;
use crate::network::{Direction, cell_name};
use crate::plan::Step;
use crate::simulation::until;
use crate::trace;

const RESTORED: &str = "a restore ends";

/// The timeout for any work of the planner: a bootstrap, a restore, or the join of a replica.
const DONE_WITHIN: Duration = Duration::from_secs(90);

/// A source keeps its copy for an interval and 10 s more.
const STEP_WITHIN: Duration = Duration::from_secs(25);

/// Clients wait up to 30 s between two attempts.
const SETTLED_WITHIN: Duration = Duration::from_secs(120);

/// A fenced process is guaranteed to stop within this time after it reaches another cell.
const STOPS_WITHIN: Duration = Duration::from_secs(5);

/// How long a fault lasts, and how long an administrator takes to react.
const PAUSE: Duration = Duration::from_millis(700);

/// The run ends when no device has received anything for this long.
const QUIET: Duration = Duration::from_secs(2);

impl Fixture<'_> {
    pub(super) async fn run_script(&self) -> Result<(), Failure> {
        let archive = self.scenario.has_cold.then(|| Archive::attach(self));
        self.bootstrap().await?;
        let Some(mut archive) = archive else { return self.run_events().await };
        archive.prepare().await?;
        tokio::try_join!(biased; Box::pin(self.run_events()), archive.edit_while_active())?;
        archive.finish().await
    }

    async fn run_events(&self) -> Result<(), Failure> {
        let scenario = self.scenario;
        if let Some(backend) = &self.backend {
            backend.start(&self.run_phase.subscribe()).await;
        }
        let starts: Vec<_> = self.cluster.replicas().map(|replica| replica.starts()).collect();
        let devices = self.start_devices();
        let erased = self.chat().await;
        let returning = self.cell(scenario.lost[0]).replicas.last().expect("a cell has replicas");
        let old_volume = scenario.volume_returns.then(|| returning.disk.copy());

        self.prepare_loss().await;
        scenario.lost.iter().for_each(|cell| self.note_restored(self.cell(*cell)));
        scenario.lost.iter().for_each(|cell| self.lose(self.cell(*cell)));
        if scenario.is_quiet {
            self.run_phase.send_replace(RunPhase::Quiet);
        }
        sleep(PAUSE).await;
        self.bucket.set_fault(None);
        let kills = join_all(scenario.kills.iter().map(|kill| self.kill(*kill)));
        tokio::try_join!(biased; self.restore(), async { Ok(kills.await) })?;
        if scenario.loss == Loss::Partition {
            self.end_partition().await?;
        }
        if let Some(image) = old_volume {
            self.return_volume(returning, &image).await?;
        }

        self.settle(&devices).await?;
        if let Some(backend) = &self.backend {
            backend.check(&self.users).await;
        }
        self.check_starts(&starts)?;
        self.check_guarantees(erased.as_ref())
    }

    async fn bootstrap(&self) -> Result<(), Failure> {
        self.bucket.set_latency(Duration::from_millis(self.scenario.seed % 30));
        let bucket = Destination::External { store: Arc::new(self.bucket.clone()), uid: self.scenario.seed.into() };
        self.cluster.back_up(&Settings {
            store: if self.scenario.has_pieces { Destination::Cells } else { bucket },
            key: tokio::sync::watch::channel(Ok(Arc::new(Key::from_bytes([7; 32])))).1,
            cluster: tokio::sync::watch::channel(cell_backup::ClusterSettings::default()).1,
            interval: Duration::from_secs(self.scenario.interval_s),
            keep_days: 7,
            replace_after: Duration::from_secs(10),
        });
        self.cluster.start();
        // A cell that starts first may have written its first base when few holders were up.
        let holders = ((self.scenario.cells - 1) * self.scenario.replicas) as usize;
        let is_ready = |cell: &Cell| {
            let backup = cell.leader().and_then(|leader| leader.assembly()?.backups.status());
            let is_stored = backup.is_some_and(|it| {
                it.stored_until.is_some() && (!self.scenario.has_pieces || it.holders.len() == holders)
            });
            cell.is_healthy() && is_stored && !settled_ranges(cell).is_empty()
        };
        expect(
            "cells are backed up",
            DONE_WITHIN,
            || self.cluster.cells.iter().all(is_ready),
            || self.cluster.planned(),
        )
        .await
    }

    /// Lets users chat. Returns the user who was erased afterwards, if any.
    async fn chat(&self) -> Option<UserId> {
        // The name sorts first: the final check reads a direct conversation as its last member sees it.
        let erased = self.scenario.erases.then(|| user(&format!("erased.{}", self.scenario.seed)));
        let device = erased.as_ref().map(|erased| self.start_device(erased, self.scenario.sizes().users));
        sleep(Duration::from_millis(self.scenario.chat_ms)).await;
        device?.task.abort();
        // Waits until the user's messages are in the store.
        sleep(Duration::from_secs(self.scenario.interval_s) + PAUSE).await;
        self.note("erasure and revocations");
        self.cluster.erase(erased.as_ref()?).await;
        for revoked in (0..4).map(|number| user(&format!("revoked{number}.{}", self.scenario.seed))) {
            self.cluster.revoke(&revoked).await;
            self.ledger.lock().revoked.push(revoked);
        }
        erased
    }

    async fn prepare_loss(&self) {
        if let Some(fault) = self.scenario.outage {
            self.note("store fails");
            self.bucket.set_fault(Some(fault));
            sleep(PAUSE * 3).await;
        }
        if let Some(during @ Move { step, after_us, .. }) = self.scenario.during {
            // A failed store keeps the source's copy for as long as it fails.
            let moving = async {
                self.start_move(during).await;
                sleep(STEP_WITHIN).await;
            };
            tokio::select! {
                biased;
                () = self.cluster.wait_for_step(step, (step == Step::RowsStaged).then_some(1)) => self.note(loss_at(step)),
                () = moving => {}
            }
            if after_us > 0 {
                sleep(Duration::from_micros(after_us)).await;
            }
        }
        if self.scenario.damages_pieces {
            self.damage_pieces();
        }
    }

    /// Moves half of a range.
    pub(super) async fn start_move(&self, Move { from, to, .. }: Move) {
        let source = self.cell(from);
        let Some((assembly, range)) = source.leader().and_then(|it| it.assembly()).zip(settled_ranges(source).pop())
        else {
            return;
        };
        let middle = PlacementKey::new(range.start().get().midpoint(range.last().get()));
        let Some((_, half)) = range.split(middle) else { return };
        let moved = async {
            assembly.ranges.split(middle).await?;
            assembly.ranges.move_range(half, cell_name(to)).await
        };
        if let Err(why) = moved.await {
            trace::log(|| format!("{half} does not move: {why}"));
        }
    }

    /// Damages the content of the first piece of each object of the cell that is about to be lost.
    fn damage_pieces(&self) {
        let prefix = cell_backup::cell_prefix(&cell_name(self.scenario.lost[0]));
        let offset = |file: &str, bytes: &[u8]| {
            let object = piece::object_name(file).filter(|object| object.starts_with(&prefix))?;
            // The last byte may be padding.
            Header::read(&object, bytes).ok().filter(|header| header.index == 0).map(|_| bytes.len() - 8)
        };
        if self.cluster.replicas().map(|replica| replica.disk.rot_at(offset)).sum::<usize>() > 0 {
            self.note("damaged pieces");
        }
    }

    fn note_restored(&self, cell: &Cell) {
        self.ledger.lock().restored.extend(settled_ranges(cell).into_iter().map(|range| (range, now())));
    }

    fn lose(&self, cell: &Cell) {
        let loss = self.scenario.loss;
        trace::log(|| format!("c{} is lost", cell.number));
        self.note(match loss {
            Loss::Everything => "loss, restored from nothing",
            Loss::Majority => "loss, restored from a replica",
            Loss::Partition => "partition of an old incarnation",
            Loss::Volumes | Loss::StaleVolume if self.scenario.has_pieces => "loss, restored from pieces",
            Loss::Volumes | Loss::StaleVolume => "loss, restored from a bucket",
        });
        cell.replicas.iter().for_each(|replica| self.ledger.lock().observe(replica));
        for replica in &cell.replicas {
            let (incarnation, is_first, mut ledger) =
                ((cell.number, replica.incarnation()), replica.slot.number == 0, self.ledger.lock());
            ledger.lost.insert(incarnation);
            replica.note_disk_fault();
            match loss {
                Loss::Majority if is_first => drop(ledger.stored.insert(incarnation, now().minus(PAUSE))),
                Loss::Partition if !is_first => replica.set_managed(false),
                _ => {
                    ledger.abandoned.extend((loss == Loss::Everything).then_some(incarnation));
                    replica.hold();
                    replica.disk.wipe();
                    replica.release();
                }
            }
        }
        self.cut_zombies_from(|_| true);
    }

    fn zombies(&self) -> impl Iterator<Item = &Arc<Replica>> {
        self.cluster.replicas().filter(|replica| !replica.is_managed())
    }

    fn cut_zombies_from(&self, is_cut: impl Fn(&Replica) -> bool) {
        for zombie in self.zombies() {
            let others = self.cluster.replicas().filter(|other| other.is_managed() && is_cut(other));
            self.cluster.network.change(|links| {
                links.repair(zombie.host());
                links.cut(zombie.host(), others.map(|other| other.host()), Direction::Both);
            });
        }
    }

    /// Acts as the administrator until the last order is done.
    async fn restore(&self) -> Result<(), Failure> {
        self.order(&self.scenario.lost).await?;
        if let Some(moment) = self.scenario.second_loss {
            self.wait_for(moment).await;
            self.note(if self.scenario.lost.contains(&moment.cell) {
                "same cell lost again"
            } else {
                "another cell lost"
            });
            self.lose(self.cell(moment.cell));
            sleep(PAUSE).await;
            self.order(&[moment.cell]).await?;
        }
        // A load may fail while a holder of pieces is down.
        let mut retries = if self.scenario.has_pieces { self.scenario.kills.len() } else { 0 };
        loop {
            let has_ended = || self.cluster.restore().is_some_and(|it| matches!(it.phase, Phase::Done | Phase::Failed));
            expect(RESTORED, DONE_WITHIN, has_ended, || self.cluster.planned()).await?;
            let Some(failed) = self.cluster.restore().filter(|record| record.phase == Phase::Failed) else {
                return Ok(());
            };
            let Some(left) = retries.checked_sub(1) else {
                return fail(RESTORED, format!("it failed: {}", failed.message.unwrap_or_default()));
            };
            retries = left;
            self.note("failed order replaced");
            self.order(&self.scenario.lost).await?;
        }
    }

    /// Orders a restore of these cells, and of those of an earlier order that has not reached the resync. Retries until
    /// the order is accepted.
    async fn order(&self, cells: &[u32]) -> Result<(), Failure> {
        let source = |cell: u32| match self.scenario.loss {
            Loss::Everything => Source::Nothing,
            Loss::Majority => Source::Replica(self.cell(cell).replicas[0].slot.name()),
            _ => Source::Backup { at: None },
        };
        let began = Instant::now();
        loop {
            let open = self.cluster.restore().filter(|record| !matches!(record.phase, Phase::Resyncing | Phase::Done));
            // An order continues if its cell is lost again before anything was loaded.
            let has_leaders = cells.iter().all(|cell| self.cell(*cell).leader().is_some());
            if open.is_none() && self.cluster.restore().is_some() && has_leaders {
                return Ok(());
            }
            let earlier = self.scenario.lost.iter().filter(|_| open.is_some());
            let cells: BTreeMap<_, _> =
                cells.iter().chain(earlier).map(|cell| (cell_name(*cell), source(*cell))).collect();
            match self.cluster.order_restore(&Order { cells, ..Order::default() }, now().as_millis() / 1_000).await {
                Ok(()) => break,
                Err(refusal) if began.elapsed() > STEP_WITHIN => {
                    return fail(RESTORED, format!("it is refused: {refusal}"));
                }
                Err(refusal) => trace::log(|| format!("the order is refused: {refusal}")),
            }
            sleep(PAUSE).await;
        }
        let (named, mut ledger) =
            (self.cluster.restore().map(|it| it.order.cells).unwrap_or_default(), self.ledger.lock());
        trace::log(|| format!("ORDER  {named:?}"));
        // A cell that is named again may have started already.
        let replaced = self.cluster.replicas().filter(|replica| named.contains_key(&cell_name(replica.slot.cell)));
        ledger.lost.extend(replaced.map(|replica| (replica.slot.cell, replica.incarnation())));
        ledger.orders += 1;
        Ok(())
    }

    /// Waits for this moment of the restore. It also returns if the restore has failed or is stuck.
    async fn wait_for(&self, moment: Moment) {
        let has_begun = || self.cluster.restore().is_some_and(|record| !PHASES[..moment.phase].contains(&record.phase));
        if timeout(DONE_WITHIN, until(has_begun)).await.is_ok() {
            sleep(Duration::from_millis(moment.after_ms)).await;
        }
    }

    async fn kill(&self, moment: Moment) {
        self.wait_for(moment).await;
        let cell = self.cell(moment.cell);
        let victim = cell.leader().filter(|leader| leader.is_managed()).unwrap_or(&cell.replicas[0]);
        trace::log(|| format!("{} is killed", victim.slot));
        self.note(
            ["kill in Fencing", "kill in Loading", "kill in Starting", "kill in Resyncing", "kill after Done"]
                [moment.phase],
        );
        if moment.after_ms.is_multiple_of(2) {
            victim.hold();
        } else {
            victim.hold_without_power();
        }
        sleep(PAUSE).await;
        victim.release();
    }

    /// The zombies first reach only the other cells, which must stop them. Then the executor restarts them.
    async fn end_partition(&self) -> Result<(), Failure> {
        trace::log(|| "the partition ends".into());
        let zombies: Vec<_> = self.zombies().collect();
        self.cut_zombies_from(|other| self.scenario.lost.contains(&other.slot.cell));
        let stops = zombies.iter().map(|zombie| {
            let has_stopped = || zombie.assembly().is_none_or(|assembly| assembly.fencing.why_halted().is_some());
            expect("fenced processes stop", STOPS_WITHIN, has_stopped, || format!("{} still serves", zombie.slot))
        });
        join_all(stops).await.into_iter().collect::<Result<(), _>>()?;
        self.cluster.network.heal();
        zombies.iter().for_each(|zombie| zombie.set_managed(true));
        for zombie in zombies {
            self.expect_quarantine(zombie).await?;
        }
        Ok(())
    }

    async fn return_volume(&self, replica: &Replica, image: &Image) -> Result<(), Failure> {
        expect(RESTORED, DONE_WITHIN, || self.is_healthy(), || self.cluster.planned()).await?;
        self.note("old volume returns");
        replica.hold();
        replica.disk.restore(image);
        self.ledger.lock().quarantined.remove(&replica.slot);
        replica.release();
        self.expect_quarantine(replica).await
    }

    async fn expect_quarantine(&self, replica: &Replica) -> Result<(), Failure> {
        let is_quarantined = || self.ledger.lock().quarantined.contains(&replica.slot);
        let status = || format!("{} is {:?}", replica.slot, replica.status());
        expect("old volumes are quarantined", DONE_WITHIN, is_quarantined, status).await
    }

    fn is_healthy(&self) -> bool {
        self.cluster.cells.iter().all(Cell::is_healthy) && self.cluster.replicas().all(|replica| replica.is_current())
    }

    /// Waits until every replica is a voter, every kept copy is deleted, and every device is up to date.
    async fn settle(&self, devices: &[RunningDevice]) -> Result<(), Failure> {
        sleep(QUIET).await;
        self.run_phase.send_replace(RunPhase::Quiet);
        self.cluster.heal();
        if let Some(backend) = &self.backend {
            backend.quiesce().await;
        }
        self.checks.note_event();
        let states = || devices.iter().map(|device| *device.state.borrow());
        let is_idle = || self.is_healthy() && self.cluster.is_idle();
        let is_settled = || self.checks.quiet_for() > QUIET && states().all(|state| state.is_settled()) && is_idle();
        let why_not = || {
            let unsettled: Vec<_> = self.users.iter().zip(states()).filter(|(_, state)| !state.is_settled()).collect();
            format!("cells at rest: {}, planned: {}, waiting: {unsettled:?}", is_idle(), self.cluster.planned())
        };
        expect("live after a restore", SETTLED_WITHIN, is_settled, why_not).await
    }
}

/// The ranges that a cell owns and is not moving.
fn settled_ranges(cell: &Cell) -> Vec<KeyRange> {
    let settled = |state: &State| {
        let stays = |range: &KeyRange| state.transfers().outgoing.iter().all(|of| !of.range.overlaps(*range));
        state.ranges().iter().map(|(range, _)| *range).filter(stays).collect()
    };
    cell.leader().and_then(|leader| leader.assembly()?.replica.read(settled)).unwrap_or_default()
}

fn loss_at(step: Step) -> &'static str {
    match step {
        Step::MoveStarted => "loss at the start of a move",
        Step::RangeOffered => "loss at the offer",
        Step::RowsStaged => "loss during the copy",
        Step::RangeFrozen => "loss at the freeze",
        Step::RangeInstalled => "loss at the install",
        Step::RangeReleased => "loss at the release",
        _ => "loss at the cleanup",
    }
}
