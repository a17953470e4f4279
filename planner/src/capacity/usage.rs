//! Used and limit of one cell for each resource, from the reports of its replicas.

use std::num::{NonZeroU32, NonZeroU64};

use cell_types::{Busiest, CellName, HotSpot, RangeLoad, ReplicaStatus, Space};
use serde::Serialize;

use super::{Resource, costs};
use crate::{Desired, ObservedCell};

/// A replica's files take at most this many bytes for each byte of data. Whatever else is on its volume are other files.
const FILE_OVERHEAD_MAX: f64 = 3.0;

/// Beside a hot spot, less than this fraction of a cell is counting error, or too little for a cell of its own.
const BESIDE_HOT_SPOT_MIN: f64 = 0.1;

/// How much of a resource is used, and how much there is.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct Amount {
    pub used: f64,
    /// At least 1.
    pub limit: f64,
}

impl Amount {
    fn new(used: f64, limit: f64) -> Self {
        Self { used, limit: limit.round().max(1.0) }
    }

    pub fn fraction(self) -> f64 {
        self.used / self.limit
    }

    fn fuller(self, other: Self) -> Self {
        if other.fraction() > self.fraction() { other } else { self }
    }
}

/// `capacity` of one cell.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct CellUsage {
    /// Mailbox entries per second.
    pub messages: Amount,
    /// The sessions of its users, or the connections to its replicas if those are closer to their limit.
    pub connections: Amount,
    /// Bytes for sessions and connections. None if no replica reports its memory.
    pub memory: Option<Amount>,
    /// Bytes of data.
    pub disk: Amount,
    /// The disk's limit if no other files were on the volumes.
    #[serde(skip)]
    unshared_bytes: f64,
    #[serde(skip)]
    growth_bytes_per_day: Option<u64>,
    #[serde(skip)]
    busiest: Option<Busiest>,
    #[serde(skip)]
    pub(super) is_measuring: bool,
}

impl CellUsage {
    /// None while the cell has no serving leader.
    pub fn of(desired: &Desired, state: &ObservedCell) -> Option<Self> {
        let (_, leader) = state.serving_leader()?;
        let voters = state.statuses().filter(|(replica, _)| leader.voters.contains(*replica));
        let voters: Vec<&ReplicaStatus> = voters.map(|(_, status)| status).collect();
        // An empty sum is -0.0, which JSON would show with its sign.
        let sum = |of: fn(&RangeLoad) -> u64| leader.loads.iter().map(|load| of(load) as f64).sum::<f64>().abs();
        let (sessions, bytes) = (sum(|load| load.sessions.into()), sum(|load| load.bytes));
        let sockets = Sockets {
            open: voters.iter().map(|voter| f64::from(voter.connections)).sum(),
            survivors: f64::from((desired.replicas.get() - 1).max(1)),
        };
        let overrides = desired.capacity;
        let rate_max = overrides.messages_per_s.or(leader.capacity.messages_per_s_max);
        let rate_max = rate_max.map_or(costs::MESSAGES_PER_S, NonZeroU32::get);
        let data = overrides.bytes.map_or_else(|| DataLimit::of(bytes, &voters), |max| DataLimit::fixed(max.get()));
        Some(Self {
            messages: Amount::new(sum(|load| load.millimessages_per_s) / 1_000.0, rate_max.into()),
            connections: overrides
                .connections
                .map_or_else(|| connections(sessions, sockets, &voters), |max| Amount::new(sessions, max.get().into())),
            memory: memory(sessions, sockets, &voters),
            disk: Amount::new(bytes, data.now),
            unshared_bytes: data.unshared.round().max(1.0),
            // A leader that has just restarted does not know yet.
            growth_bytes_per_day: (leader.capacity.growth_bytes_per_day)
                .or_else(|| voters.iter().find_map(|voter| voter.capacity.growth_bytes_per_day)),
            busiest: leader.capacity.busiest,
            is_measuring: leader.measuring,
        })
    }

    pub fn amount(&self, resource: Resource) -> Option<Amount> {
        match resource {
            Resource::Messages => Some(self.messages),
            Resource::Connections => Some(self.connections),
            Resource::Memory => self.memory,
            Resource::Disk => Some(self.disk),
        }
    }

    pub(super) fn amounts(&self) -> impl Iterator<Item = (Resource, Amount)> {
        Resource::ALL.into_iter().filter_map(|resource| Some((resource, self.amount(resource)?)))
    }

    /// The load in full cells, without the part that more cells would not relieve.
    pub(super) fn demand(&self, resource: Resource, target: f64) -> f64 {
        match (resource, self.hot_spot(target)) {
            (Resource::Messages, Some((_, hot))) => {
                let rest = self.messages.fraction() - hot;
                target + if rest < BESIDE_HOT_SPOT_MIN * hot.max(1.0) { 0.0 } else { rest }
            }
            (Resource::Disk, _) => self.disk.used / self.unshared_bytes,
            _ => self.amount(resource).map_or(0.0, Amount::fraction),
        }
    }

    /// The conversation or user that exceeds the target alone, with its fraction of the limit.
    fn hot_spot(&self, target: f64) -> Option<(HotSpot, f64)> {
        let Busiest { spot, permille } = self.busiest?;
        Some((spot, self.messages.fraction() * f64::from(permille) / 1_000.0)).filter(|(_, hot)| *hot >= target)
    }

    /// Why another cell would not bring this one below the target, with the fraction that is used.
    pub(super) fn obstacle(&self, cell: &CellName, target: f64) -> Option<(String, f64)> {
        if let Some((spot, hot)) = self.hot_spot(target) {
            let (who, setting) = match spot {
                HotSpot::Conversation(id) => (format!("one conversation ({id})"), "conversationRate"),
                HotSpot::User(key) => (format!("one user (placement key {key})"), "userRate"),
            };
            let advice = format!("another cell would not help. See spec.limits.{setting}");
            return Some((format!("{who} causes the message load of {cell}, so {advice}"), hot));
        }
        let is_crowded_out = self.disk.fraction() >= target && self.demand(Resource::Disk, target) < target / 2.0;
        let message = || format!("other files fill a disk of {cell}, so another cell on that disk would not help");
        is_crowded_out.then(|| (message(), self.disk.fraction()))
    }

    pub(super) fn full_in_days(&self) -> Option<f64> {
        let growth = self.growth_bytes_per_day.filter(|bytes| *bytes > 0)?;
        Some((self.disk.limit - self.disk.used).max(0.0) / growth as f64)
    }
}

/// The client connections of a cell's replicas. Those of gateways without storage are not among them.
#[derive(Clone, Copy)]
struct Sockets {
    open: f64,
    /// The replicas that hold all of them after one has failed.
    survivors: f64,
}

fn connections(sessions: f64, sockets: Sockets, voters: &[&ReplicaStatus]) -> Amount {
    let sessions = Amount::new(sessions, costs::SESSIONS_PER_CELL.into());
    let per_replica = voters.iter().filter_map(|voter| voter.capacity.connections_max).min();
    per_replica
        .map_or(sessions, |max| Amount::new(sockets.open, f64::from(max.get()) * sockets.survivors).fuller(sessions))
}

/// Calculated, because resident memory also has caches and freed pages, which no further cell would shrink. Any voter may
/// become the leader, so the smallest one counts.
fn memory(sessions: f64, sockets: Sockets, voters: &[&ReplicaStatus]) -> Option<Amount> {
    let limit = voters.iter().filter_map(|voter| voter.capacity.session_memory_bytes).min().map(NonZeroU64::get)?;
    let connections = (sockets.open / sockets.survivors).ceil();
    let used = sessions * costs::SESSION_BYTES as f64 + connections * costs::CONNECTION_BYTES as f64;
    Some(Amount::new(used, limit as f64))
}

/// The bytes of data at which a cell is full.
#[derive(Clone, Copy)]
struct DataLimit {
    now: f64,
    /// If no other files were on its volumes.
    unshared: f64,
}

impl DataLimit {
    fn fixed(bytes: u64) -> Self {
        Self { now: bytes as f64, unshared: bytes as f64 }
    }

    fn of(data: f64, voters: &[&ReplicaStatus]) -> Self {
        let volumes = voters.iter().filter_map(|voter| voter.space).map(|space| Self::on(space, data));
        volumes.fold(Self::fixed(costs::CELL_BYTES), |least, volume| Self {
            now: least.now.min(volume.now),
            unshared: least.unshared.min(volume.unshared),
        })
    }

    fn on(space: Space, data: f64) -> Self {
        let overhead = (space.used_bytes as f64 / data.max(1.0)).clamp(1.0, FILE_OVERHEAD_MAX);
        let empty = Space { used_bytes: 0, ..space };
        Self { now: data + space.room_bytes() as f64 / overhead, unshared: empty.room_bytes() as f64 / overhead }
    }
}
