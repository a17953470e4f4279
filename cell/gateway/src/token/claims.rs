//! Checks the claims of a JWT whose signature has been verified.

use std::collections::BTreeMap;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cell_types::{Timestamp, UserId};
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;

use super::cause::{Cause, Quoted};
use super::{Bearer, CLOCK_SKEW_MAX, KeyTag};

/// A later `iat` is in milliseconds or from a wrong clock. It counts as absent, or no revocation would reach its token.
const ISSUED_AHEAD_MAX: Duration = Duration::from_hours(1);

/// Keycloak puts this audience into the access tokens of every application, so it does not identify a token's
/// recipient.
const KEYCLOAK_DEFAULT_AUDIENCE: &str = "account";

/// The claims that name the application that a token was issued to (OpenID Connect Core and RFC 9068).
const CLIENT_CLAIMS: [&str; 2] = ["azp", "client_id"];

/// What the claims of a token must satisfy.
#[derive(Debug, Clone)]
pub struct ClaimRules {
    /// The required `iss`, if any.
    pub issuer: Option<String>,
    /// A token must be for one of these. If there are none, the audience is not checked.
    pub audiences: Vec<String>,
    /// The claim that holds the user ID.
    pub user_claim: String,
    /// How far the identity provider sets `iat` before the real time of issue.
    pub backdate: Duration,
}

impl Default for ClaimRules {
    fn default() -> Self {
        Self { issuer: None, audiences: Vec::new(), user_claim: "sub".into(), backdate: Duration::ZERO }
    }
}

impl ClaimRules {
    /// Expiry is checked last, because that error signals to the client that a new token of the same kind will work.
    pub(super) fn check(&self, claims: &Fields, key: KeyTag, now: Timestamp, grace: Duration) -> Result<Bearer, Cause> {
        self.check_issuer(claims)?;
        self.check_audience(claims)?;
        let user: Option<UserId> =
            claims.get(&self.user_claim, "a string of 1 to 128 bytes without control characters")?;
        let user = user.ok_or_else(|| Cause::Missing(self.user_claim.clone()))?;
        let expires = claims.time("exp")?.ok_or_else(|| Cause::Missing("exp".into()))?;
        let issued_at = self.issued_at(claims.time("iat")?, now);
        if let Some(from) = claims.time("nbf")?.filter(|from| *from > now.plus(CLOCK_SKEW_MAX)) {
            return Err(Cause::NotYetValid { seconds: seconds_between(now, from) });
        }
        if now > expires.plus(CLOCK_SKEW_MAX) {
            return Err(Cause::Expired { seconds: seconds_between(expires, now) });
        }
        Ok(Bearer { user, ends_at: expires.plus(grace), issued_at, key })
    }

    fn check_issuer(&self, claims: &Fields) -> Result<(), Cause> {
        let Some(expected) = &self.issuer else { return Ok(()) };
        match claims.strings("iss")? {
            issuers if issuers.contains(expected) => Ok(()),
            issuers if issuers.is_empty() => Err(Cause::Missing("iss".into())),
            issuers => Err(Cause::Issuer(Quoted::new(&issuers.join(", ")))),
        }
    }

    /// The application stands in for the audience only if the token names no API. Otherwise another API could replay
    /// the tokens that our application sends to it.
    fn check_audience(&self, claims: &Fields) -> Result<(), Cause> {
        if self.audiences.is_empty() {
            return Ok(());
        }
        let named = claims.strings("aud")?;
        let names_no_api = named.iter().all(|audience| audience == KEYCLOAK_DEFAULT_AUDIENCE);
        if named.iter().any(|audience| self.audiences.contains(audience))
            || (names_no_api && self.has_client(claims)?)
        {
            Ok(())
        } else if named.is_empty() {
            Err(Cause::Missing("aud".into()))
        } else {
            Err(Cause::Audience(Quoted::new(&named.join(", "))))
        }
    }

    /// Whether the token names the application that it was issued to. An unknown application is an error.
    fn has_client(&self, claims: &Fields) -> Result<bool, Cause> {
        let mut found = false;
        for claim in CLIENT_CLAIMS {
            let Some(client) = claims.get::<String>(claim, "a string")? else { continue };
            if !self.audiences.contains(&client) {
                return Err(Cause::Client { claim, value: Quoted::new(&client) });
            }
            found = true;
        }
        Ok(found)
    }

    /// The time that revocations are compared with. The correction stops at `now`, so a revocation always ends the
    /// sessions and resume tokens that exist, even if their JWT was not backdated.
    fn issued_at(&self, iat: Option<Timestamp>, now: Timestamp) -> Timestamp {
        let iat = iat.filter(|iat| *iat <= now.plus(ISSUED_AHEAD_MAX));
        iat.map(|iat| iat.plus(self.backdate).min(now).max(iat)).unwrap_or_default()
    }
}

fn seconds_between(earlier: Timestamp, later: Timestamp) -> u64 {
    (later.as_millis() - earlier.as_millis()) / 1000
}

/// The header or the payload of a JWT. Only the fields that are asked for are parsed.
pub(super) struct Fields(BTreeMap<String, Box<RawValue>>);

impl Fields {
    /// `None` unless the text is a JSON object in base64url.
    pub(super) fn decode(part: &str) -> Option<Self> {
        serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).ok()?).ok().map(Self)
    }

    /// A field that is `null` counts as absent.
    pub(super) fn get<T: DeserializeOwned>(&self, name: &str, expected: &'static str) -> Result<Option<T>, Cause> {
        let Some(value) = self.0.get(name) else { return Ok(None) };
        serde_json::from_str(value.get()).map_err(|_| Cause::Invalid { claim: name.into(), expected })
    }

    fn strings(&self, name: &str) -> Result<Vec<String>, Cause> {
        let expected = "a string or an array of strings";
        match self.get::<String>(name, expected) {
            Ok(one) => Ok(one.into_iter().collect()),
            Err(_) => Ok(self.get(name, expected)?.unwrap_or_default()),
        }
    }

    /// Unix seconds, possibly with a fraction (RFC 7519).
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast is meant to saturate")]
    fn time(&self, name: &str) -> Result<Option<Timestamp>, Cause> {
        let seconds: Option<f64> = self.get(name, "a number of Unix seconds")?;
        Ok(seconds.map(|seconds| Timestamp::from_millis((seconds * 1000.0) as u64)))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const NOW: u64 = 1_800_000_000;

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_millis(seconds * 1000)
    }

    fn rules() -> ClaimRules {
        let audiences = vec!["chat".into(), "https://app.example".into()];
        ClaimRules { issuer: Some("idp".into()), audiences, ..ClaimRules::default() }
    }

    /// Checks a token of alice that has no audience, with these claims added or replaced.
    fn check(rules: &ClaimRules, changes: &Value) -> Result<Bearer, String> {
        let mut claims = json!({"sub": "alice", "iss": "idp", "exp": NOW + 60});
        claims.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        let claims = Fields::decode(&URL_SAFE_NO_PAD.encode(claims.to_string())).unwrap();
        let key = crate::token::JwtKey::shared_secret(b"any").unwrap().tag;
        rules.check(&claims, key, at(NOW), Duration::ZERO).map_err(|cause| cause.to_string())
    }

    #[test]
    fn the_audiences_of_common_providers_are_accepted() {
        for (provider, claims) in [
            ("Firebase", json!({"aud": "chat"})),
            ("Auth0", json!({"aud": ["https://app.example", "https://id.example/userinfo"], "azp": "spa"})),
            ("Cognito", json!({"client_id": "chat", "token_use": "access"})),
            ("Clerk", json!({"azp": "https://app.example"})),
            ("Keycloak", json!({"aud": "account", "azp": "chat"})),
            ("Keycloak", json!({"aud": ["account"], "azp": "chat", "client_id": "chat"})),
        ] {
            assert_eq!(
                check(&rules(), &claims).map(|bearer| bearer.user.to_string()),
                Ok("alice".into()),
                "{provider}"
            );
        }
    }

    #[test]
    fn a_token_for_another_application_or_api_is_rejected() {
        for (claims, cause) in [
            (json!({}), "the `aud` claim is missing"),
            (json!({"aud": []}), "the `aud` claim is missing"),
            (json!({"aud": "account"}), r#"the `aud` claim "account" is not"#),
            (json!({"aud": "billing", "azp": "chat"}), r#"the `aud` claim "billing" is not"#),
            (json!({"aud": ["billing", "account"], "client_id": "chat"}), r#"the `aud` claim "billing, account""#),
            (json!({"aud": 7, "azp": "chat"}), "the `aud` claim must be a string or an array"),
            (json!({"aud": "account", "azp": "shop"}), r#"the `azp` claim "shop" is not"#),
            (json!({"azp": "chat", "client_id": "shop"}), r#"the `client_id` claim "shop" is not"#),
        ] {
            let actual = check(&rules(), &claims).unwrap_err();
            assert!(actual.starts_with(cause), "{claims}: {actual}");
        }
    }

    #[test]
    fn every_rejection_names_its_claim() {
        let rules = ClaimRules { audiences: Vec::new(), ..rules() };
        for (claims, cause) in [
            (json!({"iss": null}), "the `iss` claim is missing"),
            (json!({"iss": "idp/"}), r#"the `iss` claim "idp/" is not the configured issuer"#),
            (json!({"sub": null}), "the `sub` claim is missing"),
            (json!({"sub": 17}), "the `sub` claim must be a string of 1 to 128 bytes without control characters"),
            (json!({"exp": null}), "the `exp` claim is missing"),
            (json!({"exp": "soon"}), "the `exp` claim must be a number of Unix seconds"),
            (json!({"exp": NOW - 30}), "the `exp` claim is 30 s in the past"),
            (json!({"nbf": NOW + 30}), "the `nbf` claim is 30 s in the future"),
            (json!({"iat": "now"}), "the `iat` claim must be a number of Unix seconds"),
        ] {
            assert_eq!(check(&rules, &claims), Err(cause.into()));
        }
    }

    #[test]
    fn a_configured_user_claim_replaces_sub_without_a_fallback() {
        let rules = ClaimRules { user_claim: "oid".into(), ..ClaimRules::default() };
        assert_eq!(check(&rules, &json!({"oid": "4711", "sub": 7})).unwrap().user.as_str(), "4711");
        assert_eq!(check(&rules, &json!({})), Err("the `oid` claim is missing".into()));
    }

    #[test]
    fn a_backdated_iat_is_corrected_but_never_into_the_future() {
        let rules = ClaimRules { backdate: Duration::from_secs(300), ..ClaimRules::default() };
        let issued_at = |iat: Value| check(&rules, &json!({"iat": iat})).unwrap().issued_at;
        assert_eq!(issued_at(json!(NOW - 310)), at(NOW - 10));
        assert_eq!(issued_at(json!(NOW - 10)), at(NOW));
        assert_eq!(issued_at(json!(NOW + 3)), at(NOW + 3));
        assert_eq!(issued_at(Value::Null), Timestamp::default());
    }
}
