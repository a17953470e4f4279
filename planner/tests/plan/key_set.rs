//! A key set needs an issuer and an audience, and a cluster reports when it cannot verify tokens.

use crate::support::cluster::spec;
use crate::support::example::{observed, status};
use planner::key_set::DISCOVERY;
use planner::{Condition, ConditionKind, Desired, Observed, assess};

fn with_key_set(url: &str, issuer: Option<&str>, audience: Option<&str>) -> Desired {
    let mut desired = spec(2, 1);
    desired.tokens.jwks = Some(url.to_owned());
    (desired.tokens.issuer, desired.tokens.audience) = (issuer.map(str::to_owned), audience.map(str::to_owned));
    desired
}

fn two_cells() -> Observed {
    observed(&[("c0", &["0-8000000000000000"]), ("c1", &["8000000000000000-10000000000000000"])])
}

fn condition(desired: &Desired, state: &Observed) -> Condition {
    let health = assess(desired, state);
    assert!(health.is_ready());
    health.conditions.into_iter().find(|one| one.kind == ConditionKind::TokenWarning).unwrap()
}

#[test]
fn a_key_set_of_any_source_raises_a_warning_until_the_issuer_is_set() {
    let reason = |desired: &Desired| condition(desired, &two_cells()).reason;
    let [mut mounted, mut discovered] = [spec(2, 1), spec(2, 1)];
    assert_eq!(reason(&mounted), "TokensChecked");
    mounted.tokens.has_mounted_keys = true;
    discovered.environment.set(DISCOVERY, Some(true));
    discovered.tokens.issuer = Some("https://id.example".into());
    for desired in [&mounted, &with_key_set("https://id.example", None, Some("chat"))] {
        assert_eq!(reason(desired), "ClaimsUnchecked");
    }
    assert!(condition(&mounted, &two_cells()).message.ends_with("; set spec.tokens.issuer"));
    assert_eq!(reason(&discovered), "TokensChecked");
}

#[test]
fn replicas_without_keys_are_reported() {
    let (desired, mut state) = (with_key_set("https://id.example", Some("id"), Some("chat")), two_cells());
    status(&mut state, "c1").lacks_token_keys = true;
    let some = condition(&desired, &state);
    assert!(some.holds && some.reason == "NoTokenKeys" && some.message.contains("c1-0"), "{some:?}");
    status(&mut state, "c0").lacks_token_keys = true;
    assert!(condition(&desired, &state).message.starts_with("no replica can verify tokens"));
}
