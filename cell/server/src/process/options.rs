//! The flags of a replica, and those that it shares with a gateway without storage.

mod api;
mod application;
mod backup;
mod cold;
mod files;
mod gateway;
mod http;
mod tokens;

use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::path::PathBuf;

use cell_types::{CellName, Claim, ClusterId, Incarnation, KeepDays, ReplicaName, VolumeId};
use clap::Args;

use self::api::ApiOptions;
use self::application::ApplicationOptions;
use self::backup::BackupOptions;
use self::cold::ColdOptions;
use self::files::FileOptions;
pub use self::gateway::GatewayOptions;
use self::http::HttpOptions;
use self::tokens::TokenOptions;
use crate::process::os::peer_address::PeerAddress;

/// Two parts of openraft log errors that they also return, and that are expected here: a call during the exit of the
/// process, and a membership change by a leader that has lost its quorum.
const LOG_FILTER: &str = "info,openraft=error,openraft::raft::stream_append=off,openraft::raft::api::management=off";

/// Flags of one replica.
#[derive(Debug, Clone, Args)]
pub struct Options {
    /// Name of the cell (shard) that this replica belongs to, for example c0.
    #[arg(long)]
    pub cell: CellName,
    /// Incarnation of the cell. Each recovery from a permanent loss of quorum increments it.
    #[arg(long, value_parser = parse_incarnation, default_value = "1")]
    pub incarnation: Incarnation,
    /// ID of the surviving volume to recover this incarnation from after a permanent loss of quorum. Pass it to every
    /// replica of the cell.
    #[arg(long, value_name = "VOLUME")]
    pub recover: Option<VolumeId>,
    /// Current owners of ranges whose moves the recovered volume may have missed. A range that is assigned to this cell
    /// but absent from the volume starts empty.
    #[arg(long, value_name = "START-END=CELL@EPOCH", value_delimiter = ',', requires = "recover")]
    pub recover_claims: Vec<Claim>,
    /// Name of this replica, for example c0-1.
    #[arg(long)]
    pub replica: ReplicaName,
    /// Data directory of this replica. It is created if it does not exist.
    #[arg(long)]
    pub data: PathBuf,
    /// Listen address for other replicas.
    #[arg(long)]
    pub peer: SocketAddr,
    /// Peer addresses of all replicas of the cell, including this one: c0-0=127.0.0.1:7000,c0-1=… Host names are
    /// resolved on every connection attempt.
    #[arg(long, value_delimiter = ',', required = true)]
    pub peers: Vec<PeerAddress>,
    /// Replicas of other cells through which this replica discovers the rest of the cluster: c1-0=127.0.0.1:7100,… The
    /// first cell needs none. Replicas of this replica's own cell are ignored.
    #[arg(long, value_delimiter = ',')]
    pub seeds: Vec<PeerAddress>,
    #[command(flatten)]
    pub common: CommonOptions,
    #[command(flatten)]
    pub backup: BackupOptions,

    #[command(flatten)]
    pub cold: ColdOptions,
    #[command(flatten)]
    pub application: ApplicationOptions,
    #[command(flatten)]
    pub api: ApiOptions,
    /// Maximum number of concurrent connections per user.
    #[arg(long, default_value = "64")]
    pub user_connections_max: NonZeroU32,
    /// Maximum messages per second per conversation, with bursts of ten times as many. Default: unlimited.
    #[arg(long)]
    pub conversation_rate: Option<NonZeroU32>,
    /// Maximum megabytes of messages and files per user and day (UTC) in this cell. A message counts once for each
    /// mailbox that stores it. Default: unlimited.
    #[arg(long, env = "CHATCELLS_USER_DAILY_MB")]
    pub user_daily_mb: Option<NonZeroU32>,
    /// Fixed rate at which ranges are copied to another cell, in megabytes per second. Default: adaptive, normally 10
    /// and down to 2 while the target cell is busy.
    #[arg(long)]
    pub move_rate_mb: Option<u64>,
    /// Retention period for messages in direct conversations, in days (at least 40). The leader's value applies to the
    /// whole cell.
    #[arg(long, value_name = "DAYS", default_value_t)]
    pub keep_direct_days: KeepDays,
    /// Retention period for messages in groups, in days (at least 40). The leader's value applies to the whole cell.
    #[arg(long, value_name = "DAYS", default_value_t)]
    pub keep_group_days: KeepDays,
    /// Raft heartbeat interval in milliseconds. The election timeout is 3 to 6 intervals.
    #[arg(long, default_value_t = 75)]
    pub heartbeat_ms: u64,
}

/// Flags of every process that serves clients.
#[derive(Debug, Clone, Args)]
pub struct CommonOptions {
    /// ID of the cluster that this process belongs to.
    #[arg(long)]
    pub cluster: ClusterId,
    /// Listen address for clients (WebSocket and HTTP).
    #[arg(long, default_value = "127.0.0.1:8080")]
    pub client: SocketAddr,
    /// Listen address for the admin API (gRPC), which the operator and chatctl use.
    #[arg(long)]
    pub admin: SocketAddr,
    /// Listen address for health checks and metrics (HTTP).
    #[arg(long)]
    pub metrics: SocketAddr,
    /// File with the shared token that authenticates peer connections and admin API calls. It is reloaded every
    /// second, together with the files for mutual TLS in the same directory. See docs/operations/key-rotation.md.
    #[arg(long)]
    pub peer_token: PathBuf,
    #[command(flatten)]
    pub tokens: TokenOptions,
    #[command(flatten)]
    pub http: HttpOptions,
    #[command(flatten)]
    pub files: FileOptions,
    /// JSON file with the push provider settings. Enables push notifications for offline users. See
    /// docs/guides/push.md.
    #[arg(long, value_name = "FILE")]
    pub push: Option<PathBuf>,
    /// PEM file with the certificate chain for the client port. Enables TLS for clients. The file is reloaded when it
    /// changes.
    #[arg(long, requires = "tls_key")]
    pub tls_certificate: Option<PathBuf>,
    /// PEM file with the certificate's private key.
    #[arg(long, requires = "tls_certificate")]
    pub tls_key: Option<PathBuf>,
    /// Maximum number of client connections to this process.
    #[arg(long, default_value_t = cell_types::replica::CONNECTIONS_MAX as usize)]
    pub connections_max: usize,
    /// Maximum commands per second per user on this process, with bursts of ten times as many. Default: unlimited.
    #[arg(long)]
    pub user_rate: Option<NonZeroU32>,
    /// Maximum new connections per second per IP address on this process, with bursts of ten times as many.
    /// Default: unlimited.
    #[arg(long)]
    pub address_rate: Option<NonZeroU32>,
    /// Log filter, for example `info` or `cell_raft=debug`. The default hides openraft messages that duplicate the
    /// replica's own.
    #[arg(long, env = "CHATCELLS_LOG", default_value = LOG_FILTER)]
    pub log: String,
    /// Format of log lines.
    #[arg(long, value_enum, default_value_t = LogFormat::Text)]
    pub log_format: LogFormat,
    /// Exit when the parent process, which has this ID, exits. Used for the processes of a local cluster.
    #[arg(long, value_name = "PID")]
    pub die_with_parent: Option<u32>,
}

/// Format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum LogFormat {
    Text,
    Json,
}

fn parse_incarnation(text: &str) -> Result<Incarnation, std::num::ParseIntError> {
    text.parse().map(Incarnation::new)
}
