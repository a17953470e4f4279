//! The contents of `/metrics`: counters, and values that are read at each scrape.

mod writer;

use std::fmt;
use std::sync::Arc;

use cell_gateway::Gateway;
use cell_gateway::token::JwtKeys;
use cell_raft::Replica;
use cell_raft::seams::Volume;
use cell_types::CellName;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::encoding::text::encode;
use prometheus_client::registry::Registry;
use tokio::sync::watch;
use tracing_appender::non_blocking::ErrorCounter;

use self::writer::MetricWriter;
use crate::chat::delivery::Dispatcher;
use crate::chat::home::Home;
use crate::common::workers::Workers;
use crate::durability::backup::Backups;
use crate::process::assembly::{Assembly, GatewayAssembly};
use crate::process::os::tls::Validity;

/// Writes the metrics of this process.
pub struct Scrape {
    registry: Registry,
}

impl Scrape {
    /// `certificate` is that of the client port, if it has one.
    pub fn new(
        assembly: &Assembly,
        lines_dropped: ErrorCounter,
        certificate: Option<watch::Receiver<Option<Validity>>>,
    ) -> Self {
        let Assembly { gateway, home, replica, dispatcher, volume, token_keys, meters, backups, .. } = assembly.clone();
        let mut registry = Registry::with_prefix("chatcells");
        meters.register(&mut registry);
        assembly.subscriptions.register(&mut registry);
        let clients = Clients { gateway, token_keys, lines_dropped, certificate };
        Self { registry }.with(clients).with(Live {
            home,
            replica,
            dispatcher,
            volume,
            backups,
            workers: assembly.workers.clone(),
        })
    }

    /// Like [`Self::new`], without the metrics of a replica.
    pub fn of_gateway(
        assembly: &GatewayAssembly,
        lines_dropped: ErrorCounter,
        certificate: Option<watch::Receiver<Option<Validity>>>,
    ) -> Self {
        let mut registry = Registry::with_prefix("chatcells");
        assembly.meters.register_delivery(&mut registry);
        let (gateway, token_keys) = (assembly.gateway.clone(), assembly.token_keys.clone());
        Self { registry }.with(Clients { gateway, token_keys, lines_dropped, certificate })
    }

    /// Adds the metrics of another component.
    #[must_use]
    pub fn with(mut self, collector: impl Collector) -> Self {
        self.registry.register_collector(Box::new(collector));
        self
    }

    /// In the OpenMetrics text format.
    pub fn text(&self) -> Result<String, fmt::Error> {
        let mut text = String::new();
        encode(&mut text, &self.registry)?;
        Ok(text)
    }
}

/// The values that each scrape reads from every process that serves clients.
struct Clients {
    gateway: Arc<Gateway>,
    token_keys: JwtKeys,
    lines_dropped: ErrorCounter,
    certificate: Option<watch::Receiver<Option<Validity>>>,
}

impl fmt::Debug for Clients {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Clients")
    }
}

impl Collector for Clients {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> Result<(), fmt::Error> {
        let mut write = MetricWriter { encoder };
        write.gateway(&self.gateway.counters())?;
        let is_keyless = u64::from(self.token_keys.is_empty());
        write.gauge(
            "token_keys_missing",
            "1 if this replica has no key to verify user tokens with, so clients cannot sign in; otherwise 0.",
            is_keyless,
        )?;
        if let Some(Validity { start, end }) = self.certificate.as_ref().and_then(|validity| *validity.borrow()) {
            write.gauge(
                "certificate_start_time_seconds",
                "Start of the validity period of the client port's TLS certificate, in seconds since the Unix epoch. \
                 Present only when TLS is enabled.",
                start,
            )?;
            write.gauge(
                "certificate_end_time_seconds",
                "Expiry time of the client port's TLS certificate, in seconds since the Unix epoch. Present only \
                 when TLS is enabled.",
                end,
            )?;
        }
        let dropped = self.lines_dropped.dropped_lines() as u64;
        write.counter(
            "log_lines_dropped",
            "Log lines dropped because standard error was not read fast enough.",
            dropped,
        )
    }
}

/// The values that each scrape reads from a replica.
struct Live {
    home: Arc<Home>,
    replica: Replica,
    dispatcher: Arc<Dispatcher>,
    volume: Arc<dyn Volume>,
    backups: Arc<Backups>,
    workers: Arc<Workers>,
}

impl fmt::Debug for Live {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Live")
    }
}

impl Collector for Live {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> Result<(), fmt::Error> {
        let mut write = MetricWriter { encoder };
        let home = self.home.stats();
        write.gauge(
            "home_sessions",
            "Number of sessions, on any gateway, that are subscribed to this replica as the leader of their home \
             cell.",
            home.sessions as u64,
        )?;
        write.gauge(
            "home_acks_waiting",
            "Number of devices whose acks are buffered at the leader and not yet written to the Raft log.",
            home.acks_waiting as u64,
        )?;
        let waiting = home.pushes_waiting as u64;
        write.gauge(
            "pushes_waiting",
            "Number of users for whom the leader has scheduled a push notification check or retry.",
            waiting,
        )?;
        write.replica(&self.replica.status().borrow())?;
        write.workers(&self.workers.statuses())?;
        let now = self.replica.time();
        if let Some(ahead) = self.replica.read(|state| state.log_time().since(now)) {
            write.gauge(
                "log_time_ahead_seconds",
                "Seconds by which the cell's log time is ahead of the median of its voters' clocks; 0 if it is not \
                 ahead.",
                ahead.as_secs(),
            )?;
        }
        if let Some(backup) = self.backups.status() {
            write.backup(&backup, now)?;
        }
        if let Some(cold) = self.home.leader.cold.status() {
            write.cold(&cold)?;
        }
        let off = self.replica.clock_offset().as_secs();
        write.gauge(
            "clock_offset_seconds",
            "Absolute difference in seconds between this machine's clock and the median of the voters' clocks.",
            off,
        )?;
        if let Some(space) = self.volume.space() {
            write.gauge(
                "volume_size_bytes",
                "Total size in bytes of the file system that holds this replica's data directory.",
                space.size_bytes,
            )?;
            write.gauge(
                "volume_used_bytes",
                "Used space in bytes, including reserved blocks, on the file system that holds this replica's data \
                 directory.",
                space.used_bytes,
            )?;
        }
        if let Some(compaction) = self.replica.compaction() {
            write.compaction(&compaction)?;
        }
        let backlogs = self.dispatcher.backlogs();
        let label =
            |cell: Option<&CellName>| [("cell", cell.map_or_else(|| "unknown".to_owned(), CellName::to_string))];
        let waiting = backlogs.iter().map(|backlog| (label(backlog.cell.as_ref()), backlog.waiting as u64));
        write.gauges(
            "courier_waiting",
            "Cross-cell delivery backlog at the leader, as the number of pairs of user and conversation that are \
             queued or in flight. `cell` is the destination cell, or `unknown` if the user's home cell is not known.",
            waiting,
        )?;
        let stalled = backlogs.iter().map(|backlog| (label(backlog.cell.as_ref()), backlog.stalled.as_secs()));
        write.gauges(
            "courier_stalled_seconds",
            "Seconds for which the destination cell has accepted none of the cross-cell deliveries that wait for it; \
             0 while deliveries succeed. `cell` is the destination cell, or `unknown` if the user's home cell is not \
             known.",
            stalled,
        )?;
        // This also works on a replica that is waiting for a quorum.
        if let Some(holdings) = self.replica.holdings() {
            write.gauge("ranges", "Number of ranges that this replica's cell owns.", holdings.ranges.len() as u64)?;
            let frozen = holdings.transfers.outgoing.iter().filter(|outgoing| outgoing.is_frozen).count();
            write.gauge(
                "ranges_frozen",
                "Number of this cell's ranges that are frozen for the cutover of a move. Commands for a frozen range \
                 wait until the cutover finishes.",
                frozen as u64,
            )?;
        }
        if let Some(due) = self.replica.read(|state| state.backlog_len()) {
            write.gauge(
                "courier_due",
                "Cross-cell delivery backlog for all destination cells in the replicated state, as the number of \
                 pairs of user and conversation. Followers report it too.",
                due as u64,
            )?;
        }
        if let Some(stats) = self.replica.read(|state| state.stats()) {
            write.gauge(
                "state_rows_changed",
                "Number of changed rows in memory that no checkpoint has written yet.",
                stats.rows_changed as u64,
            )?;
            write.gauge(
                "state_rows_cached",
                "Number of rows that a checkpoint has written and that remain cached in memory.",
                stats.rows_clean as u64,
            )?;
            write.gauge(
                "state_command_bytes_changed",
                "Approximate size in bytes of the commands that produced the changed rows not yet written by a \
                 checkpoint.",
                stats.bytes_changed,
            )?;
            write.gauge(
                "state_command_bytes_cached",
                "Approximate size in bytes of the commands that produced the rows cached in memory.",
                stats.bytes_clean,
            )?;
        }
        Ok(())
    }
}
