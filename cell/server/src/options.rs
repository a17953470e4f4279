//! What a replica's process is told by the planner that starts it.

use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::str::FromStr;

use cell_types::{CellName, Claim, ClusterId, Incarnation, KeepDays, Origin, ReplicaName, VolumeId};
use clap::Args;

use crate::os::key_set::KeySet;

/// Two parts of openraft log as errors what they also return, and what is none here: a call that meets the end of the process, and a
/// change of members by a leader that has lost its majority.
const LOG_FILTER: &str = "info,openraft=error,openraft::raft::stream_append=off,openraft::raft::api::management=off";

/// Flags of one replica.
#[derive(Debug, Clone, Args)]
pub struct Options {
    /// The cluster this replica belongs to.
    #[arg(long)]
    pub cluster: ClusterId,
    /// The cell this replica belongs to.
    #[arg(long)]
    pub cell: CellName,
    /// Which cell of that name: raised when it goes on without most of its replicas.
    #[arg(long, value_parser = parse_incarnation, default_value = "1")]
    pub incarnation: Incarnation,
    /// The volume that this incarnation goes on from, because those of most replicas are lost for good; told to every replica.
    #[arg(long, value_name = "VOLUME")]
    pub recover: Option<VolumeId>,
    /// Who owns ranges whose moves that volume may not know of. One that is this cell's and is not on it begins empty.
    #[arg(long, value_name = "START-END=CELL@EPOCH", value_delimiter = ',', requires = "recover")]
    pub recover_claims: Vec<Claim>,
    /// This replica's slot, for example c0-1.
    #[arg(long)]
    pub replica: ReplicaName,
    /// Folder of this replica's files; created if missing.
    #[arg(long)]
    pub data: PathBuf,
    /// Where clients connect.
    #[arg(long, default_value = "127.0.0.1:8080")]
    pub client: SocketAddr,
    /// Where other replicas connect.
    #[arg(long)]
    pub peer: SocketAddr,
    /// Where a planner connects (gRPC).
    #[arg(long)]
    pub admin: SocketAddr,
    /// Where health and metrics are served (HTTP).
    #[arg(long)]
    pub metrics: SocketAddr,
    /// Every slot of the cell with its peer address, this one included: c0-0=127.0.0.1:7000,c0-1=…; names are resolved at each dial.
    #[arg(long, value_delimiter = ',', required = true)]
    pub peers: Vec<PeerAddress>,
    /// Replicas of other cells, from which this one learns of all the others: c1-0=127.0.0.1:7100,…; none for the first cell.
    /// Those of its own cell do not count.
    #[arg(long, value_delimiter = ',')]
    pub seeds: Vec<PeerAddress>,
    /// File with the token that calls between this cluster's processes and from its planner carry.
    #[arg(long)]
    pub peer_token: PathBuf,
    /// File with the secret that signs users' tokens (HS256).
    #[arg(long, required_unless_present = "token_jwks")]
    pub token_key: Option<PathBuf>,
    /// Public keys that sign users' tokens (RS256, ES256, EdDSA) in place of the secret: a JSON Web Key Set in a file or at
    /// https://…, which is read again now and then.
    #[arg(long)]
    pub token_jwks: Option<KeySet>,
    /// Required `iss` of users' tokens.
    #[arg(long)]
    pub token_issuer: Option<String>,
    /// Required `aud` of users' tokens.
    #[arg(long)]
    pub token_audience: Option<String>,
    /// Anybody may sign in on the chat page under any name: for one's own machine.
    #[arg(long, requires = "token_key", conflicts_with = "token_jwks")]
    pub sign_in: bool,
    /// File with the settings of push providers (JSON): devices of users who are away are told through them. See
    /// docs/operations.md.
    #[arg(long, value_name = "FILE")]
    pub push: Option<PathBuf>,
    /// Certificate of the clients' port (PEM, with its intermediate ones): clients speak TLS then. Read again when it is renewed.
    #[arg(long, requires = "tls_key")]
    pub tls_certificate: Option<PathBuf>,
    /// The certificate's key (PEM).
    #[arg(long, requires = "tls_certificate")]
    pub tls_key: Option<PathBuf>,
    /// Connections that this process takes at most.
    #[arg(long, default_value_t = cell_types::replica::CONNECTIONS_MAX as usize)]
    pub connections_max: usize,
    /// Connections of one user at one time.
    #[arg(long, default_value = "64")]
    pub user_connections_max: NonZeroU32,
    /// Commands that one user may send to this process in a second, with bursts of ten times as many; any number by default.
    #[arg(long)]
    pub user_rate: Option<NonZeroU32>,
    /// Messages that may go into one conversation in a second, likewise.
    #[arg(long)]
    pub conversation_rate: Option<NonZeroU32>,
    /// Connections that may come to this process from one address in a second, likewise. Clients behind a proxy share its address.
    #[arg(long)]
    pub address_rate: Option<NonZeroU32>,
    /// Whose web pages may connect, for example https://chat.example; any by default. Programs that are no browsers always may.
    #[arg(long, value_delimiter = ',', value_name = "ORIGIN")]
    pub origins: Vec<Origin>,
    /// Megabytes per second at which ranges are copied to another cell. Without it: 10, and less while that cell is busy.
    #[arg(long)]
    pub move_rate_mb: Option<u64>,
    /// Days for which messages of direct conversations are kept, at least 40. The leader's word counts.
    #[arg(long, value_name = "DAYS", default_value_t)]
    pub keep_direct_days: KeepDays,
    /// The same for groups.
    #[arg(long, value_name = "DAYS", default_value_t)]
    pub keep_group_days: KeepDays,
    /// Raft heartbeat in milliseconds; elections time out after 3 to 6 of them.
    #[arg(long, default_value_t = 75)]
    pub heartbeat_ms: u64,
    /// Log filter, for example info or cell_raft=debug. openraft tells people on call little that this process does not.
    #[arg(long, default_value = LOG_FILTER)]
    pub log: String,
    /// How log lines look.
    #[arg(long, value_enum, default_value_t = LogFormat::Text)]
    pub log_format: LogFormat,
    /// End when the parent process ends, which has this id (the local cluster's replicas).
    #[arg(long, value_name = "PID")]
    pub die_with_parent: Option<u32>,
}

/// How log lines look.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum LogFormat {
    Text,
    Json,
}

/// A slot and where its process listens for peers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerAddress {
    pub replica: ReplicaName,
    /// `host:port`.
    pub address: String,
}

impl FromStr for PeerAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (replica, address) =
            text.split_once('=').ok_or("expected slot=host:port, for example c0-0=127.0.0.1:7000")?;
        let replica = replica.parse().map_err(|error| format!("{error}"))?;
        let port = address.rsplit_once(':').map(|(_, port)| port);
        if port.and_then(|port| port.parse::<u16>().ok()).is_none() {
            return Err(format!("`{address}` is not host:port"));
        }
        Ok(Self { replica, address: address.to_owned() })
    }
}

fn parse_incarnation(text: &str) -> Result<Incarnation, std::num::ParseIntError> {
    text.parse().map(Incarnation::new)
}
