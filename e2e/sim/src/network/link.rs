//! The latency, loss and partitions of links.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rand::RngExt;
use rand::rngs::SmallRng;
use serde::{Deserialize, Serialize};

use super::Host;

/// The base latency and loss of every link.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct LinkQuality {
    /// The minimum and maximum one-way latency, in microseconds.
    pub latency_us: (u64, u64),
    /// The share of packets that are lost and retransmitted.
    pub loss: f64,
}

/// The direction in which traffic between two sides is dropped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Direction {
    Both,
    /// Packets from the first side are dropped.
    Outgoing,
    /// Packets to the first side are dropped.
    Incoming,
}

/// TCP's first retransmission timeout, which doubles with each further loss.
const RETRANSMIT: Duration = Duration::from_millis(200);

/// The most consecutive losses that are drawn. More would amount to a partition.
const LOSSES_MAX: u32 = 4;

/// All links: their base quality, and the ones that are cut or slow.
#[derive(Debug)]
pub struct Links {
    quality: LinkQuality,
    cut: BTreeSet<(Host, Host)>,
    slow: BTreeMap<(Host, Host), Duration>,
}

impl Links {
    pub(super) fn new(quality: LinkQuality) -> Self {
        Self { quality, cut: BTreeSet::new(), slow: BTreeMap::new() }
    }

    /// Cuts a host off from others.
    pub fn cut(&mut self, host: Host, others: impl IntoIterator<Item = Host>, direction: Direction) {
        for other in others.into_iter().filter(|other| *other != host) {
            if direction != Direction::Incoming {
                self.cut.insert((host, other));
            }
            if direction != Direction::Outgoing {
                self.cut.insert((other, host));
            }
        }
    }

    /// Adds latency to the links from and to a host.
    pub fn slow(&mut self, host: Host, others: impl IntoIterator<Item = Host>, by: Duration) {
        for other in others.into_iter().filter(|other| *other != host) {
            self.slow.insert((host, other), by);
            self.slow.insert((other, host), by);
        }
    }

    /// Repairs the links from and to a host.
    pub fn repair(&mut self, host: Host) {
        self.cut.retain(|(from, to)| *from != host && *to != host);
        self.slow.retain(|(from, to), _| *from != host && *to != host);
    }

    /// Repairs all links and stops packet loss.
    pub fn repair_all(&mut self) {
        self.cut.clear();
        self.slow.clear();
        self.quality.loss = 0.0;
    }

    pub(super) fn is_open(&self, from: Host, to: Host) -> bool {
        !self.cut.contains(&(from, to))
    }

    pub(super) fn delay(&self, random: &mut SmallRng, from: Host, to: Host) -> Duration {
        let (least, most) = self.quality.latency_us;
        let mut delay = Duration::from_micros(random.random_range(least..=most));
        delay += self.slow.get(&(from, to)).copied().unwrap_or_default();
        if self.quality.loss > 0.0 {
            let lost = (0..LOSSES_MAX).take_while(|_| random.random_bool(self.quality.loss)).count();
            delay += RETRANSMIT * ((1 << lost) - 1);
        }
        delay
    }
}
