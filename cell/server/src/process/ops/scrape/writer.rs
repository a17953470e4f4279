//! The names and descriptions of the metrics that are read at each scrape.

use std::fmt;
use std::time::Duration;

use cell_gateway::CountersSnapshot;
use cell_raft::{Role, Status};
use cell_types::Timestamp;
use cell_types::cold::ColdStatus;
use cell_types::compaction::{Compaction, Phase};
use cell_types::restore::BackupStatus;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet, EncodeMetric};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;

use crate::common::workers::WorkerStatus;

/// Helpers for each metric type, so that the lists of metrics contain only names and values.
pub(super) struct MetricWriter<'a> {
    pub(super) encoder: DescriptorEncoder<'a>,
}

impl MetricWriter<'_> {
    pub(super) fn gauge(&mut self, name: &str, help: &str, value: u64) -> fmt::Result {
        let gauge = ConstGauge::new(i64::try_from(value).unwrap_or(i64::MAX));
        let encoder = self.encoder.encode_descriptor(name, help, None, gauge.metric_type())?;
        gauge.encode(encoder)
    }

    pub(super) fn counter(&mut self, name: &str, help: &str, value: u64) -> fmt::Result {
        let counter = ConstCounter::new(value);
        let encoder = self.encoder.encode_descriptor(name, help, None, counter.metric_type())?;
        counter.encode(encoder)
    }

    pub(super) fn counters<L: EncodeLabelSet>(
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

    pub(super) fn gauges<L: EncodeLabelSet>(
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

    pub(super) fn seconds(&mut self, name: &str, help: &str, value: Duration) -> fmt::Result {
        let gauge = ConstGauge::new(value.as_secs_f64());
        let encoder = self.encoder.encode_descriptor(name, help, None, gauge.metric_type())?;
        gauge.encode(encoder)
    }

    pub(super) fn workers(&mut self, workers: &[WorkerStatus]) -> fmt::Result {
        let each = |value: fn(&WorkerStatus) -> u64| workers.iter().map(move |it| ([("worker", it.name)], value(it)));
        let help = "1 while this replica leads and runs the background task that `worker` names, else 0.";
        self.gauges("worker_running", help, each(|it| it.is_running.into()))?;
        let help =
            "1 if the last three passes of a periodic background task have failed, else 0. The log has the error.";
        self.gauges("worker_failing", help, each(|it| it.is_failing.into()))?;
        self.counters("worker_failures", "Failed passes of a periodic background task.", each(|it| it.failures))
    }

    pub(super) fn compaction(&mut self, compaction: &Compaction) -> fmt::Result {
        self.gauge("state_file_bytes", "Disk space in bytes that the state file occupies.", compaction.file_bytes)?;
        self.gauge(
            "state_reclaimable_bytes",
            "Estimated bytes that deletions and range moves have freed inside the state file, and that a compaction would \
             return to the volume.",
            compaction.reclaimable_bytes,
        )?;
        self.gauge(
            "unwiped_seconds",
            "Seconds since the start of the last wipe. Data that was deleted since may still be on the volume.",
            compaction.unwiped_s,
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

    pub(super) fn cold(&mut self, cold: &ColdStatus) -> fmt::Result {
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

    pub(super) fn backup(&mut self, backup: &BackupStatus, now: Timestamp) -> fmt::Result {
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

    pub(super) fn gateway(&mut self, counts: &CountersSnapshot) -> fmt::Result {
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

    pub(super) fn replica(&mut self, status: &Status) -> fmt::Result {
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
