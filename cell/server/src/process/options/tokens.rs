//! The options that decide which tokens a replica accepts.

use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use cell_gateway::token::{ClaimRules, JwtKeys, JwtRules};
use clap::{ArgAction, Args, value_parser};

use crate::process::os::clock::SystemClock;
use crate::process::os::key_files::KeyFiles;
use crate::process::os::key_set::KeySet;
use crate::process::site::SignIn;
use crate::process::token_key::{TokenIssuer, TokenKey};

#[derive(Debug, Clone, Args)]
pub struct TokenOptions {
    /// File with the secret that user tokens are signed with (HS256). It is reloaded every second.
    #[arg(long, required_unless_present_any = ["token_jwks", "token_discovery"])]
    pub token_key: Option<PathBuf>,
    /// File or URL of a JSON Web Key Set with the public keys that verify user tokens (RSA, P-256, P-384, Ed25519). It
    /// is used instead of --token-key and reloaded periodically.
    #[arg(long)]
    pub token_jwks: Option<KeySet>,
    /// Find the key set through OpenID Connect discovery at --token-issuer. It is used instead of --token-key.
    #[arg(long, env = "CHATCELLS_TOKEN_DISCOVERY", action = ArgAction::Set, default_value_t = false)]
    pub token_discovery: bool,
    /// Required `iss` claim of user tokens.
    #[arg(long)]
    pub token_issuer: Option<String>,
    /// Required `aud` claim of user tokens, or `*` for any. A key set needs it.
    #[arg(long)]
    pub token_audience: Option<String>,
    /// Accepted audiences in addition to --token-audience, as a JSON array of strings.
    #[arg(long, env = "CHATCELLS_TOKEN_AUDIENCES", default_value = "[]")]
    pub token_audiences: Audiences,
    /// Claim that holds the user ID.
    #[arg(long, env = "CHATCELLS_TOKEN_USER_CLAIM", default_value = "sub")]
    pub token_user_claim: String,
    /// Seconds by which the identity provider backdates the `iat` claim, at most 300.
    #[arg(long, env = "CHATCELLS_TOKEN_ISSUED_AT_BACKDATE_S", default_value = "0", value_parser = value_parser!(u64).range(..=300))]
    pub token_issued_at_backdate_s: u64,
    /// Let anyone sign in on the chat page as any user, without credentials. For local development only.
    #[arg(long, requires = "token_key", conflicts_with = "token_jwks")]
    pub sign_in: bool,
    /// If false, --sign-in has no effect.
    #[arg(long, env = "CHATCELLS_SIGN_IN_ENABLED", action = ArgAction::Set, default_value_t = true)]
    pub sign_in_enabled: bool,
}

/// A list in JSON, because an audience can contain any separator.
#[derive(Debug, Clone)]
pub struct Audiences(Vec<String>);

impl FromStr for Audiences {
    type Err = &'static str;

    fn from_str(json: &str) -> Result<Self, Self::Err> {
        serde_json::from_str(json).map(Self).map_err(|_| "expected a JSON array of strings")
    }
}

impl TokenOptions {
    /// The rules start without keys if those come from a [key set](Self::key_set).
    /// Otherwise they follow the shared key, which is returned too.
    pub(crate) fn rules(&self, files: &KeyFiles) -> anyhow::Result<(JwtRules, Option<TokenKey>)> {
        let keys = JwtKeys::published();
        let shared = if self.key_set()?.is_some() {
            ensure!(
                self.audiences().next().is_some(),
                "a key set requires spec.tokens.audience; \"*\" accepts every audience"
            );
            None
        } else {
            let file = self.token_key.as_ref().context("either --token-key or --token-jwks is required")?;
            Some(TokenKey::follow(files, file, keys.clone())?)
        };
        let claims = ClaimRules {
            issuer: self.token_issuer.clone(),
            audiences: self
                .audiences()
                .filter(|_| !self.audiences().any(|audience| audience == "*"))
                .cloned()
                .collect(),
            user_claim: self.token_user_claim.clone(),
            backdate: Duration::from_secs(self.token_issued_at_backdate_s),
        };
        Ok((JwtRules::with_claims(keys, claims), shared))
    }

    /// Where the identity provider publishes its keys, if there is one.
    pub(crate) fn key_set(&self) -> anyhow::Result<Option<KeySet>> {
        if !self.token_discovery {
            return Ok(self.token_jwks.clone());
        }
        ensure!(self.token_jwks.is_none(), "spec.tokens.discovery cannot be combined with jwksUrl or jwksConfigMap");
        let issuer = self.token_issuer.as_deref().context("spec.tokens.discovery requires spec.tokens.issuer")?;
        KeySet::discovered(issuer).map(Some).map_err(|error| anyhow!("invalid spec.tokens.issuer: {error}"))
    }

    /// The development sign-in, if it is enabled.
    pub(crate) fn sign_in(&self, key: Option<&TokenKey>) -> Option<SignIn> {
        let key = key.filter(|_| self.sign_in && self.sign_in_enabled)?;
        Some(SignIn { issuer: self.issuer(key), clock: Arc::new(SystemClock) })
    }

    pub(crate) fn issuer(&self, key: &TokenKey) -> TokenIssuer {
        let (issuer, audience) = (self.token_issuer.clone(), self.audiences().next().cloned());
        TokenIssuer { key: key.clone(), issuer, audience, user_claim: self.token_user_claim.clone() }
    }

    fn audiences(&self) -> impl Iterator<Item = &String> {
        self.token_audience.iter().chain(&self.token_audiences.0)
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        tokens: TokenOptions,
    }

    /// The key file does not exist, so any use of the shared key fails.
    fn options(flags: &str) -> TokenOptions {
        Command::parse_from(["cell", "--token-key=/nonexistent"].into_iter().chain(flags.split(' '))).tokens
    }

    #[test]
    fn discovery_uses_neither_the_shared_key_nor_the_sign_in() {
        let options = options("--sign-in --token-discovery=true --token-issuer=https://id.example --token-audience=*");
        let (rules, key) = options.rules(&KeyFiles::default()).unwrap();
        assert!(rules.keys().is_empty());
        assert!(options.sign_in(key.as_ref()).is_none());
        assert_eq!(options.key_set().unwrap(), KeySet::discovered("https://id.example").ok());
    }

    #[test]
    fn discovery_needs_an_issuer_and_no_other_key_set() {
        let error = |flags| options(flags).rules(&KeyFiles::default()).unwrap_err().to_string();
        assert!(error("--token-discovery=true").contains("requires spec.tokens.issuer"));
        assert!(error("--token-discovery=true --token-jwks=keys.json").contains("cannot be combined"));
    }

    #[test]
    fn the_switch_turns_the_sign_in_off() {
        let key = TokenKey::fixed("secret");
        assert!(options("--sign-in").sign_in(Some(&key)).is_some());
        assert!(options("--sign-in --sign-in-enabled=false").sign_in(Some(&key)).is_none());
    }

    #[test]
    fn a_key_set_needs_either_audience_setting() {
        let starts =
            |flags: &str| options(&format!("--token-jwks=keys.json {flags}")).rules(&KeyFiles::default()).is_ok();
        assert!(!starts("--token-issuer=me"));
        assert!(starts("--token-audience=chat") && starts(r#"--token-audiences=["chat"]"#));
    }
}
