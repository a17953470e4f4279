//! The contents of `/metrics`: counters, and values that are read at each scrape.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use cell_gateway::token::JwtKeys;
use cell_gateway::{CountersSnapshot, Gateway};
use cell_raft::seams::Volume;
use cell_raft::{Replica, Role, Status};
use cell_types::cold::ColdStatus;
use cell_types::compaction::{Compaction, Phase};
use cell_types::restore::BackupStatus;
use cell_types::{CellName, Timestamp};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::text::encode;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;
use tokio::sync::watch;
use tracing_appender::non_blocking::ErrorCounter;

use crate::chat::home::Home;
use crate::cluster::delivery::Dispatcher;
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
        Self { registry }.with(clients).with(Live { home, replica, dispatcher, volume, backups })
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
        if let Some(cold) = self.home.cold.status() {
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

/// Helpers for each metric type, so that the lists of metrics contain only names and values.
struct MetricWriter<'a> {
    encoder: DescriptorEncoder<'a>,
}

impl MetricWriter<'_> {
    fn gauge(&mut self, name: &str, help: &str, value: u64) -> fmt::Result {
        let gauge = ConstGauge::new(i64::try_from(value).unwrap_or(i64::MAX));
        let encoder = self.encoder.encode_descriptor(name, help, None, gauge.metric_type())?;
        gauge.encode(encoder)
    }

    fn counter(&mut self, name: &str, help: &str, value: u64) -> fmt::Result {
        let counter = ConstCounter::new(value);
        let encoder = self.encoder.encode_descriptor(name, help, None, counter.metric_type())?;
        counter.encode(encoder)
    }

    fn counters<L: EncodeLabelSet>(
        &mut self,
        name: &str,
        help: &str,
        values: impl IntoIterator<Item = (L, u64)>,
    ) -> fmt::Result {
        let kind = ConstCounter::new(0u64).metric_type();
        let mut encoder = self.encoder.encode_descriptor(name, help, None, kind)?;
        for (labels, value) in values {
            ConstCounter::new(value).encode(encoder.encode_family(&labels)?)?;
        }
        Ok(())
    }

    fn gauges<L: EncodeLabelSet>(
        &mut self,
        name: &str,
        help: &str,
        values: impl IntoIterator<Item = (L, u64)>,
    ) -> fmt::Result {
        let kind = ConstGauge::new(0i64).metric_type();
        let mut encoder = self.encoder.encode_descriptor(name, help, None, kind)?;
        for (labels, value) in values {
            ConstGauge::new(i64::try_from(value).unwrap_or(i64::MAX)).encode(encoder.encode_family(&labels)?)?;
        }
        Ok(())
    }

    fn seconds(&mut self, name: &str, help: &str, value: Duration) -> fmt::Result {
        let gauge = ConstGauge::new(value.as_secs_f64());
        let encoder = self.encoder.encode_descriptor(name, help, None, gauge.metric_type())?;
        gauge.encode(encoder)
    }

    fn compaction(&mut self, compaction: &Compaction) -> fmt::Result {
        self.gauge("state_file_bytes", "Disk space in bytes that the state file occupies.", compaction.file_bytes)?;
        self.gauge(
            "state_reclaimable_bytes",
            "Estimated bytes that deletions and range moves have freed inside the state file, and that a compaction would \
             return to the volume.",
            compaction.reclaimable_bytes,
        )?;
        let remaining = match compaction.phase {
            Phase::Copying { bytes_done, bytes_total } => bytes_total - bytes_done,
            Phase::Idle | Phase::Waiting => 0,
        };
        self.gauge(
            "compaction_remaining_bytes",
            "Uncompressed bytes that the running compaction has yet to copy; 0 if none is running.",
            remaining,
        )?;
        self.counters(
            "compactions",
            "Compactions of the state file since the replica started. `outcome` is `completed` or `failed`.",
            [([("outcome", "completed")], compaction.completed), ([("outcome", "failed")], compaction.failed)],
        )
    }

    fn cold(&mut self, cold: &ColdStatus) -> fmt::Result {
        let gauges = [
            ("cold_messages", "Number of sealed messages in the segments that the cell owns.", cold.messages),
            (
                "cold_bytes",
                "Bytes that the cold store holds for the cell's segments, with parity and garbage.",
                cold.bytes,
            ),
            ("cold_segments", "Number of segments that the cell owns.", cold.segments),
            ("cold_segments_degraded", "Number of the cell's segments that lack a piece.", cold.degraded),
            (
                "cold_failing",
                "1 if the cold store is unreachable or full, or a segment is damaged, else 0.",
                cold.problem.is_some().into(),
            ),
        ];
        let mut gauges = gauges.into_iter();
        gauges.try_for_each(|(name, help, value)| {
            self.gauge(name, &format!("{help} Present only at the leader, while cold storage is on."), value)
        })
    }

    fn backup(&mut self, backup: &BackupStatus, now: Timestamp) -> fmt::Result {
        self.seconds(
            "backup_lag_seconds",
            "Age in seconds of the oldest log entry that is not in the backup; 0 if there is none. Present only at the \
             leader, while backups are on.",
            Duration::from_millis(backup.lag_ms),
        )?;
        let Some(base_at) = backup.base_at else { return Ok(()) };
        self.seconds(
            "backup_base_age_seconds",
            "Age in seconds of the cell's newest complete base (snapshot) in the backup store. Present only at the \
             leader, once there is a base.",
            now.since(base_at),
        )
    }

    fn gateway(&mut self, counts: &CountersSnapshot) -> fmt::Result {
        self.gauge(
            "connections",
            "Number of open client connections that have a session: WebSockets, event streams and HTTP polls.",
            counts.connections,
        )?;
        self.gauge(
            "handshakes",
            "Number of open client connections without a session, such as those in the HTTP handshake or idle \
             between requests.",
            counts.handshakes,
        )?;
        self.counter(
            "connections_accepted",
            "Client connections admitted to a session, over WebSocket or HTTP.",
            counts.accepted,
        )?;
        self.counter("sessions_resumed", "Sessions that resumed from the client's cursor.", counts.resumed)?;
        self.counter(
            "sessions_fresh",
            "Sessions that started from a snapshot because the client had no usable cursor.",
            counts.fresh,
        )?;
        self.counter(
            "sessions_reopened",
            "Sessions that resubscribed at their home cell, for example after a failover or a range move, without \
             the client reconnecting.",
            counts.reopened,
        )?;
        self.counter("frames_in", "Protocol frames (JSON objects) received from clients.", counts.frames_in)?;
        self.counter("frames_out", "Protocol frames (JSON objects) sent to clients.", counts.frames_out)?;
        self.counter("client_bytes_in", "Bytes received from clients.", counts.bytes_in)?;
        self.counter("client_bytes_out", "Bytes sent to clients.", counts.bytes_out)?;
        let commands =
            counts.commands.iter().map(|(kind, outcome, count)| ([("command", *kind), ("outcome", *outcome)], *count));
        self.counters(
            "commands",
            "Client commands answered by this replica's gateway. `command` is the command type, such as `send`, and \
             `outcome` is `ok` or the name of the protocol error, such as `slow_down`.",
            commands,
        )?;
        let sheds = counts.refusals.iter().map(|(reason, count)| ([("reason", *reason)], *count));
        self.counters(
            "connections_shed",
            "Client connections rejected or dropped outside a session. `reason` is a limit (`handshakes_max`, \
             `connections_max`, `address_rate`), the replica's state (`not_ready`, `draining`), `bad_request`, \
             `timeout`, `gone` (the client disconnected) or `unread` (too much unread response data).",
            sheds,
        )?;
        let closes = counts.closes.iter().map(|(code, count)| ([("code", code.to_string())], *count));
        self.counters(
            "connections_closed",
            "Client sessions closed, by protocol close code (`code`). Code 0 means that the client disconnected or \
             the transport failed.",
            closes,
        )
    }

    fn replica(&mut self, status: &Status) -> fmt::Result {
        self.gauge(
            "raft_term",
            "Current Raft term as seen by this replica. It increases with each election.",
            status.term,
        )?;
        let roles = [Role::Leader, Role::Follower, Role::Candidate, Role::Learner, Role::Down];
        let roles = roles.map(|role| ([("role", name(role))], u64::from(status.role == role)));
        self.gauges(
            "raft_role",
            "1 for this replica's current Raft role and 0 for the others. `role` is `leader`, `follower`, \
             `candidate`, `learner` or `down`.",
            roles,
        )?;
        let cut_off = u64::from(status.is_cut_off);
        self.gauge(
            "raft_cut_off",
            "1 if this replica is a voter that has lost contact with its leader or with a quorum of its cell; \
             otherwise 0.",
            cut_off,
        )?;
        self.gauge(
            "state_damaged",
            "1 if this replica is running with a damaged state file; otherwise 0.",
            status.is_damaged.into(),
        )?;
        self.gauge("raft_last_log_index", "Index of the last entry in this replica's Raft log.", status.last_log)?;
        self.gauge(
            "raft_committed_index",
            "Index of the last Raft log entry that this replica knows to be committed.",
            status.committed,
        )?;
        self.gauge(
            "raft_applied_index",
            "Index of the last Raft log entry that this replica has applied to its state.",
            status.applied,
        )?;
        self.gauge(
            "raft_durable_index",
            "Index of the last Raft log entry included in a durable checkpoint on this replica.",
            status.durable,
        )?;
        self.gauge(
            "raft_log_bytes",
            "Size in bytes of the Raft log entries that this replica retains.",
            status.log_bytes,
        )?;
        let lags =
            status.members.iter().filter_map(|member| Some(([("replica", member.replica.to_string())], member.lag?)));
        self.gauges(
            "raft_follower_lag_entries",
            "Number of Raft log entries that a member has not yet acknowledged, reported by the leader. `replica` is \
             the member's name.",
            lags,
        )
    }
}

fn name(role: Role) -> &'static str {
    match role {
        Role::Leader => "leader",
        Role::Follower => "follower",
        Role::Candidate => "candidate",
        Role::Learner => "learner",
        Role::Down => "down",
    }
}
