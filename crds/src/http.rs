//! `spec.http`: the client port behind a reverse proxy or a load balancer.
#![allow(unreachable_pub, reason = "the schema's derive repeats each type inside a function")]

use std::num::NonZeroU32;

use cell_types::{PathPrefix, TrustedProxies};
use planner::Desired;
use serde::{Deserialize, Serialize};

const TRUSTED_PROXIES: &str = "CHATCELLS_TRUSTED_PROXIES";
const PROXY_PROTOCOL: &str = "CHATCELLS_PROXY_PROTOCOL";
const IDLE_TIMEOUT_S: &str = "CHATCELLS_IDLE_TIMEOUT_S";
const PATH_PREFIX: &str = "CHATCELLS_PATH_PREFIX";

/// Settings of the client port for reverse proxies and load balancers.
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Http {
    /// IP addresses or CIDR ranges of your proxies, for example `[10.0.0.0/8]`. Their `X-Forwarded-For` header
    /// determines the client address that `limits.addressRate` counts. Default: none.
    #[cfg_attr(
        feature = "kube",
        schemars(
            with = "Option<Vec<String>>",
            length(max = 1000),
            inner(regex(pattern = "^[0-9A-Fa-f.:]+(/[0-9]{1,3})?$"))
        )
    )]
    pub trusted_proxies: Option<TrustedProxies>,
    /// Accepts a PROXY protocol header (version 1 or 2) on connections from `trustedProxies`, before TLS.
    /// Default: false.
    pub proxy_protocol: Option<bool>,
    /// Seconds for which an HTTP connection stays open between requests. Set it above the time for which your proxy
    /// keeps idle connections. Idle connections are closed earlier if new ones need the room. Default: 620.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1)))]
    pub idle_timeout_s: Option<NonZeroU32>,
    /// A path under which the page and the protocol are also served, for example `/chat`. Only needed for a proxy that
    /// does not strip the prefix. Default: none.
    #[cfg_attr(
        feature = "kube",
        schemars(with = "Option<String>", length(max = 200), regex(pattern = "^(/[A-Za-z0-9._~-]+)*/?$"))
    )]
    pub path_prefix: Option<PathPrefix>,
}

impl Http {
    /// Sets the fields that have a value.
    pub(crate) fn apply(self, desired: &mut Desired) {
        desired.environment.set(TRUSTED_PROXIES, self.trusted_proxies);
        desired.environment.set(PROXY_PROTOCOL, self.proxy_protocol);
        desired.environment.set(IDLE_TIMEOUT_S, self.idle_timeout_s);
        desired.environment.set(PATH_PREFIX, self.path_prefix);
    }
}

impl From<&Desired> for Http {
    fn from(desired: &Desired) -> Self {
        Self {
            trusted_proxies: desired.environment.get(TRUSTED_PROXIES),
            proxy_protocol: desired.environment.get(PROXY_PROTOCOL),
            idle_timeout_s: desired.environment.get(IDLE_TIMEOUT_S),
            path_prefix: desired.environment.get(PATH_PREFIX),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_field_survives_the_environment() {
        for spec in [
            json!({"trustedProxies": ["10.0.0.0/8", "::1"], "proxyProtocol": true, "idleTimeoutS": 75, "pathPrefix": "/chat"}),
            json!({"trustedProxies": [], "proxyProtocol": false, "pathPrefix": ""}),
        ] {
            let http: Http = serde_json::from_value(spec).unwrap();
            let mut desired = Desired::default_of("local".parse().unwrap());
            http.clone().apply(&mut desired);
            assert_eq!(Http::from(&desired), http);
            assert_eq!(serde_json::from_value::<Http>(json!(http)).unwrap(), http);
        }
    }
}
