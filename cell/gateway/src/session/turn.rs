//! The inputs and outputs of one step of a session.

use std::fmt;
use std::sync::Arc;

use cell_protocol::{CloseCode, ServerFrame, write_server};
use cell_types::{Level, PlacementKey, Timestamp, UserId};

use super::{AdmittedDevices, Reply};
use crate::Verifier;
use crate::counters::Counters;
use crate::home::{Outage, ToHome};
use crate::rates::Rates;
use crate::traces::Tracer;

/// What all sessions of a process share.
pub struct Environment {
    pub verifier: Verifier,
    /// Random numbers, suitable for IDs that must be unguessable.
    pub entropy: Arc<dyn Fn() -> u64 + Send + Sync>,
    /// See [`crate::home::Homes::outage`].
    pub outage: Arc<dyn Fn(PlacementKey) -> Option<Outage> + Send + Sync>,
    /// See [`crate::Seams::level`].
    pub level: Arc<dyn Fn() -> Level + Send + Sync>,
    pub counters: Counters,
    pub admitted: AdmittedDevices,
    /// See [`crate::Options::vapid`].
    pub vapid: Option<String>,
    /// See [`crate::Options::vapids`].
    pub vapids: std::collections::BTreeMap<String, String>,
    pub rooms: Arc<crate::rooms::Rooms>,
    /// Whether the cluster has a file store.
    pub has_files: bool,
    /// See [`crate::Options::user_rate`].
    pub user_rates: Option<Rates<UserId>>,
    /// See [`super::limits::WATCHED_PER_S`].
    pub watch_rates: Rates<UserId>,
    /// See [`crate::Options::tracer`].
    pub tracer: Option<Arc<dyn Tracer>>,
}

impl Environment {
    /// The features that a `welcome` announces.
    pub(super) fn features(&self) -> Vec<String> {
        let level = (self.level)();
        if self.has_files { cell_protocol::features_with_files(level) } else { cell_protocol::features(level) }
    }
}

impl fmt::Debug for Environment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Environment").finish_non_exhaustive()
    }
}

/// The time of a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Now {
    /// Milliseconds since the process started; never jumps.
    pub monotonic_ms: u64,
    /// The wall-clock time that the protocol uses. It may jump.
    pub wall: Timestamp,
}

/// A session's outputs. The transport only removes items, from the front.
#[derive(Debug, Default)]
pub struct Outputs {
    /// Frames for the client, each ending with a line feed. Those not taken yet are the session's backlog.
    pub frames: Vec<u8>,
    /// In order per key.
    pub to_home: Vec<(PlacementKey, ToHome)>,
    /// Set once, when the session ends. The contents of `frames` are written first.
    pub close: Option<CloseCode>,
    /// The response for a client that sent one HTTP request.
    pub reply: Option<Reply>,
}

/// One step of a session: its time, environment and outputs.
#[derive(Debug)]
pub struct Turn<'a> {
    pub now: Now,
    pub environment: &'a Environment,
    pub out: &'a mut Outputs,
}

impl Turn<'_> {
    pub(super) fn counters(&self) -> &Counters {
        &self.environment.counters
    }

    pub(super) fn ms(&self) -> u64 {
        self.now.monotonic_ms
    }

    pub(super) fn random(&self) -> u64 {
        (self.environment.entropy)()
    }

    pub(super) fn frame(&mut self, frame: &ServerFrame) {
        write_server(frame, &mut self.out.frames);
        self.out.frames.push(b'\n');
    }

    pub(super) fn home(&mut self, key: PlacementKey, message: ToHome) {
        // Acks are cumulative, so only the last one of a step is needed.
        if let ToHome::Acknowledge { upto, .. } = &message
            && let Some((_, ToHome::Acknowledge { upto: last, .. })) = self.out.to_home.last_mut()
        {
            *last = *upto;
            return;
        }
        self.out.to_home.push((key, message));
    }
}
