//! Identifies the peer of a connection, and the client for which a proxy sends a request. Pure.

use std::net::{IpAddr, SocketAddr};

use cell_types::TrustedProxies;

use super::request::Request;

/// The name prefixes of headers that proxies and CDNs add.
const PROXY_HEADERS: [&str; 15] = [
    "forwarded",
    "x-forwarded",
    "x-original-",
    "via",
    "cdn-loop",
    "x-real-ip",
    "client-ip",
    "x-client-ip",
    "x-cluster-client-ip",
    "true-client-ip",
    "cf-connecting-ip",
    "fastly-client-ip",
    "fly-client-ip",
    "x-azure-",
    "x-envoy-",
];

/// The other end of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Peer {
    /// A client, or a proxy that is not trusted.
    Direct(SocketAddr),
    /// A client whose address came in a PROXY protocol header.
    Relayed(SocketAddr),
    /// A trusted proxy, whose requests may each come from another client.
    Proxy(SocketAddr),
}

impl Peer {
    /// The client's address if the peer is a trusted proxy: the rightmost untrusted entry of `X-Forwarded-For`.
    ///
    /// The client controls everything to the left of it. So if an entry is no address, the last trusted hop stands in.
    pub(super) fn forwarded_client(self, request: &Request<'_>, trusted: &TrustedProxies) -> Option<IpAddr> {
        let Self::Proxy(proxy) = self else { return None };
        let entries = request.headers("x-forwarded-for").flat_map(|line| line.split(|byte| *byte == b','));
        let hops = entries.rev().map(<[u8]>::trim_ascii).filter(|entry| !entry.is_empty()).map_while(parse_hop);
        let mut client = proxy.ip();
        for hop in hops {
            client = hop;
            if !trusted.contains(hop) {
                break;
            }
        }
        Some(client)
    }

    /// Whether anything indicates that the request passed a proxy, trusted or not. By default nginx adds no header, but
    /// it speaks HTTP/1.0, which browsers and HTTP libraries do not.
    pub(super) fn is_proxied(self, request: &Request<'_>) -> bool {
        let is_from_proxy = |name: &str| {
            let name = name.to_ascii_lowercase();
            PROXY_HEADERS.iter().any(|start| name.starts_with(start))
        };
        !matches!(self, Self::Direct(_)) || !request.is_http_1_1 || request.header_names().any(is_from_proxy)
    }
}

/// Some proxies append the client's port, or put an IPv6 address in brackets.
fn parse_hop(entry: &[u8]) -> Option<IpAddr> {
    let entry = str::from_utf8(entry).ok()?;
    let bare = entry.strip_prefix('[').and_then(|entry| entry.strip_suffix(']')).unwrap_or(entry);
    bare.parse().ok().or_else(|| entry.parse().ok().map(|address: SocketAddr| address.ip()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address() -> SocketAddr {
        "10.0.0.1:5000".parse().unwrap()
    }

    fn client(peer: Peer, lines: &[&str]) -> Option<String> {
        let headers: Vec<_> = lines.iter().map(|line| format!("X-Forwarded-For: {line}\r\n")).collect();
        let head = format!("GET / HTTP/1.1\r\n{}\r\n", headers.concat());
        let trusted = "10.0.0.0/8".parse().unwrap();
        peer.forwarded_client(&Request::parse(head.as_bytes()).unwrap(), &trusted).map(|client| client.to_string())
    }

    #[test]
    fn the_client_is_the_rightmost_untrusted_address() {
        for (lines, expected) in [
            (&["192.0.2.9, 192.0.2.1, 10.0.0.2"][..], "192.0.2.1"),
            (&["192.0.2.9", "192.0.2.1,", "10.0.0.2"], "192.0.2.1"),
            (&["nonsense é, 192.0.2.1:443"], "192.0.2.1"),
            (&["2001:db8::1"], "2001:db8::1"),
            (&["[2001:db8::1]"], "2001:db8::1"),
            (&["[2001:db8::1]:443, ::ffff:10.0.0.2"], "2001:db8::1"),
            (&["10.0.0.3, 10.0.0.2"], "10.0.0.3"),
            (&["192.0.2.9, unknown, 10.0.0.2"], "10.0.0.2"),
            (&[], "10.0.0.1"),
        ] {
            assert_eq!(client(Peer::Proxy(address()), lines).as_deref(), Some(expected), "{lines:?}");
        }
    }

    #[test]
    fn only_a_trusted_proxy_can_name_a_client() {
        assert_eq!(client(Peer::Direct(address()), &["192.0.2.1"]), None);
        assert_eq!(client(Peer::Relayed(address()), &["192.0.2.1"]), None);
    }

    #[test]
    fn any_trace_of_a_proxy_counts() {
        let is_proxied = |peer: Peer, head: &str| peer.is_proxied(&Request::parse(head.as_bytes()).unwrap());
        let (direct, plain) = (Peer::Direct(address()), "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n");
        assert!(!is_proxied(direct, plain));
        assert!(is_proxied(Peer::Proxy(address()), plain) && is_proxied(Peer::Relayed(address()), plain));
        assert!(is_proxied(direct, "GET / HTTP/1.0\r\n\r\n"));
        for name in ["Forwarded", "X-Forwarded-Proto", "X-Real-IP", "Via", "CF-Connecting-IP"] {
            assert!(is_proxied(direct, &format!("GET / HTTP/1.1\r\n{name}:\r\n\r\n")), "{name}");
        }
    }
}
