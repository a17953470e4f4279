//! `GET /v1/gateways`: where the chat page can reconnect when a local scale-in removes the process that served it.

use cell_gateway::site::Request;
use serde::Serialize;

use super::{is_local, split_host};

/// Other client ports on this machine. Empty on Kubernetes, where one Service covers all cells.
#[derive(Debug, Default)]
pub(crate) struct Fallbacks {
    pub(crate) own_port: u16,
    pub(crate) ports: Vec<u16>,
    /// `spec.origins` is unset. Otherwise the other ports refuse this page, which can only link to them.
    pub(crate) any_origin: bool,
}

#[derive(Debug, PartialEq, Eq, Serialize)]
pub(super) struct Gateways {
    urls: Vec<String>,
    any_origin: bool,
}

impl Fallbacks {
    /// Lists nothing for a browser behind a proxy or a forwarded port, to which these ports may mean other programs.
    pub(super) fn seen_by(&self, request: &Request<'_>) -> Gateways {
        let urls = match request.host.map(split_host) {
            Some((name, Some(port))) if port == self.own_port && is_local(request) && !request.is_proxied => {
                let others = self.ports.iter().filter(|other| **other != port);
                others.map(|other| format!("http://{name}:{other}/")).collect()
            }
            _ => Vec::new(),
        };
        Gateways { urls, any_origin: self.any_origin }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_browser_that_connects_directly_learns_the_other_ports() {
        let fallbacks = Fallbacks { own_port: 8083, ports: vec![8080, 8083], any_origin: true };
        let urls = |host, is_proxied| {
            let request = Request { method: "GET", path: "/", host: Some(host), origin: None, is_proxied, body: b"" };
            fallbacks.seen_by(&request).urls
        };
        assert_eq!(urls("localhost:8083", false), ["http://localhost:8080/"]);
        assert_eq!(urls("[::1]:8083", false), ["http://[::1]:8080/"]);
        for (host, is_proxied) in [("localhost:9000", false), ("chat.example:8083", false), ("localhost:8083", true)] {
            assert!(urls(host, is_proxied).is_empty(), "{host}");
        }
    }
}
