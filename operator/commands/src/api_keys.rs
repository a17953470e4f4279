//! The `keys` commands of both tools, which manage the keys of the server API. Each tool stores the [`KeySet`] itself.

use std::io;

use cell_types::backend::{ApiKey, KeySet, Scope};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand, ValueEnum};
use operator_terminal::output::print_line;
use operator_terminal::table::align;
use operator_terminal::time::rfc3339;
use serde_json::{Value, json};

/// Enough for a key per service, each with a successor during a rotation.
const KEYS_MAX: usize = 100;

const NAME_LEN_MAX: usize = 64;

/// Lets users and secret scanners recognize a key.
const PREFIX: &str = "cck_";

/// Why the keys cannot be changed.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("a key named {0} already exists; choose another name, or pass --replace")]
    Exists(String),
    #[error("no key is named {0}; see `keys list`")]
    Unknown(String),
    #[error("a cluster can have at most {KEYS_MAX} keys; revoke one first")]
    TooMany,
}

#[derive(Debug, Subcommand)]
pub enum KeysCommand {
    /// Create a key and print it; only its hash is stored, so it cannot be shown again
    Create(CreateArgs),
    /// List the names and scopes of the keys
    List(ListArgs),
    /// Revoke a key
    Revoke(RevokeArgs),
}

#[derive(Debug, Args)]
pub struct CreateArgs {
    /// Name of the key in the audit log: 1 to 64 letters, digits, dots, underscores and hyphens
    #[arg(value_parser = name)]
    name: String,
    /// What the key may do; no scope implies another [default: all scopes]
    #[arg(long, value_name = "SCOPE", value_delimiter = ',', value_parser = scope())]
    scopes: Option<Vec<Scope>>,
    /// Revoke an existing key of this name instead of failing
    #[arg(long)]
    replace: bool,
    /// Output format
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

#[derive(Debug, Args)]
pub struct ListArgs {
    /// Output format
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

#[derive(Debug, Args)]
pub struct RevokeArgs {
    /// Name of the key
    #[arg(value_parser = name)]
    pub name: String,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Output {
    #[value(alias = "table")]
    Text,
    Json,
}

/// A key whose secret is still known.
pub struct NewKey {
    secret: String,
    stored: ApiKey,
}

impl NewKey {
    /// `random` is 256 random bits in hexadecimal.
    pub fn new(name: String, scopes: &[Scope], random: &str) -> Self {
        let secret = format!("{PREFIX}{random}");
        let scopes = Scope::ALL.into_iter().filter(|scope| scopes.contains(scope)).collect();
        Self { stored: ApiKey { name, sha256: ApiKey::hash(secret.as_bytes()), scopes, created: crate::now() }, secret }
    }

    pub fn name(&self) -> &str {
        &self.stored.name
    }

    pub fn secret(&self) -> &str {
        &self.secret
    }

    pub fn add_to(&self, keys: &mut KeySet) -> Result<(), Error> {
        if keys.keys.iter().any(|key| key.name == self.name()) {
            return Err(Error::Exists(self.name().to_owned()));
        }
        if keys.keys.len() >= KEYS_MAX {
            return Err(Error::TooMany);
        }
        keys.keys.push(self.stored.clone());
        Ok(())
    }

    /// Adds the key, and revokes any other of its name.
    pub fn replace_in(&self, keys: &mut KeySet) -> Result<(), Error> {
        keys.keys.retain(|key| key.name != self.name());
        self.add_to(keys)
    }
}

pub fn revoke(keys: &mut KeySet, name: &str) -> Result<(), Error> {
    let revoked = keys.keys.extract_if(.., |key| key.name == name).count();
    if revoked == 0 { Err(Error::Unknown(name.to_owned())) } else { Ok(()) }
}

impl CreateArgs {
    /// See [`NewKey::new`].
    pub fn key(&self, random: &str) -> NewKey {
        NewKey::new(self.name.clone(), self.scopes.as_deref().unwrap_or(&Scope::ALL), random)
    }

    pub fn store(&self, key: &NewKey, keys: &mut KeySet) -> Result<(), Error> {
        if self.replace { key.replace_in(keys) } else { key.add_to(keys) }
    }

    pub fn print(&self, key: &NewKey) -> io::Result<()> {
        let mut described = describe(&key.stored);
        described["key"] = key.secret().into();
        match self.output {
            Output::Text => print_line(key.secret()),
            Output::Json => print_line(described),
        }
        .map(drop)
    }
}

impl ListArgs {
    pub fn print(&self, KeySet { keys }: &KeySet) -> io::Result<()> {
        let row = |key: &ApiKey| {
            let scopes: Vec<&str> = key.scopes.iter().map(|scope| scope.name()).collect();
            [key.name.escape_debug().to_string(), scopes.join(","), rfc3339(key.created.as_millis())]
        };
        let header = ["NAME", "SCOPES", "CREATED"].map(str::to_owned);
        let rows: Vec<_> = [header].into_iter().chain(keys.iter().map(row)).collect();
        match self.output {
            Output::Text => print_line(align(&rows).join("\n")),
            Output::Json => print_line(json!({ "keys": keys.iter().map(describe).collect::<Vec<_>>() })),
        }
        .map(drop)
    }
}

fn describe(key: &ApiKey) -> Value {
    json!({ "name": key.name, "scopes": key.scopes, "created": key.created })
}

fn name(text: &str) -> Result<String, String> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    if (1..=NAME_LEN_MAX).contains(&text.len()) && text.bytes().all(is_allowed) {
        Ok(text.to_owned())
    } else {
        Err(format!("expected 1 to {NAME_LEN_MAX} letters, digits, dots, underscores and hyphens"))
    }
}

fn scope() -> impl TypedValueParser<Value = Scope> {
    let named =
        |name: String| Scope::ALL.into_iter().find(|scope| scope.name() == name).expect("clap checked the name");
    PossibleValuesParser::new(Scope::ALL.map(Scope::name)).map(named)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(name: &str, random: &str) -> NewKey {
        NewKey::new(name.to_owned(), &[Scope::Write, Scope::Read, Scope::Write], random)
    }

    #[test]
    fn a_name_belongs_to_one_key_until_that_is_replaced_or_revoked() {
        let mut keys = KeySet::default();
        key("a", "01").add_to(&mut keys).unwrap();
        assert_eq!(key("a", "02").add_to(&mut keys), Err(Error::Exists("a".to_owned())));
        key("a", "02").replace_in(&mut keys).unwrap();
        let [stored] = &keys.keys[..] else { panic!("{keys:?}") };
        assert_eq!((&stored.sha256, &stored.scopes[..]), (&ApiKey::hash(b"cck_02"), &[Scope::Read, Scope::Write][..]));
        assert_eq!([revoke(&mut keys, "a"), revoke(&mut keys, "a")], [Ok(()), Err(Error::Unknown("a".to_owned()))]);
    }

    #[test]
    fn names_and_the_number_of_keys_are_limited() {
        for wrong in ["", "a b", "a\n", "é", &"x".repeat(NAME_LEN_MAX + 1)] {
            assert!(name(wrong).is_err(), "{wrong}");
        }
        let mut keys = KeySet::default();
        (0..KEYS_MAX).for_each(|n| key(&n.to_string(), "01").add_to(&mut keys).unwrap());
        assert_eq!(key("more", "01").add_to(&mut keys), Err(Error::TooMany));
        assert_eq!(key("0", "02").replace_in(&mut keys), Ok(()));
    }
}
