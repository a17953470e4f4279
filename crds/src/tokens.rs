//! `spec.tokens`: how clients authenticate.
#![allow(unreachable_pub, reason = "the schema's derive repeats each type inside a function")]

use planner::Desired;
use serde::{Deserialize, Serialize};

const AUDIENCES: &str = "CHATCELLS_TOKEN_AUDIENCES";
const DISCOVERY: &str = "CHATCELLS_TOKEN_DISCOVERY";
const USER_CLAIM: &str = "CHATCELLS_TOKEN_USER_CLAIM";
const ISSUED_AT_BACKDATE_S: &str = "CHATCELLS_TOKEN_ISSUED_AT_BACKDATE_S";
const SIGN_IN: &str = "CHATCELLS_SIGN_IN_ENABLED";

/// One audience per platform and environment is far below this, and the list must fit into an environment variable.
const AUDIENCES_MAX: usize = 32;

/// Characters of an audience or a claim name, either of which can be a URL.
const NAME_CHARS_MAX: usize = 512;

/// Microsoft Entra backdates `iat` by five minutes. Anything more would only weaken revocation.
const BACKDATE_S_MAX: u32 = 300;

/// An HS256 key must be as long as the hash (RFC 7518, 3.2), and ten of them must fit into a Secret many times.
const KEY_LEN: std::ops::RangeInclusive<usize> = 32..=4096;

/// These claims mean something else, and would give many users the same ID.
const RESERVED_CLAIMS: [&str; 5] = ["iss", "aud", "exp", "nbf", "iat"];

const AUDIENCE_REQUIRED: &str = "a key set also signs the tokens of other applications, so spec.tokens.audience is required; \
                                 \"*\" accepts every audience";

/// Token settings that cannot work.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("spec.tokens.discovery cannot be combined with jwksUrl or jwksConfigMap")]
    TwoKeySets,
    #[error("spec.tokens.keySecret cannot be combined with discovery, jwksUrl or jwksConfigMap")]
    KeyAndKeySet,
    #[error("spec.tokens.discovery requires spec.tokens.issuer to be an https:// or http:// URL")]
    DiscoveryIssuer,
    #[error("spec.tokens.audiences must have at most {AUDIENCES_MAX} entries of 1 to {NAME_CHARS_MAX} characters")]
    Audiences,
    #[error("spec.tokens.userClaim must have 1 to {NAME_CHARS_MAX} characters and cannot be iss, aud, exp, nbf or iat")]
    UserClaim,
    #[error("{AUDIENCE_REQUIRED}")]
    NoAudience,
    #[error("spec.tokens.issuedAtBackdateS must be between 0 and {BACKDATE_S_MAX}")]
    Backdate,
}

/// Verification of client tokens.
#[cfg_attr(feature = "kube", derive(kube::KubeSchema))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("!(has(self.jwksUrl) && has(self.jwksConfigMap))").message("set either jwksUrl or jwksConfigMap, not both")))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("!(has(self.discovery) && self.discovery) || !(has(self.jwksUrl) || has(self.jwksConfigMap))").message("discovery cannot be combined with jwksUrl or jwksConfigMap")))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("!(has(self.discovery) && self.discovery) || has(self.issuer)").message("discovery requires issuer")))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("!has(self.keySecret) || !(has(self.jwksUrl) || has(self.jwksConfigMap) || (has(self.discovery) && self.discovery))").message("keySecret cannot be combined with discovery, jwksUrl or jwksConfigMap")))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("has(self.audience) || (has(self.audiences) && size(self.audiences) > 0) || !(has(self.jwksUrl) || has(self.jwksConfigMap) || (has(self.discovery) && self.discovery))").message(AUDIENCE_REQUIRED)))]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Tokens {
    /// Required value of the `iss` claim. Default: not checked.
    pub issuer: Option<String>,
    /// Required value of the `aud` claim. If a token has no `aud`, or only Keycloak's default `account`, its `azp` or
    /// `client_id` claim must have this value instead. Required with a key set, unless `audiences` is set. `*` accepts the
    /// tokens of every application. Default with the HS256 key: not checked.
    pub audience: Option<String>,
    /// Accepted audiences in addition to `audience`, at most 32. A token must be for one of them. Default: none.
    #[cfg_attr(feature = "kube", schemars(length(max = 32), inner(length(min = 1, max = 512))))]
    pub audiences: Option<Vec<String>>,
    /// Finds the identity provider's key set through OpenID Connect discovery, at
    /// `<issuer>/.well-known/openid-configuration`. Requires `issuer`. Cannot be combined with `jwksUrl` or
    /// `jwksConfigMap`. Default: false.
    pub discovery: Option<bool>,
    /// URL of the identity provider's JSON Web Key Set (RSA, P-256, P-384 or Ed25519 keys), for example
    /// `https://id.example/.well-known/jwks.json`. Replicas fetch it every five minutes, and when a token has an
    /// unknown key ID. Cannot be combined with `jwksConfigMap`. Default: unset.
    #[cfg_attr(feature = "kube", schemars(regex(pattern = "^https?://.")))]
    pub jwks_url: Option<String>,
    /// Name of a ConfigMap with a JSON Web Key Set under the key `jwks.json`. Changes take effect within about two
    /// minutes. Cannot be combined with `jwksUrl`. Kubernetes only. Default: unset.
    pub jwks_config_map: Option<String>,
    /// An existing Secret that holds the HS256 key, instead of the generated one. A change to the Secret or to this field
    /// rotates the key without a restart. Cannot be combined with `discovery`, `jwksUrl` or `jwksConfigMap`. Kubernetes
    /// only. Default: unset.
    pub key_secret: Option<KeySecret>,
    /// Name of the top-level claim that holds the user ID, for example `oid` for Microsoft Entra. Changing it gives
    /// existing users new IDs. Default: `sub`.
    #[cfg_attr(feature = "kube", schemars(length(min = 1, max = 512)))]
    pub user_claim: Option<String>,
    /// Seconds by which the identity provider backdates the `iat` claim, at most 300. Set it to 300 for Microsoft
    /// Entra, so that users can sign in right after a revocation. A token that is not backdated survives a revocation
    /// within this time after it was issued. Default: 0.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 0, max = 300)))]
    pub issued_at_backdate_s: Option<u32>,
    /// Whether a local cluster serves the development sign-in (`POST /v1/token`), which issues a token for any user
    /// without credentials. It is never served on Kubernetes or with an identity provider. Default: true if the cluster
    /// listens on a loopback address, and false otherwise.
    pub sign_in: Option<bool>,
}

/// An entry of a Secret in the cluster's namespace.
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KeySecret {
    /// Name of the Secret.
    #[cfg_attr(feature = "kube", schemars(length(max = 253), regex(pattern = "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$")))]
    pub name: String,
    /// Entry that holds the key, as UTF-8 text of 32 to 4,096 bytes. Surrounding white space is ignored. Default:
    /// `token-key`.
    #[cfg_attr(feature = "kube", schemars(length(max = 253), regex(pattern = "^[-._a-zA-Z0-9]+$")))]
    pub key: Option<String>,
}

impl KeySecret {
    /// The token key in the Secret that this names. `entry` returns one of its entries.
    ///
    /// # Errors
    /// Why it cannot be used. The text completes "the Secret NAME", and quotes no value.
    pub fn read<'a>(&self, entry: impl FnOnce(&str) -> Option<&'a [u8]>) -> Result<String, String> {
        let name = self.key.as_deref().unwrap_or("token-key");
        let bytes = entry(name).ok_or_else(|| format!("has no entry {name}"))?;
        let text = str::from_utf8(bytes).map_err(|_| format!("has an entry {name} that is not UTF-8 text"))?;
        let text = text.trim_start_matches('\u{feff}').trim();
        if !KEY_LEN.contains(&text.len()) {
            let (len, min, max) = (text.len(), KEY_LEN.start(), KEY_LEN.end());
            return Err(format!("has an entry {name} of {len} bytes, but a token key must have {min} to {max}"));
        }
        Ok(text.to_owned())
    }
}

impl Tokens {
    /// Checks complete settings, after a change has been merged with the earlier ones.
    ///
    /// # Errors
    /// If a field is outside its limits, or conflicts with another.
    pub fn check(&self) -> Result<(), Error> {
        let is_name = |name: &String| (1..=NAME_CHARS_MAX).contains(&name.chars().count());
        let is_url = |url: &String| url.starts_with("https://") || url.starts_with("http://");
        let discovers = self.discovery == Some(true);
        let audiences = self.audiences.as_deref().unwrap_or_default();
        let names_key_set = self.jwks_url.is_some() || self.jwks_config_map.is_some();
        if discovers && names_key_set {
            Err(Error::TwoKeySets)
        } else if self.key_secret.is_some() && (discovers || names_key_set) {
            Err(Error::KeyAndKeySet)
        } else if discovers && !self.issuer.as_ref().is_some_and(is_url) {
            Err(Error::DiscoveryIssuer)
        } else if audiences.len() > AUDIENCES_MAX || !audiences.iter().all(is_name) {
            Err(Error::Audiences)
        } else if self.user_claim.as_ref().is_some_and(|name| !is_name(name) || RESERVED_CLAIMS.contains(&&**name)) {
            Err(Error::UserClaim)
        } else if self.issued_at_backdate_s.is_some_and(|seconds| seconds > BACKDATE_S_MAX) {
            Err(Error::Backdate)
        } else if (discovers || names_key_set) && self.audience.is_none() && audiences.is_empty() {
            Err(Error::NoAudience)
        } else {
            Ok(())
        }
    }

    /// Sets the fields that have a value. An empty list of audiences clears the earlier one.
    pub(crate) fn apply(self, desired: &mut Desired) {
        let tokens = &mut desired.tokens;
        tokens.issuer = self.issuer.or(tokens.issuer.take());
        tokens.audience = self.audience.or(tokens.audience.take());
        tokens.jwks = self.jwks_url.or(tokens.jwks.take());
        let environment = &mut desired.environment;
        if let Some(audiences) = self.audiences {
            for (name, value) in std::mem::take(environment).variables() {
                environment.set(name, (name != AUDIENCES).then_some(value));
            }
            environment.set(AUDIENCES, (!audiences.is_empty()).then(|| serde_json::Value::from(audiences)));
        }
        environment.set(DISCOVERY, self.discovery);
        environment.set(USER_CLAIM, self.user_claim);
        environment.set(ISSUED_AT_BACKDATE_S, self.issued_at_backdate_s);
        environment.set(SIGN_IN, self.sign_in);
    }
}

impl From<&Desired> for Tokens {
    fn from(desired: &Desired) -> Self {
        let (tokens, environment) = (desired.tokens.clone(), &desired.environment);
        let audiences: Option<String> = environment.get(AUDIENCES);
        Self {
            issuer: tokens.issuer,
            audience: tokens.audience,
            audiences: audiences.map(|json| serde_json::from_str(&json).expect("it was set from a list of strings")),
            discovery: environment.get(DISCOVERY),
            jwks_url: tokens.jwks,
            jwks_config_map: None,
            key_secret: None,
            user_claim: environment.get(USER_CLAIM),
            issued_at_backdate_s: environment.get(ISSUED_AT_BACKDATE_S),
            sign_in: environment.get(SIGN_IN),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn tokens(fields: Value) -> Tokens {
        serde_json::from_value(fields).unwrap()
    }

    #[test]
    fn the_settings_reach_replicas_as_variables_and_an_empty_list_clears_the_audiences() {
        let set = tokens(json!({
            "issuer": "https://id.example", "discovery": true, "audiences": ["a,b", "c"], "userClaim": "oid",
            "issuedAtBackdateS": 300, "signIn": false,
        }));
        assert_eq!(set.check(), Ok(()));
        let mut desired = Desired::default_of("local".parse().unwrap());
        set.clone().apply(&mut desired);
        Tokens::default().apply(&mut desired);
        assert_eq!(desired.environment.get::<String>(AUDIENCES).unwrap(), r#"["a,b","c"]"#);
        assert_eq!(Tokens::from(&desired), set);

        tokens(json!({"audiences": []})).apply(&mut desired);
        assert_eq!(Tokens::from(&desired), Tokens { audiences: None, ..set });
    }

    #[test]
    fn an_unusable_key_in_a_secret_is_named_by_its_cause() {
        let secret = KeySecret { name: "app".into(), key: Some("jwt".into()) };
        let read = |entry: &str, value: &[u8]| secret.read(|name| (name == entry).then_some(value));
        let key = "k".repeat(32);
        assert_eq!(read("jwt", format!("{key}\n").as_bytes()), Ok(key.clone()));
        assert_eq!(read("token-key", key.as_bytes()), Err("has no entry jwt".into()));
        assert!(read("jwt", &[0xff; 32]).unwrap_err().contains("not UTF-8"));
        assert!(read("jwt", b"short").unwrap_err().contains("5 bytes"));
        assert!(read("jwt", &[b'k'; 4097]).unwrap_err().contains("4097 bytes"));
    }

    #[test]
    fn settings_that_cannot_work_are_rejected() {
        for (fields, error) in [
            (json!({"discovery": true, "issuer": "https://id", "jwksUrl": "https://id/keys"}), Error::TwoKeySets),
            (json!({"keySecret": {"name": "a"}, "jwksUrl": "https://id/keys"}), Error::KeyAndKeySet),
            (json!({"discovery": true}), Error::DiscoveryIssuer),
            (json!({"discovery": true, "issuer": "me"}), Error::DiscoveryIssuer),
            (json!({"audiences": [""]}), Error::Audiences),
            (json!({"audiences": vec!["a"; 33]}), Error::Audiences),
            (json!({"userClaim": "aud"}), Error::UserClaim),
            (json!({"issuedAtBackdateS": 301}), Error::Backdate),
        ] {
            assert_eq!(tokens(fields).check(), Err(error));
        }
    }
}
