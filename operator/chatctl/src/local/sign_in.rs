//! Decides whether a local cluster serves the development sign-in, and which notes `up` prints about it.

use std::net::IpAddr;

use cell_admin::rotation::TOKEN_KEY_LEN_MIN;
use crds::chat_cluster::Spec;
use planner::Desired;
use planner::key_set::{self, KeySet};

#[derive(Debug, thiserror::Error)]
#[error(
    "the HS256 key in token.key has {0} bytes and could be guessed; use at least {TOKEN_KEY_LEN_MIN} random bytes, or delete the \
     file to get a generated key"
)]
pub(crate) struct ShortKey(usize);

pub(super) fn check_key(desired: &Desired, key: &str) -> Result<(), ShortKey> {
    if KeySet::of(desired).is_none() && key.len() < TOKEN_KEY_LEN_MIN { Err(ShortKey(key.len())) } else { Ok(()) }
}

/// Whether replicas serve the development sign-in, which issues a token for any name. `listen` is the address of the client ports.
pub(super) fn is_enabled(desired: &Desired, listen: IpAddr) -> bool {
    KeySet::of(desired).is_none() && configured(desired).unwrap_or(listen.is_loopback())
}

fn configured(desired: &Desired) -> Option<bool> {
    Spec::from(desired).tokens?.sign_in
}

pub(super) fn notes(desired: &Desired, listen: IpAddr) -> Vec<String> {
    let note = match (is_enabled(desired, listen), listen.is_loopback()) {
        (true, true) => Some(
            "the development sign-in is on: anyone on this machine can sign in as any user; turn it off with --no-sign-in"
                .to_owned(),
        ),
        (true, false) => Some(format!(
            "warning: the development sign-in is on: anyone who can reach {listen} can sign in under any name and read that \
             user's chats; use a trusted network, pass --no-sign-in or set spec.tokens.jwksUrl"
        )),
        (false, _) => (KeySet::of(desired).is_none() && configured(desired).is_none()).then(|| {
            format!(
                "the development sign-in is off, because {listen} is not a loopback address; issue tokens with `chatctl token`, \
                 or pass --sign-in on a trusted network"
            )
        }),
    };
    key_set::warning(desired).map(|warning| format!("warning: {warning}")).into_iter().chain(note).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const PROVIDER: &str = "{ discovery: true, issuer: 'https://id.example', audiences: [chat] }";

    fn desired(tokens: &str) -> Desired {
        let text = format!(
            "apiVersion: chatcells.dev/v1alpha1\nkind: ChatCluster\nmetadata: {{ name: a }}\nspec: {{ tokens: {tokens} }}"
        );
        Desired::try_from(&crds::from_yaml(&text).unwrap()).unwrap()
    }

    #[test]
    fn beyond_loopback_the_development_sign_in_is_opt_in() {
        for (tokens, listen, is_on, note) in [
            ("{}", "127.0.0.1", true, "anyone on this machine"),
            ("{}", "0.0.0.0", false, "pass --sign-in"),
            ("{ signIn: true }", "0.0.0.0", true, "under any name"),
            ("{ signIn: false }", "127.0.0.1", false, ""),
            (PROVIDER, "127.0.0.1", false, ""),
        ] {
            let (desired, listen) = (desired(tokens), listen.parse().unwrap());
            let printed = notes(&desired, listen).concat();
            assert_eq!(is_enabled(&desired, listen), is_on, "{tokens} on {listen}");
            assert!(printed.contains(note) && printed.is_empty() == note.is_empty(), "{printed}");
        }
    }

    #[test]
    fn a_short_key_is_refused_only_if_it_is_used() {
        assert!(check_key(&desired("{}"), &"k".repeat(31)).is_err());
        assert!(check_key(&desired("{}"), &"k".repeat(32)).is_ok() && check_key(&desired(PROVIDER), "k").is_ok());
    }

    #[test]
    fn a_key_set_needs_an_audience() {
        let check = |tokens| crds::tokens::Tokens::from(&desired(tokens)).check();
        assert_eq!(check("{ jwksUrl: 'https://id.example', issuer: id }"), Err(crds::tokens::Error::NoAudience));
        assert_eq!((check("{ jwksUrl: 'https://id.example', audience: '*' }"), check(PROVIDER)), (Ok(()), Ok(())));
    }
}
