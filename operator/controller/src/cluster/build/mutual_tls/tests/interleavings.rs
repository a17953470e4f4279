//! Explores every order in which the operator steps, the spec changes, and replicas load the keys Secret.

use std::collections::{BTreeSet, HashSet};

use cell_admin::tls::Mode;

use super::super::decide::{
    Authority, Certificate, Credentials, DAY_S, LOAD_TIMEOUT_S, Origin, ReplicaCounts, Situation, Source, Step, decide,
};

const START_S: u64 = 1_800_000_000;

/// Changes of the spec or requests in one run. They may come in the middle of a switch or a rotation.
const EVENTS_MAX: u8 = 3;

fn credentials(ca: &str, serial: usize) -> Credentials {
    let validity = START_S - DAY_S..=START_S + 90 * DAY_S;
    let certificate = Certificate { chain: format!("{ca}#{serial}"), key: String::new(), ca: ca.to_owned(), validity };
    Credentials { certificate, trusted: BTreeSet::from([ca.to_owned()]) }
}

fn authority(number: u8) -> Authority {
    let expires_s = START_S + 730 * DAY_S;
    Authority { certificate: format!("own {number}"), key: String::new(), expires_s, request: None }
}

/// A cluster that requires TLS and has nothing to do.
fn idle_cluster() -> Situation {
    Situation {
        now_s: START_S,
        is_enabled: true,
        is_new: false,
        mode: Mode::Require,
        installed: Some(credentials("own 0", 0)),
        changed_s: START_S,
        source: Source::Operator,
        authority: Some(authority(0)),
        is_ca_requested: false,
        is_certificate_requested: false,
        replicas: ReplicaCounts { current: 3, ..ReplicaCounts::default() },
        is_image_verified: true,
    }
}

/// One revision of the keys Secret.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Files {
    /// An index into [`MODES`].
    mode: usize,
    credentials: Option<Credentials>,
}

const MODES: [Mode; 3] = [Mode::Off, Mode::Send, Mode::Require];

impl Files {
    fn reaches(&self, other: &Self) -> bool {
        match (&self.credentials, &other.credentials) {
            (Some(own), Some(other)) => {
                own.trusted.contains(&other.certificate.ca) && other.trusted.contains(&own.certificate.ca)
            }
            _ => MODES[self.mode.max(other.mode)] != Mode::Require,
        }
    }
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Run {
    /// Every revision that a replica has loaded or may still load, oldest first.
    revisions: Vec<Files>,
    /// The index of each replica's revision, sorted because replicas are interchangeable.
    loaded: [usize; 3],
    is_enabled: bool,
    /// The CA of `spec.mutualTls.secret`, and the serial number of its certificate.
    secret: Option<(&'static str, usize)>,
    own_ca: u8,
    is_ca_requested: bool,
    is_certificate_requested: bool,
    events: u8,
}

impl Run {
    fn starting_at(files: Files) -> Self {
        Self {
            is_enabled: files.credentials.is_some(),
            revisions: vec![files],
            loaded: [0; 3],
            secret: None,
            own_ca: 0,
            is_ca_requested: false,
            is_certificate_requested: false,
            events: 0,
        }
    }

    fn newest(&self) -> &Files {
        self.revisions.last().unwrap()
    }

    fn situation(&self) -> Situation {
        let current = self.loaded.iter().filter(|index| **index + 1 == self.revisions.len()).count();
        Situation {
            is_enabled: self.is_enabled,
            mode: MODES[self.newest().mode],
            installed: self.newest().credentials.clone(),
            source: self.secret.map_or(Source::Operator, |(ca, serial)| Source::Secret(credentials(ca, serial))),
            authority: Some(authority(self.own_ca)),
            is_ca_requested: self.is_ca_requested,
            is_certificate_requested: self.is_certificate_requested,
            replicas: ReplicaCounts { current, late: self.loaded.len() - current, ..ReplicaCounts::default() },
            ..idle_cluster()
        }
    }

    /// None if the step changes nothing.
    fn after(&self, step: Step) -> Option<Self> {
        let (mut next, mut files) = (self.clone(), self.newest().clone());
        if matches!(step, Step::CreateCa | Step::Install(Origin::NewAuthority)) {
            (next.own_ca, next.is_ca_requested) = (self.own_ca + 1, false);
        }
        let mut issue = |origin: Origin| {
            next.is_certificate_requested = false;
            match origin {
                Origin::Secret(credentials) => credentials,
                _ => credentials(&authority(next.own_ca).certificate, 0),
            }
        };
        match step {
            Step::Idle | Step::Wait => return None,
            Step::CreateCa => return Some(next),
            Step::SetMode(Mode::Off) => files = Files { mode: 0, credentials: None },
            Step::SetMode(mode) => files.mode = MODES.iter().position(|known| *known == mode).unwrap(),
            Step::Install(origin) => files = Files { mode: files.mode.max(1), credentials: Some(issue(origin)) },
            Step::Trust(trusted) => files.credentials.as_mut().unwrap().trusted = trusted,
            Step::Renew(origin) => files.credentials.as_mut().unwrap().certificate = issue(origin).certificate,
        }
        next.revisions.push(files);
        Some(next)
    }

    /// A replica loads any later revision, not always the newest.
    fn after_loads(&self) -> Vec<Self> {
        let load = |replica: usize, index: usize| {
            let mut next = self.clone();
            next.loaded[replica] = index;
            next.loaded.sort_unstable();
            let oldest = next.loaded[0];
            next.revisions.drain(..oldest);
            next.loaded = next.loaded.map(|index| index - oldest);
            next
        };
        let later =
            |replica: usize| (self.loaded[replica] + 1..self.revisions.len()).map(move |index| (replica, index));
        (0..self.loaded.len()).flat_map(later).map(|(replica, index)| load(replica, index)).collect()
    }

    fn after_events(&self) -> Vec<Self> {
        let next = || Self { events: self.events + 1, ..self.clone() };
        let sources = [None, Some(("first", 1)), Some(("first", 2)), Some(("second", 1))];
        let mut runs = Vec::from(sources.map(|secret| Self { secret, ..next() }));
        runs.push(Self { is_enabled: !self.is_enabled, ..next() });
        runs.push(Self { is_ca_requested: true, ..next() });
        runs.push(Self { is_certificate_requested: true, ..next() });
        runs.retain(|run| run.events <= EVENTS_MAX);
        runs
    }

    /// The operator connects with the newest revision, which a restarted replica has too.
    fn is_connected(&self) -> bool {
        let mut used = self.loaded.to_vec();
        used.push(self.revisions.len() - 1);
        used.iter().all(|one| used.iter().all(|other| self.revisions[*one].reaches(&self.revisions[*other])))
    }

    /// Whether the spec is reached once nothing else happens.
    fn converges(&self) -> bool {
        let mut run = self.clone();
        for _ in 0..8 {
            run.loaded = [run.revisions.len() - 1; 3];
            let Some(next) = run.after(decide(&run.situation())) else { break };
            run = next;
        }
        let (ca, serial) =
            run.secret.map_or((authority(run.own_ca).certificate, 0), |(ca, serial)| (ca.into(), serial));
        let desired = Files { mode: 2, credentials: Some(credentials(&ca, serial)) };
        let desired = if run.is_enabled { desired } else { Files { mode: 0, credentials: None } };
        *run.newest() == desired && decide(&run.situation()) == Step::Idle
    }
}

/// Returns the number of states, or None if two processes could not connect in one.
fn explore(operator: impl Fn(Situation) -> Step) -> Option<usize> {
    let starts = [Files { mode: 0, credentials: None }, Files { mode: 2, credentials: idle_cluster().installed }];
    let (mut open, mut visited) = (Vec::from(starts.map(Run::starting_at)), HashSet::new());
    while let Some(run) = open.pop() {
        if !visited.insert(run.clone()) {
            continue;
        }
        if !run.is_connected() {
            return None;
        }
        assert!(run.converges(), "the operator does not reach the spec after {} events", run.events);
        open.extend(run.after(operator(run.situation())));
        open.extend(run.after_loads());
        open.extend(run.after_events());
    }
    Some(visited.len())
}

#[test]
fn all_processes_reach_each_other_in_every_interleaving_and_the_spec_is_reached() {
    let states = explore(|situation| decide(&situation)).expect("two processes cannot connect");
    assert!(states > 1_000, "{states}");
}

#[test]
fn an_operator_that_ignores_one_late_replica_splits_the_cell() {
    let hasty = |mut situation: Situation| {
        situation.replicas.late = situation.replicas.late.saturating_sub(1);
        decide(&situation)
    };
    assert_eq!(explore(hasty), None);
}

#[test]
fn an_unresponsive_replica_delays_a_step_for_a_limited_time() {
    let replicas = ReplicaCounts { current: 2, unresponsive: 1, ..ReplicaCounts::default() };
    let at = |now_s| decide(&Situation { now_s, replicas, authority: Some(authority(1)), ..idle_cluster() });
    assert!(at(START_S + LOAD_TIMEOUT_S - 1) == Step::Wait);
    assert!(matches!(at(START_S + LOAD_TIMEOUT_S), Step::Trust(_)));
    assert!(decide(&Situation { replicas, ..idle_cluster() }) == Step::Idle, "a restart is not a rotation");
}

#[test]
fn a_replica_that_never_loads_its_files_blocks_no_renewal_and_a_new_ca_only_until_expiry_is_near() {
    let replicas = ReplicaCounts { current: 2, late: 1, ..ReplicaCounts::default() };
    let on = |day: u64, ca: u8| {
        decide(&Situation { now_s: START_S + day * DAY_S, replicas, authority: Some(authority(ca)), ..idle_cluster() })
    };
    assert!(on(30, 0) == Step::Wait && matches!(on(31, 0), Step::Renew(_)));
    assert!(on(60, 1) == Step::Wait && matches!(on(70, 1), Step::Trust(_)));
}

#[test]
fn tls_becomes_required_only_when_every_replica_is_known_to_support_it() {
    let step = |mode, replicas, is_image_verified| {
        decide(&Situation { now_s: START_S + LOAD_TIMEOUT_S, mode, replicas, is_image_verified, ..idle_cluster() })
    };
    let one_unresponsive = ReplicaCounts { current: 2, unresponsive: 1, ..ReplicaCounts::default() };
    assert!(step(Mode::Send, one_unresponsive, false) == Step::Idle);
    assert!(step(Mode::Send, one_unresponsive, true) == Step::SetMode(Mode::Require));
    assert!(step(Mode::Require, one_unresponsive, false) == Step::Idle, "an upgrade does not reopen the ports");

    let rolled_back = ReplicaCounts { late: 1, unresponsive: 1, unsupported: 1, current: 0 };
    assert!(step(Mode::Require, rolled_back, false) != Step::SetMode(Mode::Send));
}

#[test]
fn a_certificate_that_was_just_issued_waits_for_slow_clocks() {
    let mut fresh = credentials("own 0", 1);
    fresh.certificate.validity = START_S..=START_S + 90 * DAY_S;
    let at = |now_s| decide(&Situation { now_s, source: Source::Secret(fresh.clone()), ..idle_cluster() });
    assert!(at(START_S + 59) == Step::Wait && matches!(at(START_S + 60), Step::Renew(_)));
}

#[test]
fn an_unusable_secret_changes_nothing_unless_a_cluster_would_be_left_without_tls() {
    let external = Some(credentials("first", 1));
    let unusable = Situation { source: Source::Unusable(String::new()), installed: external, ..idle_cluster() };
    assert!(decide(&unusable) == Step::Idle);
    let off = Situation { mode: Mode::Off, installed: None, ..unusable.clone() };
    assert!(decide(&off) == Step::Idle);
    for stranded in [Situation { is_new: true, ..off }, Situation { installed: None, ..unusable }] {
        assert!(decide(&stranded) == Step::Install(Origin::Authority(authority(0))));
    }
}
