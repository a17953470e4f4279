//! Connections between the replicas of a test: in memory, in order, and cut at will.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use cell_types::ReplicaName;
use futures_util::future::BoxFuture;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep_until};

use super::Process;
use crate::Replica;
use crate::network::is_tick;
use crate::seams::{Channel, Connection, PEER_FRAMES_QUEUED_MAX, Peers};

#[derive(Default)]
struct State {
    /// The replica that listens in each slot.
    replicas: BTreeMap<ReplicaName, (Process, Replica)>,
    cut: BTreeSet<(ReplicaName, ReplicaName)>,
    /// How many more frames a bulk connection carries before it breaks, if it does.
    bulk_frames: Option<usize>,
    bulk_carried: usize,
    hidden: Option<ReplicaName>,
    blackholed: Option<ReplicaName>,
    loses_ticks: bool,
    slow: Option<(ReplicaName, Delay)>,
}

/// The delay of each connection, in one direction.
#[derive(Clone, Copy, Default)]
pub(crate) struct Delay {
    pub(crate) latency: Duration,
    pub(crate) per_megabyte: Duration,
}

#[derive(Clone)]
pub(crate) struct Net {
    state: Arc<Mutex<State>>,
    /// Changes when links are cut or restored.
    changed: Arc<watch::Sender<u64>>,
}

impl Net {
    pub(crate) fn new() -> Self {
        Self { state: Arc::default(), changed: Arc::new(watch::Sender::new(0)) }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    fn has_changed(&self) {
        self.changed.send_modify(|count| *count += 1);
    }

    pub(crate) fn register(&self, name: &ReplicaName, process: Process, replica: Replica) {
        self.state().replicas.insert(name.clone(), (process, replica));
    }

    /// Removes the slot's listener, and breaks all its connections.
    pub(crate) fn unregister(&self, name: &ReplicaName) {
        self.state().replicas.remove(name);
        self.has_changed();
    }

    /// Cuts a replica off from all others, or reconnects it.
    pub(crate) fn isolate(&self, name: &ReplicaName, others: &[ReplicaName], is_cut: bool) {
        let mut state = self.state();
        for other in others.iter().filter(|other| *other != name) {
            for pair in [(name.clone(), other.clone()), (other.clone(), name.clone())] {
                if is_cut {
                    state.cut.insert(pair)
                } else {
                    state.cut.remove(&pair)
                };
            }
        }
        drop(state);
        self.has_changed();
    }

    /// Blocks connections to this replica but not from it, as with a new address that the others have not learned yet.
    pub(crate) fn hide(&self, name: Option<ReplicaName>) {
        self.state().hidden = name;
    }

    /// Drops everything sent to this replica without breaking a connection, as with a machine that has lost power.
    pub(crate) fn blackhole(&self, name: ReplicaName) {
        self.state().blackholed = Some(name);
    }

    /// Delays all traffic from and to this replica.
    pub(crate) fn slow_down(&self, name: ReplicaName, delay: Delay) {
        self.state().slow = Some((name, delay));
    }

    /// Drops all ticks, so that no replica learns another's clock.
    pub(crate) fn lose_ticks(&self, loses_ticks: bool) {
        self.state().loses_ticks = loses_ticks;
    }

    /// Breaks bulk connections after this many more frames in total.
    pub(crate) fn break_bulk_after(&self, frames: Option<usize>) {
        self.state().bulk_frames = frames;
    }

    pub(crate) fn bulk_carried(&self) -> usize {
        self.state().bulk_carried
    }

    pub(crate) fn peers(&self, me: &ReplicaName) -> Arc<dyn Peers> {
        Arc::new(Dialler { net: self.clone(), me: me.clone() })
    }

    fn is_open(&self, from: &ReplicaName, to: &ReplicaName) -> bool {
        let state = self.state();
        state.replicas.contains_key(to) && !state.cut.contains(&(from.clone(), to.clone()))
    }

    /// Whether a frame may pass; counts bulk frames.
    fn carry(&self, channel: Channel) -> bool {
        let mut state = self.state();
        if channel != Channel::Bulk {
            return true;
        }
        match &mut state.bulk_frames {
            Some(0) => return false,
            Some(left) => *left -= 1,
            None => {}
        }
        state.bulk_carried += 1;
        true
    }

    fn delay(&self, from: &ReplicaName, to: &ReplicaName) -> Delay {
        let state = self.state();
        state.slow.as_ref().filter(|(slow, _)| slow == from || slow == to).map_or_else(Delay::default, |slow| slow.1)
    }

    /// Carries frames in one direction until the link is cut or either end is closed.
    async fn pump(
        self,
        link: (ReplicaName, ReplicaName, Channel),
        from: mpsc::Receiver<Bytes>,
        to: mpsc::Sender<Bytes>,
    ) {
        let (mut changed, mut from) = (self.changed.subscribe(), timestamped(from));
        loop {
            tokio::select! {
                biased;
                _ = changed.changed() => {
                    if !self.is_open(&link.0, &link.1) || !self.is_open(&link.1, &link.0) {
                        return;
                    }
                }
                frame = from.recv() => {
                    let Some((sent_at, frame)) = frame else { return };
                    let Delay { latency, per_megabyte } = self.delay(&link.0, &link.1);
                    let takes = Duration::from_micros(200) + per_megabyte.mul_f64(frame.len() as f64 / 1e6);
                    sleep_until((Instant::now() + takes).max(sent_at + latency)).await;
                    let is_lost_tick = self.state().loses_ticks && is_tick(frame.clone());
                    if is_lost_tick || self.state().blackholed.as_ref() == Some(&link.1) {
                        continue;
                    }
                    if !self.carry(link.2) || to.send(frame).await.is_err() {
                        return;
                    }
                }
            }
        }
    }
}

/// Adds the send time to each frame. Closing either end closes the other.
fn timestamped(mut frames: mpsc::Receiver<Bytes>) -> mpsc::Receiver<(Instant, Bytes)> {
    let (to, timestamped) = mpsc::channel(PEER_FRAMES_QUEUED_MAX);
    tokio::spawn(async move {
        loop {
            let frame = tokio::select! {
                biased;
                () = to.closed() => return,
                frame = frames.recv() => frame,
            };
            let Some(frame) = frame else { return };
            if to.send((Instant::now(), frame)).await.is_err() {
                return;
            }
        }
    });
    timestamped
}

struct Dialler {
    net: Net,
    me: ReplicaName,
}

impl Peers for Dialler {
    fn connect(&self, to: &ReplicaName, channel: Channel) -> BoxFuture<'_, io::Result<Connection>> {
        let to = to.clone();
        Box::pin(async move {
            tokio::time::sleep(Duration::from_micros(500)).await;
            let refused = || io::Error::from(io::ErrorKind::ConnectionRefused);
            let is_hidden = self.net.state().hidden.as_ref() == Some(&to);
            if is_hidden || !self.net.is_open(&self.me, &to) || !self.net.is_open(&to, &self.me) {
                return Err(refused());
            }
            let (process, replica) = self.net.state().replicas.get(&to).cloned().ok_or_else(refused)?;
            let queue = || mpsc::channel(PEER_FRAMES_QUEUED_MAX);
            let ((a, a_out), (a_in, a_take)) = (queue(), queue());
            let ((b, b_out), (b_in, b_take)) = (queue(), queue());
            let (me, there) = (self.me.clone(), to.clone());
            tokio::spawn(self.net.clone().pump((me.clone(), there.clone(), channel), a_out, b_in));
            tokio::spawn(self.net.clone().pump((there, me.clone(), channel), b_out, a_in));
            process.enter(|| replica.serve(me, channel, Connection { outgoing: b, incoming: b_take }));
            Ok(Connection { outgoing: a, incoming: a_take })
        })
    }
}
