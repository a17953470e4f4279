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
    /// The most concurrent WebSockets. Further handshakes get a 503.
    pub connections_max: usize,
    /// The most connections that are not yet WebSockets. Further ones are dropped immediately, because even a response
    /// has a cost. All clients of another replica may arrive at once, and a dropped client reconnects.
    pub handshakes_max: usize,
    /// The most connections of both kinds together, each of which is an open file. Further ones are dropped.
    pub sockets_max: usize,
    /// The most bytes of final responses that clients have not read yet, over all connections. Beyond it, a connection
    /// with a large response is dropped. The limit is global because requests have no session by which to count per
    /// user.
    pub unread_bytes_max: usize,
    /// What is served beside WebSockets, if anything.
    pub site: Option<Arc<dyn Site>>,
    /// Serves uploads and downloads, if the cluster has a file store.
    pub transfers: Option<Arc<dyn Transfers>>,
    /// The origins whose pages may connect.
    pub origins: Origins,
    /// The key with which browsers subscribe to push notifications, for [`cell_protocol::Welcome`].
    pub vapid: Option<String>,
    /// The same for each further app.
    pub vapids: std::collections::BTreeMap<String, String>,
    /// The commands per second that one user may send, over all connections to this gateway. Unlimited if `None`.
    pub user_rate: Option<NonZeroU32>,
    /// The connections per second that one address may open. Further ones are dropped immediately. Unlimited if `None`.
    pub address_rate: Option<NonZeroU32>,
    /// The proxies that may state the client's address.
    pub trusted_proxies: TrustedProxies,
    /// Whether their connections may begin with a PROXY protocol header.
    pub proxy_protocol: bool,
    /// How long an HTTP connection stays open between requests, unless it is evicted for a new one.
    pub idle_timeout: Duration,
    /// Every path is also served under this prefix.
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
            vapids: std::collections::BTreeMap::new(),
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
