//! The limits of a gateway, and what it serves besides sessions.

use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use cell_types::{PathPrefix, TrustedProxies};

use crate::origins::Origins;
use crate::site::Site;
use crate::traces::Tracer;
use crate::transfers::Transfers;

/// Above the 600 s for which Google's load balancers keep an idle connection, which cannot be changed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(620);

/// Limits of one gateway.
#[derive(Debug, Clone)]
pub struct Options {
    /// WebSockets at a time; above, the handshake is answered 503.
    pub connections_max: usize,
    /// Connections that are not yet WebSockets; above, a new one is dropped at once, because even an answer costs. All clients of
    /// another replica may come at once, and whoever is dropped comes again.
    pub handshakes_max: usize,
    /// Connections of both kinds together, each of which is an open file; more are dropped.
    pub sockets_max: usize,
    /// Bytes of last answers that wait for their clients, of all connections together. Beyond it one with a long answer is dropped:
    /// requests have no session by which a user's could be counted.
    pub unread_bytes_max: usize,
    /// What is served beside WebSockets, if anything.
    pub site: Option<Arc<dyn Site>>,
    /// Serves uploads and downloads, if the cluster has a file store.
    pub transfers: Option<Arc<dyn Transfers>>,
    /// Whose pages may connect.
    pub origins: Origins,
    /// The key with which browsers subscribe to push notifications, for [`cell_protocol::Welcome`].
    pub vapid: Option<String>,
    /// Commands that one user may send in a second, by all connections to this gateway; any number if none.
    pub user_rate: Option<NonZeroU32>,
    /// Connections that may come from one address in a second; more are dropped at once. Any number if none.
    pub address_rate: Option<NonZeroU32>,
    /// Peers that may name the client whose address counts.
    pub trusted_proxies: TrustedProxies,
    /// Whether their connections may begin with a PROXY protocol header.
    pub proxy_protocol: bool,
    /// How long an HTTP connection stays open between requests, unless a new one needs its place.
    pub idle_timeout: Duration,
    /// Every path is also served below this one.
    pub path_prefix: PathPrefix,
    /// Records sampled commands.
    pub tracer: Option<Arc<dyn Tracer>>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            connections_max: cell_types::replica::CONNECTIONS_MAX as usize,
            handshakes_max: 10_000,
            sockets_max: usize::MAX,
            unread_bytes_max: 128 << 20,
            site: None,
            transfers: None,
            origins: Origins::Any,
            vapid: None,
            user_rate: None,
            address_rate: None,
            trusted_proxies: TrustedProxies::default(),
            proxy_protocol: false,
            idle_timeout: IDLE_TIMEOUT,
            path_prefix: PathPrefix::default(),
            tracer: None,
        }
    }
}
