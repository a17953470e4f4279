//! The options of the client port for browsers and reverse proxies.

use std::num::NonZeroU32;
use std::time::Duration;

use cell_gateway::Origins;
use cell_types::{Origin, PathPrefix, TrustedProxies};
use clap::Args;

use crate::process::site::Fallbacks;

#[derive(Debug, Clone, Args)]
pub struct HttpOptions {
    /// Browser origins that may connect, for example https://chat.example or https://*.chat.example. Clients that send no Origin header are
    /// always allowed. Default: any origin.
    #[arg(long, value_delimiter = ',', value_name = "ORIGIN")]
    pub origins: Vec<Origin>,
    /// IP addresses or CIDR ranges of proxies whose X-Forwarded-For header names the client, separated by commas.
    #[arg(long, env = "CHATCELLS_TRUSTED_PROXIES", value_name = "CIDR")]
    pub trusted_proxies: Option<TrustedProxies>,
    /// Accept a PROXY protocol header (version 1 or 2) from the trusted proxies.
    #[arg(long, env = "CHATCELLS_PROXY_PROTOCOL")]
    pub proxy_protocol: bool,
    /// Seconds for which an HTTP connection stays open between requests. Default: 620.
    #[arg(long, env = "CHATCELLS_IDLE_TIMEOUT_S", value_name = "SECONDS")]
    pub idle_timeout_s: Option<NonZeroU32>,
    /// Also serve every path below this one, for a proxy that does not strip it.
    #[arg(long, env = "CHATCELLS_PATH_PREFIX", value_name = "PATH")]
    pub path_prefix: Option<PathPrefix>,
    /// Client ports of other replicas on this machine, separated by commas. The chat page uses them if this process is removed.
    #[arg(long, env = "CHATCELLS_FALLBACK_PORTS", value_delimiter = ',', value_name = "PORT")]
    pub fallback_ports: Vec<u16>,
}

impl HttpOptions {
    pub(crate) fn fallbacks(&self, own_port: u16) -> Fallbacks {
        Fallbacks { own_port, ports: self.fallback_ports.clone(), any_origin: self.origins.is_empty() }
    }

    /// The gateway's default options, with these applied.
    pub(crate) fn gateway_options(&self) -> cell_gateway::Options {
        let trusted_proxies = self.trusted_proxies.clone().unwrap_or_default();
        if self.proxy_protocol && trusted_proxies.is_empty() {
            tracing::warn!("spec.http.proxyProtocol has no effect until spec.http.trustedProxies lists your proxies");
        }
        let defaults = cell_gateway::Options::default();
        cell_gateway::Options {
            origins: Origins::new(self.origins.clone()),
            trusted_proxies,
            proxy_protocol: self.proxy_protocol,
            idle_timeout: self.idle_timeout_s.map_or(defaults.idle_timeout, |s| Duration::from_secs(s.get().into())),
            path_prefix: self.path_prefix.clone().unwrap_or_default(),
            ..defaults
        }
    }
}
