//! The cells, gateways and disk that a planned workload needs. It assumes direct messages, and that all clients connect
//! through gateways without storage.

use cell_types::ReplicaCount;
use serde::Serialize;

use super::{Resource, costs, count_for, highest};

const SECONDS_PER_DAY: f64 = 86_400.0;
const DAYS_PER_YEAR: f64 = 365.25;

/// A mailbox keeps this many entries, and those of the last day, but none for longer than [`MAILBOX_DAYS_MAX`].
const MAILBOX_ENTRIES: f64 = 1_000.0;
const MAILBOX_DAYS_MAX: f64 = 30.0;

const DEDUPE_DAYS: f64 = 35.0;

/// The load that the cluster must carry. No number is negative.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Workload {
    pub users: f64,
    /// Connections at the peak, as a fraction of the users.
    pub online: f64,
    pub messages_per_day: f64,
    /// The message rate at the peak, as a multiple of the daily mean.
    pub peak: f64,
    pub body_bytes: f64,
    /// The years of history that are kept.
    pub years: f64,
    pub cold: Option<Cold>,
}

/// Cold storage for the workload.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Cold {
    pub after_days: f64,
    /// Whether segments are pieces on the cells' volumes, and not objects in a bucket.
    pub is_in_cells: bool,
}

/// The servers that the cluster is built from. Every number is above zero.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Servers {
    pub replicas: ReplicaCount,
    /// The memory limit of each replica and gateway.
    pub memory_bytes: f64,
    /// The most data in one cell.
    pub cell_bytes: f64,
    /// The fraction of its capacity that a server may use.
    pub target: f64,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Estimate {
    pub cells: Count,
    pub gateways: Count,
    pub disk: Disk,
}

/// A number of cells or gateways.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Count {
    pub count: u64,
    pub bound_by: Resource,
    /// The number that each resource alone would need.
    pub needs: Vec<Need>,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct Need {
    pub resource: Resource,
    pub count: u64,
    /// The load of the whole cluster, and the limit of one server.
    pub used: u64,
    pub limit: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Disk {
    /// The state files of all replicas.
    pub bytes: u64,
    /// One copy of the data, as `status` shows its size.
    pub data_bytes: u64,
    /// The volumes of all replicas, so that the files fill them up to the target.
    pub volume_bytes: u64,
    /// What the cold store holds. Pieces are part of `volume_bytes`.
    pub cold_bytes: u64,
    /// The state files and the cold store.
    pub total_bytes: u64,
}

pub fn estimate(load: &Workload, servers: &Servers) -> Estimate {
    let connections = load.users * load.online;
    let rate = load.messages_per_day / SECONDS_PER_DAY * load.peak * costs::ENTRIES_PER_MESSAGE;
    let messages = (Resource::Messages, rate, f64::from(costs::SPARSE_MESSAGES_PER_S));
    let memory =
        |each: u64| (Resource::Memory, connections * each as f64, servers.memory_bytes * costs::SESSION_MEMORY_SHARE);
    let held = |limit: u32| (Resource::Connections, connections, f64::from(limit));
    let sealed =
        load.cold.map_or(0.0, |cold| load.messages_per_day * (load.years * DAYS_PER_YEAR - cold.after_days).max(0.0));
    let segments = sealed * (load.body_bytes * costs::COLD_BODY_SHARE + costs::COLD_BYTES);
    let pieces = load.cold.is_some_and(|cold| cold.is_in_cells).then_some(segments * costs::PIECES_OVERHEAD);
    let (data, cold) = (data_bytes(load, sealed), pieces.unwrap_or(segments));
    let disk = (Resource::Disk, data, servers.cell_bytes);
    let files = data * costs::FILE_OVERHEAD * f64::from(servers.replicas.get());
    // A gateway gets the leader's message rate: a leader does a gateway's work too.
    let per_gateway = [messages, held(costs::CONNECTIONS_PER_GATEWAY), memory(costs::CONNECTION_BYTES)];
    Estimate {
        cells: count(&[messages, held(costs::SESSIONS_PER_CELL), memory(costs::SESSION_BYTES), disk], servers.target),
        gateways: count(&per_gateway, servers.target),
        disk: Disk {
            bytes: files as u64,
            data_bytes: data as u64,
            volume_bytes: ((files + pieces.unwrap_or(0.0)) / servers.target) as u64,
            cold_bytes: cold as u64,
            total_bytes: (files + cold) as u64,
        },
    }
}

/// Conversations keep every message that is not `sealed`, and mailboxes only the recent ones.
fn data_bytes(load: &Workload, sealed: f64) -> f64 {
    let days = load.years * DAYS_PER_YEAR;
    let entries_per_day = load.messages_per_day * costs::ENTRIES_PER_MESSAGE;
    let kept = (load.users * MAILBOX_ENTRIES).clamp(entries_per_day, entries_per_day * MAILBOX_DAYS_MAX);
    let body = load.body_bytes * costs::BODY_SHARE;
    let mailboxes = kept.min(entries_per_day * days) * (body + costs::MAILBOX_BYTES);
    let dedupe = load.messages_per_day * days.min(DEDUPE_DAYS) * costs::DEDUPE_BYTES;
    (load.messages_per_day * days - sealed) * (body + costs::HISTORY_BYTES)
        + sealed * costs::SEALED_HOT_BYTES
        + dedupe
        + mailboxes
}

/// From the total load and one server's limit for each resource.
fn count(loads: &[(Resource, f64, f64)], target: f64) -> Count {
    let demands = loads.iter().map(|(resource, used, limit)| (*resource, used / limit));
    let (bound_by, demand) = highest(demands).expect("there is a resource");
    let need = |&(resource, used, limit): &(Resource, f64, f64)| Need {
        resource,
        count: count_for(used / limit, target),
        used: used.round() as u64,
        limit: limit as u64,
    };
    Count { count: count_for(demand, target), bound_by, needs: loads.iter().map(need).collect() }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SERVERS: Servers =
        Servers { replicas: ReplicaCount::Three, memory_bytes: 4e9, cell_bytes: 5e11, target: 0.8 };
    const LARGE: Workload = Workload {
        users: 5e8,
        online: 0.2,
        messages_per_day: 2e10,
        peak: 2.0,
        body_bytes: 100.0,
        years: 5.0,
        cold: None,
    };

    fn cells(load: Workload, servers: Servers) -> (u64, Resource) {
        let Count { count, bound_by, .. } = estimate(&load, &servers).cells;
        (count, bound_by)
    }

    #[test]
    fn each_resource_can_be_the_bound() {
        let short = Workload { years: 0.01, ..LARGE };
        assert_eq!(cells(LARGE, SERVERS).1, Resource::Disk);
        assert_eq!(cells(short, SERVERS), (834, Resource::Connections));
        assert_eq!(cells(short, Servers { memory_bytes: 3e8, ..SERVERS }).1, Resource::Memory);
        assert_eq!(cells(Workload { online: 0.0, years: 0.0, ..LARGE }, SERVERS), (322, Resource::Messages));
        let gateways = estimate(&LARGE, &SERVERS).gateways;
        assert_eq!((gateways.count, gateways.bound_by), (2_500, Resource::Connections));
    }

    #[test]
    fn a_body_is_stored_three_times_at_first_and_once_in_the_long_run() {
        let copies = |years: f64| {
            let bytes = |body_bytes| data_bytes(&Workload { years, body_bytes, ..LARGE }, 0.0);
            let stored = (bytes(101.0) - bytes(100.0)) / costs::BODY_SHARE;
            (stored / (LARGE.messages_per_day * years * DAYS_PER_YEAR) * 10.0).round()
        };
        assert_eq!([copies(0.001), copies(5.0)], [30.0, 10.0]);
    }

    #[test]
    fn with_a_bucket_the_model_is_bound_by_its_sessions_and_pieces_add_a_half() {
        let with =
            |is_in_cells| estimate(&Workload { cold: Some(Cold { after_days: 35.0, is_in_cells }), ..LARGE }, &SERVERS);
        let (bucket, pieces) = (with(false), with(true));

        assert_eq!((bucket.cells.count, bucket.cells.bound_by), (834, Resource::Connections));
        assert!(bucket.disk.total_bytes < 3_000_000_000_000_000, "{:?}", bucket.disk);
        assert_eq!(pieces.disk.cold_bytes * 100 / bucket.disk.cold_bytes / 5, 150 / 5);
    }

    #[test]
    fn no_load_needs_one_of_each() {
        let Estimate { cells, gateways, disk } =
            estimate(&Workload { users: 0.0, messages_per_day: 0.0, ..LARGE }, &SERVERS);
        assert_eq!((cells.count, gateways.count, disk.bytes), (1, 1, 0));
    }
}
