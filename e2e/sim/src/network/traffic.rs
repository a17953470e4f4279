//! Counts the frames between processes by the purpose that their connection's greeting names.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_server::cluster::peers::Purpose;
use cell_types::Incarnation;

/// Payload in both directions, handshakes included. Signed, because it may be a difference.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Count {
    pub frames: f64,
    pub bytes: f64,
}

/// Counts by purpose, such as `gossip`.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Traffic(pub BTreeMap<&'static str, Count>);

/// The traffic of a period.
#[derive(Debug, Clone)]
pub struct Window {
    pub length: Duration,
    pub traffic: Traffic,
    /// Connections that were open at its end, by purpose.
    pub connections: BTreeMap<&'static str, u64>,
}

impl Traffic {
    pub fn total(&self) -> Count {
        let sum = |field: fn(&Count) -> f64| self.0.values().map(field).sum();
        Count { frames: sum(|count| count.frames), bytes: sum(|count| count.bytes) }
    }

    pub(super) fn add(&mut self, purpose: &'static str, added: Count) {
        let count = self.0.entry(purpose).or_default();
        count.frames += added.frames;
        count.bytes += added.bytes;
    }

    fn plus(mut self, other: &Self, factor: f64) -> Self {
        for (purpose, count) in &other.0 {
            self.add(purpose, Count { frames: count.frames * factor, bytes: count.bytes * factor });
        }
        self
    }
}

impl Window {
    /// The traffic per second and process.
    pub fn rate(&self, processes: u32) -> Traffic {
        Traffic::default().plus(&self.traffic, 1.0 / (self.length.as_secs_f64() * f64::from(processes)))
    }

    /// What remains after subtracting the traffic that the baseline has in the same time.
    pub fn above(&self, baseline: &Self) -> Traffic {
        self.traffic.clone().plus(&baseline.traffic, -self.length.div_duration_f64(baseline.length))
    }
}

/// The beginning of the first frame: version, token, cluster, caller, callee, incarnation and purpose.
type Greeting<'a> = (u32, &'a str, &'a str, &'a str, &'a str, Option<Incarnation>, Purpose);

pub(super) fn purpose(greeting: &[u8]) -> &'static str {
    match postcard::take_from_bytes::<Greeting<'_>>(greeting).map(|((.., purpose), _)| purpose) {
        Ok(Purpose::Raft(_)) => "raft",
        Ok(Purpose::Sessions) => "sessions",
        Ok(Purpose::Commands) => "commands",
        Ok(Purpose::Gossip) => "gossip",
        _ => "other",
    }
}
