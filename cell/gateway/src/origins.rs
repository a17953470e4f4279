//! The origins whose pages may connect to a gateway. Tokens protect users. This check only keeps third-party pages from
//! using the servers.

use cell_types::Origin;

/// The origins that may connect. Clients other than browsers send no origin, and are always allowed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Origins {
    #[default]
    Any,
    /// These origins, and the gateway's own.
    Only(Vec<Origin>),
}

impl Origins {
    /// Allows any origin if the list is empty.
    pub fn new(named: Vec<Origin>) -> Self {
        if named.is_empty() { Self::Any } else { Self::Only(named) }
    }

    pub(crate) fn allow(&self, origin: Option<&str>, host: Option<&str>) -> bool {
        let (Self::Only(allowed), Some(origin)) = (self, origin) else { return true };
        let is_own = host.is_some_and(|host| origin.split_once("://").is_some_and(|(_, site)| site == host));
        is_own || allowed.iter().any(|allowed| allowed.matches(origin))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_listed_origins_and_the_gateways_own_may_connect() {
        let origins = Origins::new(vec!["https://App.example".parse().unwrap()]);
        let allow = |origin| origins.allow(origin, Some("chat.example:8080"));
        assert!(allow(Some("https://app.example")) && allow(Some("http://chat.example:8080")) && allow(None));
        assert!(!allow(Some("https://evil.example")) && !allow(Some("null")));
        assert!(Origins::new(Vec::new()).allow(Some("https://evil.example"), None));
    }
}
