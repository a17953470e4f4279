//! How the settings of a cluster reach its replicas, the same for every executor.
//!
//! The flags are those of release 0.1.0, whose replicas exit on any other. Every later setting is an [`Environment`] variable, which
//! a program ignores if it does not know it. See `docs/dev/add-a-setting.md`.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::num::NonZeroU32;
use std::str::FromStr;

use cell_types::Origin;

use crate::{Desired, Limits, Recovery};

/// The paths at which an executor provides files to a replica.
#[derive(Debug, Clone, Copy, Default)]
pub struct ReplicaFiles<'a> {
    /// The shared secret for tokens. It is not passed if there is a key set.
    pub token_key: Option<&'a str>,
    /// A JSON Web Key Set, which takes the place of the URL in the spec.
    pub jwks: Option<&'a str>,
    pub tls_certificate: Option<&'a str>,
    pub tls_key: Option<&'a str>,
    pub push: Option<&'a str>,
}

/// Settings that reach each replica as environment variables. They do not affect the plan.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Environment(BTreeMap<&'static str, String>);

impl Environment {
    /// Sets a variable. Without a value, an earlier one stays, as for any field that a spec omits.
    pub fn set(&mut self, name: &'static str, value: Option<impl ToString>) {
        self.0.extend(value.map(|value| (name, value.to_string())));
    }

    /// The value of a variable, as the type that it was set with.
    pub fn get<T: FromStr<Err: Debug>>(&self, name: &str) -> Option<T> {
        self.0.get(name).map(|text| text.parse().expect("a variable is read as the type that it was set with"))
    }

    /// Names and values, in an order that does not change between calls.
    pub fn variables(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.0.iter().map(|(name, value)| (*name, value.as_str()))
    }
}

impl Desired {
    /// Every flag that follows from the settings, as `--name=value`. An executor adds only the replica's identity and addresses.
    ///
    /// The order is part of the pod template, so changing it restarts every pod.
    pub fn replica_flags(&self, recovery: Option<&Recovery>, files: ReplicaFiles<'_>) -> Vec<String> {
        let retention = [
            ("keep-direct-days", self.retention.direct_days.to_string()),
            ("keep-group-days", self.retention.group_days.to_string()),
        ];
        let jwks = files.jwks.or(self.tokens.jwks.as_deref());
        let paths = [
            ("token-key", files.token_key.filter(|_| jwks.is_none())),
            ("token-jwks", jwks),
            ("tls-certificate", files.tls_certificate),
            ("tls-key", files.tls_key),
            ("push", files.push),
        ];
        let paths = paths.into_iter().filter_map(|(name, path)| Some((name, path?.to_owned())));
        let recovery = recovery.into_iter().flat_map(Recovery::flags);
        let flags = retention.into_iter().chain(recovery).chain(paths).chain(self.flags());
        flags.map(|(name, value)| format!("--{name}={value}")).collect()
    }

    /// The flags of [`Self::replica_flags`] that a gateway has too. It stores nothing, and the home cell enforces the other limits.
    pub fn gateway_flags(&self, files: ReplicaFiles<'_>) -> Vec<String> {
        let of_replicas = ["--keep-", "--move-rate-mb=", "--user-connections-max=", "--conversation-rate="];
        let mut flags = self.replica_flags(None, files);
        flags.retain(|flag| !of_replicas.iter().any(|prefix| flag.starts_with(prefix)));
        flags
    }

    /// The names and values of the flags for token claims, limits and origins, if they are set.
    pub fn flags(&self) -> Vec<(&'static str, String)> {
        let Limits { connections_max, move_rate_mb, user_connections_max, user_rate, conversation_rate, address_rate } =
            &self.limits;
        let number = |number: &Option<NonZeroU32>| number.map(|number| number.to_string());
        let origins: Vec<&str> = self.origins.iter().map(Origin::as_str).collect();
        let flags = [
            ("token-issuer", self.tokens.issuer.clone()),
            ("token-audience", self.tokens.audience.clone()),
            ("connections-max", number(connections_max)),
            ("move-rate-mb", number(move_rate_mb)),
            ("user-connections-max", number(user_connections_max)),
            ("user-rate", number(user_rate)),
            ("conversation-rate", number(conversation_rate)),
            ("address-rate", number(address_rate)),
            ("origins", (!origins.is_empty()).then(|| origins.join(","))),
        ];
        flags.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{Incarnation, VolumeId};

    use super::*;

    const FILES: ReplicaFiles<'static> = ReplicaFiles {
        token_key: Some("key"),
        jwks: None,
        tls_certificate: Some("tls.crt"),
        tls_key: Some("tls.key"),
        push: Some("push.json"),
    };

    fn desired() -> Desired {
        Desired::default_of("local".parse().unwrap())
    }

    #[test]
    fn the_flags_and_their_order_are_those_of_the_first_release() {
        let mut desired = desired();
        (desired.tokens.issuer, desired.tokens.audience) = (Some("me".into()), Some("chat".into()));
        desired.limits = Limits {
            connections_max: NonZeroU32::new(1),
            move_rate_mb: NonZeroU32::new(2),
            user_connections_max: NonZeroU32::new(3),
            user_rate: NonZeroU32::new(4),
            conversation_rate: NonZeroU32::new(5),
            address_rate: NonZeroU32::new(6),
        };
        desired.origins = ["https://a.example".parse().unwrap()].into();
        let recovery = Recovery {
            incarnation: Incarnation::new(2),
            from: VolumeId::new(7),
            leader: None,
            claims: Vec::new(),
            without: Vec::new(),
        };
        assert_eq!(
            desired.replica_flags(Some(&recovery), FILES).join(" "),
            "--keep-direct-days=1826 --keep-group-days=1826 --incarnation=2 --recover=00000000000000000000000000000007 \
             --token-key=key --tls-certificate=tls.crt --tls-key=tls.key --push=push.json --token-issuer=me \
             --token-audience=chat --connections-max=1 --move-rate-mb=2 --user-connections-max=3 --user-rate=4 \
             --conversation-rate=5 --address-rate=6 --origins=https://a.example"
        );
    }

    #[test]
    fn a_key_set_replaces_the_shared_secret_and_a_mounted_one_replaces_the_url() {
        let mut desired = desired();
        desired.tokens.jwks = Some("https://id.example".into());
        assert_eq!(desired.replica_flags(None, FILES)[2], "--token-jwks=https://id.example");
        let mounted = ReplicaFiles { jwks: Some("jwks.json"), ..FILES };
        assert_eq!(desired.replica_flags(None, mounted)[2], "--token-jwks=jwks.json");
    }

    #[test]
    fn a_variable_exists_only_once_it_is_set_and_stays_when_it_is_omitted() {
        let mut environment = Environment::default();
        environment.set("UNSET", None::<u32>);
        environment.set("LIMIT", Some(7));
        environment.set("LIMIT", None::<u32>);
        assert_eq!(environment.variables().collect::<Vec<_>>(), [("LIMIT", "7")]);
        assert_eq!((environment.get::<u32>("LIMIT"), environment.get::<u32>("UNSET")), (Some(7), None));
    }
}
