//! Advances the rotations of the peer token and the token key, and reports them. Pure, and part of the build step.
//!
//! [`cell_admin::rotation`] describes the steps. Their state is in the keys Secret, so the operator can exit at any time.

use std::collections::BTreeMap;

use cell_admin::Token;
use cell_admin::rotation::{Loaded, OVERLAP_S_DEFAULT, Rotation, SUFFIX};
use cell_types::LoadedKeys;
use crds::status::Reason;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::{Pod, Secret};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use planner::key_set::KeySet;

use crate::cluster::dereference::ClusterObjects;
use crate::cluster::dereference::survey::Statuses;
use crate::cluster::update_status::status::Finding;
use crate::cluster::validate::{Paused, ValidatedSpec};

const CONDITION: &str = "KeysInSync";
const PEER_TOKEN: &str = "peer-token";
const TOKEN_KEY: &str = "token-key";

/// Twice as long as a kubelet needs to deliver a Secret without being prompted.
const DELIVERY_S_MAX: u64 = 180;

/// The most replicas that a message names.
const NAMED_MAX: usize = 3;

/// The next step of both rotations.
#[derive(Default)]
pub(crate) struct KeyRotation {
    /// Entries to set in the keys Secret.
    pub(crate) entries: BTreeMap<String, ByteString>,
    states: Vec<(State, String)>,
    is_paused: bool,
}

/// In the order of precedence in the status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    SourceUnusable,
    Unusable,
    NotReloaded,
    Rotating,
    Overlap,
}

/// What one pod has loaded.
struct Replica<'a> {
    name: String,
    /// `None` if it does not respond.
    loaded: Option<&'a LoadedKeys>,
}

#[derive(Clone, Copy)]
struct Inputs<'a> {
    keys: &'a Secret,
    replicas: &'a [Replica<'a>],
    overlap_s: u32,
    /// No replica has ever run, so no earlier value is in use.
    is_new: bool,
    now: u64,
}

/// Every value that a replica may expect, the one in use first.
pub(crate) fn peer_token(keys: &Secret) -> Result<Token, String> {
    let desired = text(keys, PEER_TOKEN)?.unwrap_or_default();
    desired.parse::<Token>().map_err(|error| error.to_string())?;
    Token::try_from(&read(keys, PEER_TOKEN, desired, 0)?).map_err(|error| error.to_string())
}

pub(crate) fn plan(
    spec: &ValidatedSpec,
    existing: &ClusterObjects,
    statuses: &Statuses,
    now: Timestamp,
) -> KeyRotation {
    let Some(keys) = &existing.keys else { return KeyRotation::default() };
    let replica = |pod: &Pod| {
        let loaded = statuses.get(&spec.names.process(pod)?).and_then(|status| status.keys.as_ref());
        Some(Replica { name: pod.name_any(), loaded })
    };
    let replicas: Vec<_> = existing.pods.iter().filter_map(replica).collect();
    let overlap_s = spec.desired.key_overlap_s.unwrap_or(OVERLAP_S_DEFAULT);
    let (is_new, now) = (existing.sets.is_empty() && existing.pods.is_empty(), now.as_second().unsigned_abs());
    let inputs = Inputs { keys, replicas: &replicas, overlap_s, is_new, now };
    let mut plan = KeyRotation { is_paused: spec.paused == Paused::Yes, ..KeyRotation::default() };
    plan.rotate(PEER_TOKEN, None, &inputs);
    if KeySet::of(&spec.desired).is_none() {
        plan.rotate(TOKEN_KEY, existing.key_secrets.token_key.as_ref(), &inputs);
    } else {
        // The key is unused, so there is nothing to report, and no value needs an overlap if it is used again.
        let mut unused = KeyRotation::default();
        unused.rotate(TOKEN_KEY, None, &Inputs { replicas: &[], is_new: true, ..inputs });
        plan.entries.extend(unused.entries);
    }

    plan
}

impl KeyRotation {
    /// Whether a step is expected within seconds.
    pub(crate) fn is_waiting(&self) -> bool {
        !self.is_paused && self.states.iter().any(|(state, _)| *state == State::Rotating)
    }

    /// Adds the condition `KeysInSync`. While that is false, the cluster is not `Ready`.
    pub(crate) fn report(&self, findings: &mut Vec<Finding>) {
        let Some(worst) = self.states.iter().map(|(state, _)| *state).min() else {
            return findings.push(Finding::new(CONDITION, true, Reason::KeysLoaded, "no key is being rotated"));
        };
        let messages = self.states.iter().filter(|(state, _)| *state == worst).map(|(_, message)| message.as_str());
        let mut message = messages.collect::<Vec<_>>().join("; ");
        if self.is_paused && matches!(worst, State::Rotating | State::Overlap) {
            message.push_str("; the rotation does not continue while spec.paused is true");
        }
        let (reason, affected): (_, &[_]) = match worst {
            State::SourceUnusable => (Reason::TokenSecretUnusable, &[("Ready", false), ("Degraded", true)]),
            State::Unusable => (Reason::KeysUnusable, &[("Ready", false), ("Degraded", true)]),
            State::NotReloaded => (Reason::KeysNotReloaded, &[("Ready", false), ("Degraded", true)]),
            State::Rotating => (Reason::KeysRotating, &[("Ready", false)]),

            State::Overlap => (Reason::KeysOverlap, &[]),
        };
        for &(kind, holds) in affected {
            crate::cluster::update_status::status::flip(findings, Finding::new(kind, holds, reason, message.as_str()));
        }
        findings.push(Finding::new(CONDITION, affected.is_empty(), reason, message));
    }

    /// `source` overrides the entry. If it is unusable, the last value stays in use.
    fn rotate(&mut self, entry: &str, source: Option<&Result<String, String>>, inputs: &Inputs<'_>) {
        let Inputs { keys, replicas, overlap_s, is_new, now } = *inputs;
        match source {
            Some(Ok(key)) => self.set(keys, entry.to_owned(), key),
            Some(Err(why)) => self.states.push((State::SourceUnusable, why.clone())),
            None => {}
        }
        let desired = source.and_then(|key| key.as_deref().ok()).map_or_else(|| text(keys, entry), |key| Ok(Some(key)));
        let mut rotation = match desired.and_then(|desired| read(keys, entry, desired.unwrap_or_default(), now)) {
            Ok(rotation) => rotation,
            Err(why) => {
                let message = format!("the Secret {} has no usable {entry}: {why}", keys.name_any());
                return self.states.push((State::Unusable, message));
            }
        };
        if is_new {
            rotation.complete();
        }
        let fingerprint = rotation.fingerprint();
        let behind = replicas.iter().filter(|replica| replica.is_behind(entry, &fingerprint));
        let behind: Vec<_> = behind.collect();
        let loaded = match replicas.iter().filter(|replica| replica.loaded.is_none()).count() {
            _ if !behind.is_empty() => Loaded::NotAll,
            0 => Loaded::All,
            // The operator may be the one that is cut off.
            unresponsive if unresponsive == replicas.len() => Loaded::NotAll,
            _ => Loaded::AllResponsive,
        };
        let state = unfinished(entry, &rotation, &behind, now);
        if !self.is_paused {
            rotation.advance(loaded, overlap_s, now);
        }
        let is_step = rotation.fingerprint() != fingerprint && !replicas.is_empty();
        let step = is_step.then(|| (State::Rotating, format!("the {entry} is being rotated")));
        self.states.extend(state.or(step).or_else(|| overlap(entry, &rotation, overlap_s)));
        self.set(keys, format!("{entry}{SUFFIX}"), &rotation.to_json());
    }

    fn set(&mut self, keys: &Secret, entry: String, value: &str) {
        if text(keys, &entry) != Ok(Some(value)) {
            self.entries.insert(entry, ByteString(value.into()));
        }
    }
}

impl Replica<'_> {
    /// A replica that still uses a key set reports no token key.
    fn is_behind(&self, entry: &str, fingerprint: &str) -> bool {
        let loaded = self.loaded.map(|loaded| if entry == PEER_TOKEN { &loaded.peer_token } else { &loaded.token_key });
        loaded.and_then(Option::as_ref).is_some_and(|loaded| loaded != fingerprint)
    }
}

/// None if all replicas use the desired value, and accept the same ones.
fn unfinished(entry: &str, rotation: &Rotation, behind: &[&Replica<'_>], now: u64) -> Option<(State, String)> {
    if let Some(first) = behind.first().filter(|_| now > rotation.changed_at().saturating_add(DELIVERY_S_MAX)) {
        let cause = match first.loaded {
            Some(loaded) if !loaded.errors.is_empty() => loaded.errors.join("; "),
            _ => "check the kubelet's access to the Secret, or delete the pod".to_owned(),
        };
        return Some((State::NotReloaded, format!("{} did not load the current {entry}: {cause}", names(behind))));
    }
    let waiting = if behind.is_empty() { String::new() } else { format!(": waiting for {}", names(behind)) };
    let is_open = rotation.is_pending() || !behind.is_empty();
    is_open.then(|| (State::Rotating, format!("the {entry} is being rotated{waiting}")))
}

fn overlap(entry: &str, rotation: &Rotation, overlap_s: u32) -> Option<(State, String)> {
    let end = i64::try_from(rotation.overlap_ends_at(overlap_s)?).ok().and_then(|end| Timestamp::from_second(end).ok());
    let end = end.unwrap_or(Timestamp::MAX);
    Some((State::Overlap, format!("the new {entry} is in use, and the previous one is valid until {end}")))
}

fn names(replicas: &[&Replica<'_>]) -> String {
    let named = replicas.iter().take(NAMED_MAX).map(|replica| replica.name.as_str()).collect::<Vec<_>>().join(", ");
    match replicas.len().saturating_sub(NAMED_MAX) {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}

fn read(keys: &Secret, entry: &str, desired: &str, now: u64) -> Result<Rotation, String> {
    let state = format!("{entry}{SUFFIX}");
    Rotation::read_at(desired, text(keys, &state)?, now).map_err(|error| match error {
        cell_admin::rotation::Error::Empty => "the entry is missing or empty".to_owned(),
        damaged => format!("{damaged}; remove the entry {state}"),
    })
}

fn text<'a>(keys: &'a Secret, entry: &str) -> Result<Option<&'a str>, String> {
    let bytes = keys.data.as_ref().and_then(|data| data.get(entry));
    bytes.map(|bytes| str::from_utf8(&bytes.0).map_err(|_| format!("the entry {entry} is not UTF-8 text"))).transpose()
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: &str = "0123456789abcdef0123456789abcdef";
    const NEW: &str = "fedcba9876543210fedcba9876543210";
    const T: u64 = 1_800_000_000;

    /// One entry of a keys Secret, and reconciliations of it.
    struct Fixture {
        entry: &'static str,
        keys: Secret,
        source: Option<Result<String, String>>,
        is_new: bool,
    }

    /// `KeysInSync`, `Ready` and `Degraded` of an otherwise healthy cluster.
    struct Report {
        reason: Reason,
        message: String,
        is_ready: bool,
        is_degraded: bool,
        writes: usize,
    }

    impl Fixture {
        fn settled(entry: &'static str) -> Self {
            let mut fixture = Self { entry, keys: Secret::default(), source: None, is_new: false };
            fixture.edit(OLD);
            assert_eq!(fixture.reconcile(vec![Some(&LoadedKeys::default())], T - 50).reason, Reason::KeysLoaded);
            fixture
        }

        fn edit(&mut self, value: &str) {
            self.keys.data.get_or_insert_default().insert(self.entry.to_owned(), ByteString(value.into()));
        }

        fn stored(&self) -> Rotation {
            read(&self.keys, self.entry, text(&self.keys, self.entry).unwrap().unwrap(), 0).unwrap()
        }

        /// What a replica reports once its kubelet has delivered the Secret.
        fn delivered(&self) -> LoadedKeys {
            let fingerprint = Some(self.stored().fingerprint());
            LoadedKeys { peer_token: fingerprint.clone(), token_key: fingerprint, ..LoadedKeys::default() }
        }

        fn reconcile(&mut self, reports: Vec<Option<&LoadedKeys>>, now: u64) -> Report {
            let replica = |(index, loaded)| Replica { name: format!("demo-c0-{index}"), loaded };
            let replicas: Vec<_> = reports.into_iter().enumerate().map(replica).collect();
            let mut plan = KeyRotation::default();
            let inputs = Inputs { keys: &self.keys, replicas: &replicas, overlap_s: 600, is_new: self.is_new, now };
            plan.rotate(self.entry, self.source.as_ref(), &inputs);
            let healthy = |kind, holds| Finding::new(kind, holds, Reason::AllWell, "");
            let mut findings = vec![healthy("Ready", true), healthy("Degraded", false)];
            plan.report(&mut findings);
            let (writes, Finding { reason, message, .. }) = (plan.entries.len(), findings.pop().unwrap());
            self.keys.data.get_or_insert_default().extend(plan.entries);
            Report { reason, message, is_ready: findings[0].holds, is_degraded: findings[1].holds, writes }
        }

        fn deliver_and_reconcile(&mut self, now: u64) -> Report {
            let loaded = self.delivered();
            self.reconcile(vec![Some(&loaded)], now)
        }
    }

    #[test]
    fn the_cluster_is_not_ready_until_all_replicas_use_the_new_value_and_is_quiet_afterwards() {
        let mut fixture = Fixture::settled(PEER_TOKEN);
        let before = fixture.delivered();
        fixture.edit(NEW);
        let after = fixture.delivered();
        let split = || vec![Some(&after), Some(&before)];
        let report = fixture.reconcile(split(), T);
        assert_eq!(report.message, "the peer-token is being rotated: waiting for demo-c0-1");
        assert_eq!((report.is_ready, report.is_degraded, fixture.stored().current()), (false, false, OLD));
        let report = fixture.reconcile(split(), T + DELIVERY_S_MAX + 1);
        assert_eq!((report.reason, report.is_degraded, report.writes), (Reason::KeysNotReloaded, true, 0));

        assert!(!fixture.deliver_and_reconcile(T + 200).is_ready);
        let report = fixture.deliver_and_reconcile(T + 201);
        assert_eq!((report.is_ready, report.writes, fixture.stored().current()), (true, 0, NEW));
        assert!(report.message.ends_with("valid until 2027-01-15T08:13:20Z"), "{}", report.message);

        assert!(!fixture.deliver_and_reconcile(T + 800).is_ready);
        let report = fixture.deliver_and_reconcile(T + 801);
        assert_eq!((report.reason, report.writes, fixture.stored().accepted().count()), (Reason::KeysLoaded, 0, 1));
    }

    #[test]
    fn one_unresponsive_replica_delays_a_step_and_all_of_them_block_it() {
        let mut fixture = Fixture::settled(PEER_TOKEN);
        fixture.edit(NEW);
        let loaded = fixture.delivered();
        fixture.reconcile(vec![Some(&loaded), None], T);
        fixture.reconcile(vec![None, None], T + 1000);
        assert_eq!(fixture.stored().current(), OLD);
        fixture.reconcile(vec![Some(&loaded), None], T + 1000);
        assert_eq!(fixture.stored().current(), NEW);
    }

    #[test]
    fn an_existing_secret_is_copied_and_its_loss_changes_no_key() {
        let mut fixture = Fixture::settled(TOKEN_KEY);
        fixture.source = Some(Err("the Secret app does not exist".into()));
        let report = fixture.deliver_and_reconcile(T);
        assert_eq!((report.reason, report.is_ready, report.writes), (Reason::TokenSecretUnusable, false, 0));
        fixture.source = Some(Ok(NEW.into()));
        assert_eq!(fixture.deliver_and_reconcile(T).writes, 2);
        assert_eq!(fixture.stored().accepted().collect::<Vec<_>>(), [OLD, NEW]);
    }

    #[test]
    fn a_new_cluster_never_accepts_the_generated_key_beside_that_of_an_existing_secret() {
        let mut fixture = Fixture { source: Some(Ok(NEW.into())), is_new: true, ..Fixture::settled(TOKEN_KEY) };
        assert_eq!(fixture.reconcile(Vec::new(), T).reason, Reason::KeysLoaded);
        assert_eq!(fixture.stored().accepted().collect::<Vec<_>>(), [NEW]);
    }

    #[test]
    fn an_empty_key_is_reported_and_not_rotated_to() {
        let mut fixture = Fixture::settled(TOKEN_KEY);
        fixture.edit("");
        let report = fixture.reconcile(Vec::new(), T);
        assert_eq!((report.reason, report.is_degraded, report.writes), (Reason::KeysUnusable, true, 0));
    }
}
