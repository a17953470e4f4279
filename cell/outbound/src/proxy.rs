//! Which proxy, if any, a request goes through.

use std::net::IpAddr;

use http::Uri;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};

/// The proxy settings. The default is no proxy. `Debug` shows no credentials.
#[derive(Debug)]
pub struct Proxies(Matcher);

impl Proxies {
    /// Reads `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`.
    pub fn from_env() -> Self {
        Self::from_variables(|name| std::env::var(name).ok())
    }

    /// Like [`Self::from_env`], with `lookup` as the environment. Where a variable is unset or empty, its lower-case form is used.
    ///
    /// A proxy is `[http[s]://][user:password@]host[:port]`. `NO_PROXY` is a comma-separated list of domains (which include their
    /// subdomains), IP addresses and CIDR ranges, or `*`.
    pub fn from_variables(lookup: impl Fn(&str) -> Option<String>) -> Self {
        let variable = |name: &str| {
            let values = [lookup(name), lookup(&name.to_ascii_lowercase())].into_iter().flatten();
            values.map(|value| value.trim().to_owned()).find(|value| !value.is_empty()).unwrap_or_default()
        };
        let proxy = |name: &str| {
            let url = variable(name);
            if !url.is_empty() && !is_proxy_url(&url) {
                // The value may contain a password.
                tracing::error!("ignoring {name}: it must have the form http[s]://[user:password@]host:port");
                return String::new();
            }
            url
        };
        let matcher = Matcher::builder().https(proxy("HTTPS_PROXY")).http(proxy("HTTP_PROXY"));
        Self(matcher.no(expand_wildcards(&variable("NO_PROXY"))).build_lossy())
    }

    /// Loopback is never proxied: the proxy would connect to its own machine.
    pub(crate) fn route(&self, target: &Uri) -> Option<Intercept> {
        if is_loopback(target.host()?) { None } else { self.0.intercept(target) }
    }
}

impl Default for Proxies {
    fn default() -> Self {
        Self(Matcher::builder().build_lossy())
    }
}

/// Whether the host of a URL is `localhost` or a loopback address.
pub fn is_loopback(host: &str) -> bool {
    let address = host.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>();
    host.eq_ignore_ascii_case("localhost") || address.is_ok_and(|address| address.to_canonical().is_loopback())
}

fn is_proxy_url(text: &str) -> bool {
    text.parse::<Uri>()
        .is_ok_and(|url| url.host().is_some() && matches!(url.scheme_str(), None | Some("http" | "https")))
}

/// The matcher does not know `*.example.org`, and its `*` does not cover IP addresses.
fn expand_wildcards(no_proxy: &str) -> String {
    let entries = no_proxy.split(',').map(|entry| match entry.trim() {
        "*" => "*,0.0.0.0/0,::/0",
        entry => entry.trim_start_matches('*'),
    });
    entries.collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proxy_for(target: &str, variables: &[(&str, &str)]) -> Option<String> {
        let lookup = |name: &str| variables.iter().find(|(key, _)| *key == name).map(|(_, value)| (*value).to_owned());
        Proxies::from_variables(lookup).route(&target.parse().unwrap()).map(|proxy| proxy.uri().to_string())
    }

    #[test]
    fn each_scheme_has_its_variable_in_either_case() {
        let variables = [("HTTPS_PROXY", ""), ("https_proxy", "a.test:1"), ("HTTP_PROXY", "http://me:secret@b.test:2")];
        assert_eq!(proxy_for("https://id.test", &variables).unwrap(), "http://a.test:1/");
        assert_eq!(proxy_for("http://id.test", &variables).unwrap(), "http://b.test:2/");
        assert_eq!(proxy_for("http://id.test", &variables[..2]), None);
    }

    #[test]
    fn no_proxy_lists_domains_addresses_and_ranges() {
        let is_direct = |target, list| proxy_for(target, &[("HTTPS_PROXY", "a.test:1"), ("no_proxy", list)]).is_none();
        for list in ["id.corp.test", "x.test, corp.test", ".corp.test", "*.corp.test", "*"] {
            assert!(is_direct("https://id.corp.test:8443/keys", list), "{list}");
        }
        for list in ["192.0.2.7", "192.0.2.0/24", "*"] {
            assert!(is_direct("https://192.0.2.7", list), "{list}");
        }
        assert!(!is_direct("https://othercorp.test", "corp.test,192.0.2.0/24"));
    }

    #[test]
    fn loopback_is_never_proxied() {
        for target in ["https://localhost", "https://127.0.0.2:8443", "https://[::1]", "https://[::ffff:127.0.0.1]"] {
            assert_eq!(proxy_for(target, &[("HTTPS_PROXY", "a.test:1")]), None, "{target}");
        }
    }

    #[test]
    fn a_value_that_is_no_http_proxy_is_ignored() {
        for value in ["socks5://a.test:1", "two words", "/path"] {
            assert_eq!(proxy_for("https://id.test", &[("HTTPS_PROXY", value)]), None, "{value}");
        }
    }
}
