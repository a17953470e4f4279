//! The allowlist of push services. Subscriptions come from users, who could name any host.

pub(super) struct Hosts(Vec<Pattern>);

enum Pattern {
    Exact(String),
    /// The suffix, including its leading dot.
    Suffix(String),
}

impl Hosts {
    /// Returns `None` if an entry is not a host name, or would allow every host.
    pub(super) fn new(list: &[String]) -> Option<Self> {
        list.iter().map(|text| Pattern::parse(text)).collect::<Option<_>>().map(Self)
    }

    pub(super) fn contains(&self, host: &str) -> bool {
        let host = host.to_ascii_lowercase();
        self.0.iter().any(|pattern| match pattern {
            Pattern::Exact(name) => host == *name,
            Pattern::Suffix(end) => host.len() > end.len() && host.ends_with(end),
        })
    }
}

impl Pattern {
    fn parse(text: &str) -> Option<Self> {
        let (name, is_exact) = text.strip_prefix("*.").map_or((text, true), |name| (name, false));
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-.[:]".contains(&byte);
        let is_name = !name.is_empty() && !name.starts_with('.') && name.bytes().all(is_plain);
        let name = is_name.then(|| name.to_ascii_lowercase())?;
        Some(if is_exact { Self::Exact(name) } else { Self::Suffix(format!(".{name}")) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hosts(list: &[&str]) -> Option<Hosts> {
        Hosts::new(&list.iter().map(|text| (*text).to_owned()).collect::<Vec<_>>())
    }

    #[test]
    fn a_host_is_allowed_by_its_name_or_its_suffix() {
        let hosts = hosts(&["fcm.googleapis.com", "*.push.apple.com"]).unwrap();
        for good in ["fcm.googleapis.com", "FCM.googleapis.com", "web.push.apple.com", "a.b.push.apple.com"] {
            assert!(hosts.contains(good), "{good}");
        }
        for bad in
            ["", "googleapis.com", "x.fcm.googleapis.com", "push.apple.com", ".push.apple.com", "evilpush.apple.com"]
        {
            assert!(!hosts.contains(bad), "{bad}");
        }
    }

    #[test]
    fn a_list_that_allows_everything_is_refused() {
        for bad in ["", "*", "*.", "*..", "https://a.example", "a.*.example"] {
            assert!(hosts(&[bad]).is_none(), "{bad}");
        }
    }
}
