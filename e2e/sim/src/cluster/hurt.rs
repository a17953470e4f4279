//! Fault injection. Each fault begins, lasts for a time, and is reverted.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::{Cell, Cluster, LOOK, Replica};
use crate::network::{Direction, Host, cell_name};
use crate::plan::{Aim, Fault, Upon, What};
use crate::story;

/// The caller's timeout for a leadership transfer.
const HAND_OVER_WITHIN: Duration = Duration::from_secs(5);

/// A restarted replica must rejoin within this time, or the fault is skipped.
const BACK_WITHIN: Duration = Duration::from_secs(20);

impl Replica {
    /// Reverts all faults on this machine.
    pub fn heal(&self) {
        self.clock.set_off(0);
        self.disk.make_room();
        self.disk.spare_power();
        if let Some(process) = self.process() {
            process.set_disk_us(self.sizes.disk_us);
            process.resume();
        }
    }
}

impl Cluster {
    /// Injects a fault, waits until it has ended, and returns when it began. Returns `None` if it was skipped: its
    /// trigger did not fire before `ends`, its target did not exist, or the cell could not have survived it.
    pub async fn suffer(&self, fault: &Fault, devices: u32, ends: Instant) -> Option<Instant> {
        if let Some(Upon { step, nth, after_us }) = fault.upon {
            timeout_at(ends, self.takes(step, nth)).await.ok()?;
            story::tell(|| format!("a cell has taken the step {step:?}"));
            if after_us > 0 {
                sleep(Duration::from_micros(after_us)).await;
            }
        }
        let (cell, began) = (self.hit(fault.cell)?, Instant::now());
        let has_happened = match fault.what {
            What::PowerLossOfAll => cell.lose_power(fault).await,
            What::CutCell(direction) => self.cut_cell(cell, fault, direction).await,
            _ => self.suffer_one(cell, fault, devices).await,
        };
        has_happened.then_some(began)
    }

    /// The cell that a fault targets.
    fn hit(&self, number: u32) -> Option<&Cell> {
        let number = usize::try_from(number).ok()?;
        if self.keeper.is_none() {
            return self.cells.get(number);
        }
        self.present().nth(number.checked_rem(self.present().count())?)
    }

    /// Injects a fault that targets one replica.
    async fn suffer_one(&self, cell: &Cell, fault: &Fault, devices: u32) -> bool {
        let lasts = Duration::from_millis(fault.for_ms);
        let everyone = self.replicas().map(|replica| replica.host()).chain((0..devices).map(Host::Device));
        let everyone: Vec<Host> = everyone.chain(self.gateways.iter().map(|gateway| gateway.host)).collect();
        let Some(hit) = cell.hit(&fault.what) else { return false };
        let host = hit.host();
        if loses_data(&fault.what) && !cell.can_spare(&hit) {
            return false;
        }
        tell(fault, &host.to_string());
        if loses_data(&fault.what) {
            hit.damage();
        }
        match fault.what {
            What::Kill(_) => down(&hit, lasts, |_| {}).await,
            What::Terminate(_) => terminate(&hit, lasts).await,
            What::PowerLoss(_) => {
                hit.hold_without_power();
                sleep(lasts).await;
                hit.release();
            }
            What::PowerLossInWrite(_, writes) => hit.disk.cut_power_after(writes),
            What::PowerLossOfAll | What::CutCell(_) => {}
            What::Pause(_) => {
                let Some(process) = hit.process() else { return false };
                process.pause();
                sleep(lasts).await;
                process.resume();
            }
            What::LoseVolume(_) => down(&hit, lasts, |hit| hit.disk.wipe()).await,
            What::RestoreVolume(_) => return cell.restore(&hit, lasts).await,
            What::BitRot(_) => {
                down(&hit, lasts, |hit| {
                    let rotten = hit.disk.rot();
                    story::tell(|| format!("rotten: {rotten:?}"));
                })
                .await;
            }
            What::Isolate(_, direction) => {
                self.network.change(|links| links.cut(host, everyone, direction));
                self.mend_after(lasts, host).await;
            }
            What::Part(_, other, direction) => {
                let Some(other) = cell.aim(other).filter(|other| other.slot != hit.slot) else { return false };
                self.network.change(|links| links.cut(host, [other.host()], direction));
                self.mend_after(lasts, host).await;
            }
            What::CutClients(_) => {
                let clients = everyone.into_iter().filter(|host| matches!(host, Host::Device(_)));
                self.network.change(|links| links.cut(host, clients, Direction::Both));
                self.mend_after(lasts, host).await;
            }
            What::SlowLinks(_, ms) => {
                self.network.change(|links| links.slow(host, everyone, Duration::from_millis(ms)));
                self.mend_after(lasts, host).await;
            }
            What::BreakConnections { ghosts, .. } => return self.network.break_lines(host, ghosts) > 0,
            What::DiskFull(_) => {
                hit.hurt();
                hit.disk.fill_up();
                sleep(lasts).await;
                hit.disk.make_room();
            }
            What::SyncFails(_) => {
                hit.hurt();
                hit.disk.fail_next_sync();
            }
            What::DiskStalls(_, ms) => {
                let Some(process) = hit.process() else { return false };
                process.set_disk_us((ms * 500, ms * 1_000));
                sleep(lasts).await;
                process.set_disk_us(cell.sizes.disk_us);
            }
            What::ClockJumps(_, ms) => {
                hit.clock.set_off(ms);
                sleep(lasts).await;
                hit.clock.set_off(0);
            }
            What::HandOver => {
                let (Some(process), Some(assembly)) = (hit.process(), hit.assembly()) else { return false };
                // Failure is acceptable, because the next election recovers from it. The call is tied to the process,
                // because the remains of a killed process must not be called.
                let handing_over =
                    async move { drop(timeout(HAND_OVER_WITHIN, assembly.replica.hand_over(None)).await) };
                process.scope(Box::pin(handing_over)).await;
            }
        }
        true
    }

    /// Partitions the cell's replicas from those of all other cells.
    async fn cut_cell(&self, cell: &Cell, fault: &Fault, direction: Direction) -> bool {
        if self.cells.len() == 1 {
            return false;
        }
        tell(fault, cell_name(cell.number).as_str());
        let others = self.replicas().filter(|replica| replica.slot.cell != cell.number).map(|replica| replica.host());
        let others: Vec<Host> = others.collect();
        for replica in &cell.replicas {
            self.network.change(|links| links.cut(replica.host(), others.clone(), direction));
        }
        sleep(Duration::from_millis(fault.for_ms)).await;
        for replica in &cell.replicas {
            self.network.change(|links| links.mend(replica.host()));
        }
        true
    }

    async fn mend_after(&self, lasts: Duration, host: Host) {
        sleep(lasts).await;
        self.network.change(|links| links.mend(host));
    }
}

impl Cell {
    async fn lose_power(&self, fault: &Fault) -> bool {
        tell(fault, cell_name(self.number).as_str());
        self.replicas.iter().for_each(|replica| replica.hold_without_power());
        sleep(Duration::from_millis(fault.for_ms)).await;
        self.replicas.iter().for_each(|replica| replica.release());
        true
    }

    /// Copies the volume, restarts the replica, and then replaces the volume with the copy, which lacks that start.
    /// Returns false if the cell cannot spare the volume in time.
    async fn restore(&self, hit: &Arc<Replica>, lasts: Duration) -> bool {
        let copy = hit.disk.copy();
        down(hit, lasts, |_| {}).await;
        let back = timeout(BACK_WITHIN, async {
            while !hit.is_voter() || !self.can_spare(hit) || !self.all_know_start_of(hit) {
                sleep(LOOK).await;
            }
        });
        if back.await.is_err() {
            return false;
        }
        story::tell(|| format!("{} gets its old volume", hit.host()));
        down(hit, lasts, |hit| hit.disk.put_back(&copy)).await;
        true
    }

    /// Whether every peer knows the replica's current boot counter. Until then, one more fault can hide the only peer
    /// that does, and the copy is indistinguishable from the volume (`crate::restore` has runs for that case). A paused
    /// replica still reports that it is ready.
    fn all_know_start_of(&self, hit: &Replica) -> bool {
        let Some((node, boot)) = hit.status().and_then(|status| status.node.zip(status.boot)) else { return false };
        let knows =
            |state: &cell_core::State| state.registry().iter().any(|known| known.node == node && known.boot >= boot);
        self.replicas.iter().all(|peer| peer.assembly().and_then(|assembly| assembly.replica.read(knows)) == Some(true))
    }

    /// The replica that a fault targets.
    fn hit(&self, what: &What) -> Option<Arc<Replica>> {
        match what {
            What::Kill(aim)
            | What::Terminate(aim)
            | What::PowerLoss(aim)
            | What::PowerLossInWrite(aim, _)
            | What::Pause(aim)
            | What::LoseVolume(aim)
            | What::RestoreVolume(aim)
            | What::BitRot(aim)
            | What::Isolate(aim, _)
            | What::Part(aim, _, _)
            | What::CutClients(aim)
            | What::SlowLinks(aim, _)
            | What::BreakConnections { of: aim, .. }
            | What::DiskFull(aim)
            | What::SyncFails(aim)
            | What::DiskStalls(aim, _)
            | What::ClockJumps(aim, _) => self.aim(*aim),
            What::HandOver | What::PowerLossOfAll | What::CutCell(_) => self.aim(Aim::Leader),
        }
    }

    fn aim(&self, aim: Aim) -> Option<Arc<Replica>> {
        let leader = self.leader();
        let found = match aim {
            Aim::Leader => leader,
            Aim::Follower => {
                self.replicas.iter().find(|replica| leader.is_none_or(|leader| leader.slot != replica.slot))
            }
            Aim::Replica(number) => self.replicas.get(usize::try_from(number).ok()?),
        };
        found.cloned()
    }
}

fn tell(fault: &Fault, whom: &str) {
    story::mark("fault", fault.what.kind().as_bytes());
    story::tell(|| format!("FAULT  {} of {whom} for {} ms: {:?}", fault.what.kind(), fault.for_ms, fault.what));
}

/// Whether the fault can destroy a volume's data.
fn loses_data(what: &What) -> bool {
    matches!(what, What::LoseVolume(_) | What::RestoreVolume(_) | What::BitRot(_))
}

/// Sends SIGTERM, and keeps the machine down for a while after the process has exited.
async fn terminate(hit: &Arc<Replica>, lasts: Duration) {
    if let Some((process, assembly)) = hit.process().zip(hit.assembly()) {
        process.spawn(async move {
            assembly.stop().await;
            story::tell(|| "it ended as asked".into());
        });
        // The grace period that a supervisor allows before SIGKILL.
        sleep(Duration::from_secs(10)).await;
    }
    down(hit, lasts, |_| {}).await;
}

/// Kills the process, runs `meanwhile` while the machine is down, and restarts it.
async fn down(hit: &Replica, lasts: Duration, meanwhile: impl FnOnce(&Replica)) {
    hit.hold();
    meanwhile(hit);
    sleep(lasts).await;
    hit.release();
}
