//! The URLs that requests may be sent to: https, or plain http to loopback for tests and sidecars.

use cell_outbound::is_loopback;
use http::Uri;

/// Describes a valid URL, for error messages.
pub(crate) const EXPECTED: &str =
    "an https URL without a user name (plain http is allowed only for loopback addresses)";

/// A validated URL. It has no `Debug`, because its path may be a secret.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Endpoint(Uri);

impl Endpoint {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let uri: Uri = text.parse().ok()?;
        let authority = uri.authority()?;
        let is_safe = match uri.scheme_str()? {
            "https" => !authority.host().is_empty(),
            "http" => is_loopback(authority.host()),
            _ => false,
        };
        (is_safe && !authority.as_str().contains('@')).then_some(Self(uri))
    }

    pub(crate) fn uri(&self) -> Uri {
        self.0.clone()
    }

    pub(crate) fn host(&self) -> &str {
        self.0.host().unwrap_or_default()
    }

    /// The scheme, host and any non-default port, as browsers compare them.
    pub(crate) fn origin(&self) -> String {
        let (scheme, port) = if self.0.scheme_str() == Some("http") { ("http", 80) } else { ("https", 443) };
        let host = self.host().to_ascii_lowercase();
        match self.0.port_u16().filter(|given| *given != port) {
            Some(port) => format!("{scheme}://{host}:{port}"),
            None => format!("{scheme}://{host}"),
        }
    }

    /// Appends `path`, which must start with `/` and need no escaping.
    pub(crate) fn join(&self, path: &str) -> Uri {
        let address = format!("{}{}{path}", self.origin(), self.0.path().trim_end_matches('/'));
        address.parse().expect("a checked address and plain characters make an address")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_http_is_allowed_only_to_loopback() {
        for good in ["https://a.example/x?y", "http://127.0.0.1:80", "http://[::1]:8080/x", "http://localhost"] {
            assert!(Endpoint::parse(good).is_some(), "{good}");
        }
        for bad in [
            "",
            "a.example",
            "/x",
            "https://",
            "https:///x",
            "ftp://a.example",
            "http://a.example",
            "http://10.0.0.1",
            "http://127.0.0.1.a.example",
            "http://127.0.0.1@a.example",
            "https://me:secret@a.example",
        ] {
            assert!(Endpoint::parse(bad).is_none(), "{bad}");
        }
    }

    #[test]
    fn an_origin_has_no_path_and_no_default_port() {
        let origin = |text| Endpoint::parse(text).unwrap().origin();
        assert_eq!(origin("https://A.example:443/x?y"), "https://a.example");
        assert_eq!(origin("http://127.0.0.1:8080/"), "http://127.0.0.1:8080");
    }

    #[test]
    fn a_path_is_appended_to_a_base_with_or_without_a_slash() {
        let join = |text| Endpoint::parse(text).unwrap().join("/v1/x").to_string();
        assert_eq!(join("https://a.example"), "https://a.example/v1/x");
        assert_eq!(join("https://a.example/base/"), "https://a.example/base/v1/x");
    }
}
