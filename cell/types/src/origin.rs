//! Web origins, as in the `Origin` header.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::Error;
use crate::text::check_length;

/// Longest in bytes: a scheme, a host name (253 at most) and a port.
const ORIGIN_LEN_MAX: usize = 300;

/// A site as browsers name it: `https://chat.example`, with its port unless it is the usual one. The scheme may be an
/// app's, as in `capacitor://localhost`, and `https://*.chat.example` stands for all subdomains.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Origin(String);

impl Origin {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether this admits the value of an `Origin` header. A wildcard stands for one or more labels.
    pub fn matches(&self, header: &str) -> bool {
        let header = header.to_ascii_lowercase();
        let Some((scheme, domain)) = self.0.split_once('*') else { return header == self.0 };
        let is_label = |label: &str| {
            !label.is_empty() && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
        };
        let labels = header.strip_prefix(scheme).and_then(|host| host.strip_suffix(domain));
        labels.is_some_and(|labels| labels.split('.').all(is_label))
    }
}

impl FromStr for Origin {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        check_length("origin", text, 1, ORIGIN_LEN_MAX)?;
        let text = text.to_ascii_lowercase();
        let (scheme, site) = text.split_once("://").unwrap_or_default();
        let consists_of = |part: &str, others: &[u8]| {
            !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || others.contains(&byte))
        };
        let is_scheme = scheme.starts_with(|first: char| first.is_ascii_alphabetic()) && consists_of(scheme, b"+.-");
        if !is_scheme || !consists_of(site.strip_prefix("*.").unwrap_or(site), b"-._:[]") {
            let why =
                "expected a scheme and host without a path, such as https://chat.example or https://*.chat.example";
            return Err(Error::Malformed { what: "origin", why });
        }
        let without_usual_port = match scheme {
            "https" => text.strip_suffix(":443"),
            "http" => text.strip_suffix(":80"),
            _ => None,
        };
        Ok(Self(
            without_usual_port.filter(|rest| !rest.ends_with('/') && !rest.ends_with("*.")).unwrap_or(&text).to_owned(),
        ))
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Serialize for Origin {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for Origin {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_origin_has_a_scheme_and_no_path() {
        for text in [
            "",
            "app.example",
            "https://",
            "https://a.example/",
            "https://*",
            "https://a.example,b",
            "://a",
            "https://*a.example",
            "https://a.*.example",
        ] {
            assert!(text.parse::<Origin>().is_err(), "{text}");
        }
        assert_eq!("https://App.example:8443".parse::<Origin>().unwrap().as_str(), "https://app.example:8443");
        for (text, normalized) in [
            ("https://a.example:443", "https://a.example"),
            ("http://a.example:80", "http://a.example"),
            ("http://a.example:443", "http://a.example:443"),
        ] {
            assert_eq!(text.parse::<Origin>().unwrap().as_str(), normalized);
        }
        assert!("http://[::1]:3000".parse::<Origin>().is_ok());
    }

    #[test]
    fn an_app_may_have_its_own_scheme() {
        let origin: Origin = "capacitor://localhost".parse().unwrap();
        assert!(origin.matches("capacitor://localhost") && !origin.matches("http://localhost"));
    }

    #[test]
    fn a_wildcard_admits_subdomains_with_the_same_scheme_and_port() {
        let origin: Origin = "https://*.example.org:443".parse().unwrap();
        assert!(origin.matches("https://App.example.org") && origin.matches("https://a.b.example.org"));
        for other in [
            "https://example.org",
            "https://.example.org",
            "https://evilexample.org",
            "https://a.example.org.evil.example",
            "https://evil.example/.example.org",
            "https://a.example.org:8443",
            "http://a.example.org",
            "https://*.example.org",
        ] {
            assert!(!origin.matches(other), "{other}");
        }
    }
}
