//! Fault injection. Each fault begins, lasts for a time, and is reverted.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::{Cell, Cluster, POLL_INTERVAL, Replica};
use crate::network::{Direction, Host, cell_name};
use crate::plan::{Fault, FaultKind, FaultTarget, Trigger};
use crate::trace;

/// The caller's timeout for a leadership transfer.
const TRANSFER_WITHIN: Duration = Duration::from_secs(5);

/// A restarted replica must rejoin within this time, or the fault is skipped.
const BACK_WITHIN: Duration = Duration::from_secs(20);

impl Replica {
    /// Reverts all faults on this machine.
    pub fn heal(&self) {
        self.clock.set_offset(0);
        self.disk.make_room();
        self.disk.cancel_power_loss();
        if let Some(process) = self.process() {
            process.set_disk_us(self.sizes.disk_us);
            process.resume();
        }
    }
}

impl Cluster {
    /// Injects a fault, waits until it has ended, and returns when it began. Returns `None` if it was skipped: its
    /// trigger did not fire before `ends`, its target did not exist, or the cell could not have survived it.
    pub async fn inject(&self, fault: &Fault, devices: u32, ends: Instant) -> Option<Instant> {
        if let Some(Trigger { step, nth, after_us }) = fault.trigger {
            timeout_at(ends, self.wait_for_step(step, nth)).await.ok()?;
            trace::log(|| format!("a cell has taken the step {step:?}"));
            if after_us > 0 {
                sleep(Duration::from_micros(after_us)).await;
            }
        }
        let (cell, began) = (self.target_cell(fault.cell)?, Instant::now());
        let has_happened = match fault.what {
            FaultKind::PowerLossOfAll => cell.lose_power(fault).await,
            FaultKind::CutCell(direction) => self.cut_cell(cell, fault, direction).await,
            _ => self.inject_into_replica(cell, fault, devices).await,
        };
        has_happened.then_some(began)
    }

    /// The cell that a fault targets.
    fn target_cell(&self, number: u32) -> Option<&Cell> {
        let number = usize::try_from(number).ok()?;
        if self.control_plane.is_none() {
            return self.cells.get(number);
        }
        self.present().nth(number.checked_rem(self.present().count())?)
    }

    /// Injects a fault that targets one replica.
    async fn inject_into_replica(&self, cell: &Cell, fault: &Fault, devices: u32) -> bool {
        let lasts = Duration::from_millis(fault.for_ms);
        let everyone = self.replicas().map(|replica| replica.host()).chain((0..devices).map(Host::Device));
        let everyone: Vec<Host> = everyone.chain(self.gateways.iter().map(|gateway| gateway.host)).collect();
        let Some(victim) = cell.target_replica(&fault.what) else { return false };
        let host = victim.host();
        if loses_data(&fault.what) && !cell.can_spare(&victim) {
            return false;
        }
        log_fault(fault, &host.to_string());
        if loses_data(&fault.what) {
            victim.note_damage();
        }
        match fault.what {
            FaultKind::Kill(_) => restart_after(&victim, lasts, |_| {}).await,
            FaultKind::Terminate(_) => terminate(&victim, lasts).await,
            FaultKind::PowerLoss(_) => {
                victim.hold_without_power();
                sleep(lasts).await;
                victim.release();
            }
            FaultKind::PowerLossInWrite(_, writes) => victim.disk.cut_power_after(writes),
            FaultKind::PowerLossOfAll | FaultKind::CutCell(_) => {}
            FaultKind::Pause(_) => {
                let Some(process) = victim.process() else { return false };
                process.pause();
                sleep(lasts).await;
                process.resume();
            }
            FaultKind::LoseVolume(_) => restart_after(&victim, lasts, |victim| victim.disk.wipe()).await,
            FaultKind::RestoreVolume(_) => return cell.roll_back_volume(&victim, lasts).await,
            FaultKind::BitRot(_) => {
                restart_after(&victim, lasts, |victim| {
                    let flipped = victim.disk.rot();
                    trace::log(|| format!("rotten: {flipped:?}"));
                })
                .await;
            }
            FaultKind::Isolate(_, direction) => {
                self.network.change(|links| links.cut(host, everyone, direction));
                self.repair_after(lasts, host).await;
            }
            FaultKind::PartitionPair(_, other, direction) => {
                let Some(other) = cell.resolve_target(other).filter(|other| other.slot != victim.slot) else {
                    return false;
                };
                self.network.change(|links| links.cut(host, [other.host()], direction));
                self.repair_after(lasts, host).await;
            }
            FaultKind::CutClients(_) => {
                let clients = everyone.into_iter().filter(|host| matches!(host, Host::Device(_)));
                self.network.change(|links| links.cut(host, clients, Direction::Both));
                self.repair_after(lasts, host).await;
            }
            FaultKind::SlowLinks(_, ms) => {
                self.network.change(|links| links.slow(host, everyone, Duration::from_millis(ms)));
                self.repair_after(lasts, host).await;
            }
            FaultKind::BreakConnections { ghosts, .. } => return self.network.break_connections(host, ghosts) > 0,
            FaultKind::DiskFull(_) => {
                victim.note_disk_fault();
                victim.disk.fill_up();
                sleep(lasts).await;
                victim.disk.make_room();
            }
            FaultKind::SyncFails(_) => {
                victim.note_disk_fault();
                victim.disk.fail_next_sync();
            }
            FaultKind::DiskStalls(_, ms) => {
                let Some(process) = victim.process() else { return false };
                process.set_disk_us((ms * 500, ms * 1_000));
                sleep(lasts).await;
                process.set_disk_us(cell.sizes.disk_us);
            }
            FaultKind::ClockJumps(_, ms) => {
                victim.clock.set_offset(ms);
                sleep(lasts).await;
                victim.clock.set_offset(0);
            }
            FaultKind::TransferLeadership => {
                let (Some(process), Some(assembly)) = (victim.process(), victim.assembly()) else { return false };
                // Failure is acceptable, because the next election recovers from it. The call is tied to the process,
                // because the remains of a killed process must not be called.
                let transfer =
                    async move { drop(timeout(TRANSFER_WITHIN, assembly.replica.transfer_leadership(None)).await) };
                process.scope(Box::pin(transfer)).await;
            }
        }
        true
    }

    /// Partitions the cell's replicas from those of all other cells.
    async fn cut_cell(&self, cell: &Cell, fault: &Fault, direction: Direction) -> bool {
        if self.cells.len() == 1 {
            return false;
        }
        log_fault(fault, cell_name(cell.number).as_str());
        let others = self.replicas().filter(|replica| replica.slot.cell != cell.number).map(|replica| replica.host());
        let others: Vec<Host> = others.collect();
        for replica in &cell.replicas {
            self.network.change(|links| links.cut(replica.host(), others.clone(), direction));
        }
        sleep(Duration::from_millis(fault.for_ms)).await;
        for replica in &cell.replicas {
            self.network.change(|links| links.repair(replica.host()));
        }
        true
    }

    async fn repair_after(&self, lasts: Duration, host: Host) {
        sleep(lasts).await;
        self.network.change(|links| links.repair(host));
    }
}

impl Cell {
    async fn lose_power(&self, fault: &Fault) -> bool {
        log_fault(fault, cell_name(self.number).as_str());
        self.replicas.iter().for_each(|replica| replica.hold_without_power());
        sleep(Duration::from_millis(fault.for_ms)).await;
        self.replicas.iter().for_each(|replica| replica.release());
        true
    }

    /// Copies the volume, restarts the replica, and then replaces the volume with the copy, which lacks that start.
    /// Returns false if the cell cannot spare the volume in time.
    async fn roll_back_volume(&self, victim: &Arc<Replica>, lasts: Duration) -> bool {
        let copy = victim.disk.copy();
        restart_after(victim, lasts, |_| {}).await;
        let back = timeout(BACK_WITHIN, async {
            while !victim.is_voter() || !self.can_spare(victim) || !self.all_know_boot_of(victim) {
                sleep(POLL_INTERVAL).await;
            }
        });
        if back.await.is_err() {
            return false;
        }
        trace::log(|| format!("{} gets its old volume", victim.host()));
        restart_after(victim, lasts, |victim| victim.disk.restore(&copy)).await;
        true
    }

    /// Whether every peer knows the replica's current boot counter. Until then, one more fault can hide the only peer
    /// that does, and the copy is indistinguishable from the volume (`crate::restore` has runs for that case). A paused
    /// replica still reports that it is ready.
    fn all_know_boot_of(&self, victim: &Replica) -> bool {
        let Some((node, boot)) = victim.status().and_then(|status| status.node.zip(status.boot)) else { return false };
        let knows =
            |state: &cell_core::State| state.registry().iter().any(|known| known.node == node && known.boot >= boot);
        self.replicas.iter().all(|peer| peer.assembly().and_then(|assembly| assembly.replica.read(knows)) == Some(true))
    }

    /// The replica that a fault targets.
    fn target_replica(&self, what: &FaultKind) -> Option<Arc<Replica>> {
        match what {
            FaultKind::Kill(target)
            | FaultKind::Terminate(target)
            | FaultKind::PowerLoss(target)
            | FaultKind::PowerLossInWrite(target, _)
            | FaultKind::Pause(target)
            | FaultKind::LoseVolume(target)
            | FaultKind::RestoreVolume(target)
            | FaultKind::BitRot(target)
            | FaultKind::Isolate(target, _)
            | FaultKind::PartitionPair(target, _, _)
            | FaultKind::CutClients(target)
            | FaultKind::SlowLinks(target, _)
            | FaultKind::BreakConnections { of: target, .. }
            | FaultKind::DiskFull(target)
            | FaultKind::SyncFails(target)
            | FaultKind::DiskStalls(target, _)
            | FaultKind::ClockJumps(target, _) => self.resolve_target(*target),
            FaultKind::TransferLeadership | FaultKind::PowerLossOfAll | FaultKind::CutCell(_) => {
                self.resolve_target(FaultTarget::Leader)
            }
        }
    }

    fn resolve_target(&self, target: FaultTarget) -> Option<Arc<Replica>> {
        let leader = self.leader();
        let resolved = match target {
            FaultTarget::Leader => leader,
            FaultTarget::Follower => {
                self.replicas.iter().find(|replica| leader.is_none_or(|leader| leader.slot != replica.slot))
            }
            FaultTarget::Replica(number) => self.replicas.get(usize::try_from(number).ok()?),
        };
        resolved.cloned()
    }
}

fn log_fault(fault: &Fault, target: &str) {
    trace::record("fault", fault.what.kind().as_bytes());
    trace::log(|| format!("FAULT  {} of {target} for {} ms: {:?}", fault.what.kind(), fault.for_ms, fault.what));
}

/// Whether the fault can destroy a volume's data.
fn loses_data(what: &FaultKind) -> bool {
    matches!(what, FaultKind::LoseVolume(_) | FaultKind::RestoreVolume(_) | FaultKind::BitRot(_))
}

/// Sends SIGTERM, and keeps the machine down for a while after the process has exited.
async fn terminate(victim: &Arc<Replica>, lasts: Duration) {
    if let Some((process, assembly)) = victim.process().zip(victim.assembly()) {
        process.spawn(async move {
            assembly.stop().await;
            trace::log(|| "it ended as asked".into());
        });
        // The grace period that a supervisor allows before SIGKILL.
        sleep(Duration::from_secs(10)).await;
    }
    restart_after(victim, lasts, |_| {}).await;
}

/// Kills the process, runs `meanwhile` while the machine is down, and restarts it.
async fn restart_after(victim: &Replica, lasts: Duration, meanwhile: impl FnOnce(&Replica)) {
    victim.hold();
    meanwhile(victim);
    sleep(lasts).await;
    victim.release();
}
