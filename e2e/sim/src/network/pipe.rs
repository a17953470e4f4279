//! One direction of a connection, which delivers frames in order after a delay.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use rand::RngExt;
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, sleep_until, timeout};

use super::{Count, Host, Network, Port, traffic};
use crate::trace;

/// A sender that gets no acknowledgement for this long drops the connection.
const CUT_MAX: Duration = Duration::from_secs(10);

/// After a partition ends, the next retransmission happens within this time.
const RETRY_MAX_MS: u64 = 400;

/// The range of delays after which in-flight frames arrive although their sender has dropped the connection.
const GHOST_DELAY_MS: (u64, u64) = (50, 4_000);

/// The longest time until a peer notices that a host has lost power.
const SILENCE_MAX_MS: u64 = 12_000;

/// The state that both directions of a connection share.
pub(super) struct SharedConnection {
    ends: (Host, Host),
    port: Port,
    /// The purpose of a connection between processes, once its greeting has arrived.
    pub(super) purpose: OnceLock<&'static str>,
    state: AtomicU8,
    changed: Notify,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
enum State {
    Open,
    Broken,
    /// The connection is broken, but in-flight frames still arrive.
    Ghost,
    /// The connection delivers nothing and reports no error.
    Silent,
}

impl SharedConnection {
    pub(super) fn new(from: Host, to: Host, port: Port) -> Self {
        let state = AtomicU8::new(State::Open as u8);
        Self { ends: (from, to), port, purpose: OnceLock::new(), state, changed: Notify::new() }
    }

    pub(super) fn touches(&self, host: Host) -> bool {
        self.ends.0 == host || self.ends.1 == host
    }

    pub(super) fn break_off(&self, ghosts: bool) {
        self.set_state(if ghosts { State::Ghost } else { State::Broken });
    }

    pub(super) fn silence(&self) {
        self.set_state(State::Silent);
    }

    /// Turns a silent connection into a broken one.
    pub(super) fn end_silence(&self) {
        if self.state() == State::Silent {
            self.break_off(false);
        }
    }

    /// Whether the connection works. One that does not may still deliver late frames, or its failure may be unnoticed.
    pub(super) fn is_open(&self) -> bool {
        self.state() == State::Open
    }

    fn set_state(&self, state: State) {
        self.state.store(state as u8, Ordering::Relaxed);
        self.changed.notify_waiters();
    }

    fn state(&self) -> State {
        let states = [State::Open, State::Broken, State::Ghost, State::Silent];
        states[usize::from(self.state.load(Ordering::Relaxed))]
    }
}

pub(super) struct Pipe {
    pub(super) network: Network,
    pub(super) connection: Arc<SharedConnection>,
    pub(super) from: Host,
    pub(super) to: Host,
}

/// The in-flight frames and their arrival times.
type InFlight = VecDeque<(Instant, Bytes)>;

impl Pipe {
    /// Forwards frames until one end is dropped or the connection breaks.
    pub(super) async fn forward(self, mut sent: mpsc::Receiver<Bytes>, received: mpsc::Sender<Bytes>) {
        let mut in_flight = InFlight::new();
        let mut ended = false;
        while !(ended && in_flight.is_empty()) {
            if self.connection.state() != State::Open {
                return self.fail(sent, received, in_flight).await;
            }
            let arrival = in_flight.front().map(|(at, _)| *at);
            tokio::select! {
                biased;
                () = self.connection.changed.notified() => {}
                frame = sent.recv(), if !ended => match frame {
                    Some(frame) => {
                        let at = Instant::now() + self.network.delay(self.from, self.to);
                        let at = in_flight.back().map_or(at, |(last, _)| at.max(*last));
                        in_flight.push_back((at, frame));
                    }
                    None => ended = true,
                },
                () = sleep_until(arrival.unwrap_or_else(Instant::now)), if arrival.is_some() => {
                    if !self.deliver(&mut in_flight, &received).await {
                        return;
                    }
                }
                () = received.closed(), if arrival.is_none() => return,
            }
        }
        // The end of the stream is delayed like a frame.
        self.network.transmit(self.from, self.to).await;
    }

    /// Delivers all frames that have arrived by now. Returns false if the connection has ended.
    async fn deliver(&self, in_flight: &mut InFlight, received: &mpsc::Sender<Bytes>) -> bool {
        match timeout(CUT_MAX, self.network.wait_until_open(self.from, self.to)).await {
            Err(_) => {
                self.connection.break_off(false);
                return false;
            }
            Ok(true) => {
                let wait = self.network.inner().random.random_range(0..RETRY_MAX_MS);
                tokio::time::sleep(Duration::from_millis(wait)).await;
            }
            Ok(false) => {}
        }
        let now = Instant::now();
        while let Some((_, frame)) = in_flight.pop_front_if(|(at, _)| *at <= now) {
            if self.connection.state() != State::Open {
                in_flight.push_front((now, frame));
                return true;
            }
            trace::record(
                "frame",
                &[&self.from.number().to_le_bytes(), &self.to.number().to_le_bytes(), &frame[..]].concat(),
            );
            self.network.0.storm_detector.count(frame.len());
            self.count(&frame);
            if received.send(frame).await.is_err() {
                return false;
            }
        }
        true
    }

    fn count(&self, frame: &[u8]) {
        if self.connection.port == Port::Peers {
            let purpose = self.connection.purpose.get_or_init(|| traffic::purpose(frame));
            self.network.inner().traffic.add(purpose, Count { frames: 1.0, bytes: frame.len() as f64 });
        }
    }

    /// Handles a connection that has become broken or silent.
    async fn fail(&self, sent: mpsc::Receiver<Bytes>, received: mpsc::Sender<Bytes>, in_flight: InFlight) {
        let random = |range: std::ops::Range<u64>| {
            let millis = self.network.inner().random.random_range(range);
            tokio::time::sleep(Duration::from_millis(millis))
        };
        match self.connection.state() {
            State::Open | State::Broken => {}
            State::Ghost => {
                drop(sent);
                random(GHOST_DELAY_MS.0..GHOST_DELAY_MS.1).await;
                for (_, frame) in in_flight {
                    trace::record("ghost", &frame);
                    if received.send(frame).await.is_err() {
                        return;
                    }
                }
            }
            // Both halves stay open and deliver nothing, until the failure is noticed.
            State::Silent => tokio::select! {
                () = random(0..SILENCE_MAX_MS) => {}
                () = self.connection.changed.notified() => {}
            },
        }
    }
}
