//! Rotation of a shared secret: the peer token or the token key. Pure; times are Unix seconds.
//!
//! An administrator edits the key file, which holds the *desired* value. A state file beside it holds a [`Rotation`],
//! which the operator or `chatctl up` advances one step whenever all replicas have loaded the previous one:
//!
//! | Step | In use | Also accepted |
//! |---|---|---|
//! | The key file is edited | old | new |
//! | All replicas accept the new value | new | old |
//! | All use the new value, and the overlap is over | new | |
//!
//! Replicas that are one step apart therefore accept each other's value.

use std::collections::BTreeSet;
use std::fmt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// Appended to the name of a key file, it gives the name of the state file.
pub const SUFFIX: &str = ".rotation";

/// How long a replaced value stays valid by default: the default lifetime of a user token.
pub const OVERLAP_S_DEFAULT: u32 = 3600;

/// An HS256 key must be as long as the hash (RFC 7518, 3.2). A shorter one can be guessed offline from any token.
pub const TOKEN_KEY_LEN_MIN: usize = 32;

/// Kubelets deliver a changed Secret within about 90 s. A replica that is down reads the current files when it starts.
pub const SILENCE_S_MAX: u64 = 120;

/// Replaced values that stay valid. Each one costs a signature check for every forged token.
const PREVIOUS_MAX: usize = 8;

/// The state file of a key file.
pub fn state_path(key_file: &Path) -> PathBuf {
    let mut path = key_file.as_os_str().to_owned();
    path.push(SUFFIX);
    path.into()
}

/// Strips the byte order mark and the white space that editors add around a key.
fn trim_key(key: &str) -> &str {
    key.trim_start_matches('\u{feff}').trim()
}

/// Why a key or its state cannot be used. The text never quotes either.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("the key is empty")]
    Empty,
    #[error("the rotation state is damaged at line {line}, column {column}")]
    Damaged { line: usize, column: usize },
    #[error("the rotation state has an empty value, or more than {PREVIOUS_MAX} previous ones")]
    Values,
}

/// The values of one secret that are valid. Its debug form does not show them.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Rotation {
    current: String,
    /// The desired value, until it is in use.
    next: Option<String>,
    /// Oldest first.
    #[serde(default)]
    previous: Vec<Previous>,
    /// When the last step was taken.
    #[serde(default)]
    changed_at: u64,
    /// Replaced values get no overlap. Cleared when all replicas have dropped them.
    #[serde(default)]
    is_urgent: bool,
    /// See [`Self::revoked_at`].
    #[serde(default)]
    revoked_at: u64,
    /// The overlap at the last step, so that replicas can end an overlap by themselves.
    #[serde(default)]
    overlap_s: Option<u32>,
    /// How many of the oldest values have expired, although the state file still lists them.
    #[serde(skip)]
    expired: usize,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Previous {
    value: String,
    replaced_at: u64,
}

/// Which replicas have loaded the present step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Loaded {
    All,
    /// All replicas that respond, but some do not respond.
    AllResponsive,
    NotAll,
}

impl Rotation {
    /// Parses the contents of the key file and the state file. White space and a byte order mark are ignored.
    ///
    /// # Errors
    /// If the key is empty or the state is damaged.
    pub fn read(desired: &str, state: Option<&str>) -> Result<Self, Error> {
        Self::read_at(desired, state, 0)
    }

    /// As [`Self::read`], for the process that stores the result: an edit of the key counts from `now`.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub fn read_at(desired: &str, state: Option<&str>, now: u64) -> Result<Self, Error> {
        let first = || Ok(Self { current: trim_key(desired).to_owned(), ..Self::default() });
        let mut rotation = state.map_or_else(first, Self::parse)?;
        rotation.request(desired, now)?;
        Ok(rotation)
    }

    /// Parses the state file alone.
    ///
    /// # Errors
    /// If it is damaged.
    pub fn parse(state: &str) -> Result<Self, Error> {
        let damaged = |error: serde_json::Error| Error::Damaged { line: error.line(), column: error.column() };
        let rotation: Self = serde_json::from_str(state).map_err(damaged)?;
        if rotation.previous.len() > PREVIOUS_MAX || rotation.accepted().any(str::is_empty) {
            return Err(Error::Values);
        }
        Ok(rotation)
    }

    /// The content of the state file.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("strings and numbers are JSON")
    }

    /// The value to send or to sign with.
    pub fn current(&self) -> &str {
        &self.current
    }

    /// The value in the key file.
    pub fn desired(&self) -> &str {
        self.next.as_deref().unwrap_or(&self.current)
    }

    /// All valid values: the current one, then the others from the newest to the oldest.
    pub fn accepted(&self) -> impl Iterator<Item = &str> {
        self.values(self.expired)
    }

    fn values(&self, expired: usize) -> impl Iterator<Item = &str> {
        let previous = self.previous.iter().skip(expired).rev().map(|previous| previous.value.as_str());
        [self.current.as_str()].into_iter().chain(self.next.as_deref()).chain(previous)
    }

    /// When [`Self::revoke`] was last called, or 0. Sessions that were authenticated before it must end.
    pub fn revoked_at(&self) -> u64 {
        self.revoked_at
    }

    /// When the last step was taken, or 0.
    pub fn changed_at(&self) -> u64 {
        self.changed_at
    }

    /// Equal for two processes exactly if they have loaded the same step.
    pub fn fingerprint(&self) -> String {
        let mut hash = Sha256::new().chain_update(self.revoked_at.to_be_bytes());
        for value in [self.current()].into_iter().chain(self.values(0).collect::<BTreeSet<_>>()) {
            hash.update((value.len() as u64).to_be_bytes());
            hash.update(value);
        }
        data_encoding::HEXLOWER.encode(&hash.finalize()[..8])
    }

    /// Whether the desired value is not in use yet.
    pub fn is_pending(&self) -> bool {
        self.next.is_some()
    }

    /// Whether all replicas accept the desired value, and have dropped the others if that was urgent.
    pub fn is_settled(&self) -> bool {
        !self.is_pending() && !self.is_urgent
    }

    /// When the overlap of the last replaced value ends. None if there is no such value.
    pub fn overlap_ends_at(&self, overlap_s: u32) -> Option<u64> {
        self.previous.iter().map(|previous| self.expiry(previous, overlap_s)).max()
    }

    /// Takes the next step, if the replicas are ready for it and it is due.
    pub fn advance(&mut self, loaded: Loaded, overlap_s: u32, now: u64) {
        let has_waited = self.is_urgent || now >= self.changed_at.saturating_add(SILENCE_S_MAX);
        if loaded == Loaded::NotAll || (loaded == Loaded::AllResponsive && !has_waited) {
            return;
        }
        if self.is_pending() || !self.previous.is_empty() {
            self.overlap_s = Some(overlap_s);
        }
        if let Some(next) = self.next.take() {
            let replaced = std::mem::replace(&mut self.current, next);
            self.push_previous(replaced, now);
            self.changed_at = now;
            return;
        }
        let unexpired = self.previous.iter().filter(|previous| now < self.expiry(previous, overlap_s));
        let unexpired: Vec<_> = unexpired.cloned().collect();
        if unexpired == self.previous {
            self.is_urgent = false;
        } else {
            (self.previous, self.changed_at) = (unexpired, now);
        }
    }

    /// Skips the overlap but not the steps, so that replicas stay connected. For a peer token that has leaked.
    pub fn expedite(&mut self) {
        self.is_urgent = true;
    }

    /// Leaves only the desired value, in one step. For when no replica is running.
    pub fn complete(&mut self) {
        let current = self.desired().to_owned();
        *self = Self { current, revoked_at: self.revoked_at, ..Self::default() };
    }

    /// Leaves only the desired value, in one step, and ends all sessions. For a token key that has leaked.
    pub fn revoke(&mut self, now: u64) {
        let revoked_at = now.max(self.revoked_at.saturating_add(1));
        self.complete();
        (self.revoked_at, self.changed_at) = (revoked_at, now);
        self.expedite();
    }

    /// Makes `desired` the next value, unless it already is the desired one.
    fn request(&mut self, desired: &str, now: u64) -> Result<(), Error> {
        let desired = trim_key(desired);
        if desired.is_empty() {
            return Err(Error::Empty);
        }
        if desired == self.desired() {
            return Ok(());
        }
        self.previous.retain(|previous| previous.value != desired);
        // Replicas may have accepted it already, so it may be in use.
        if let Some(abandoned) = self.next.take() {
            self.push_previous(abandoned, now);
        }
        let is_undone = desired == self.current;
        self.next = (!is_undone).then(|| desired.to_owned());
        self.changed_at = now;
        Ok(())
    }

    fn push_previous(&mut self, value: String, replaced_at: u64) {
        self.previous.push(Previous { value, replaced_at });
        if self.previous.len() > PREVIOUS_MAX {
            self.previous.remove(0);
        }
    }

    fn expiry(&self, previous: &Previous, overlap_s: u32) -> u64 {
        if self.is_urgent { 0 } else { previous.replaced_at.saturating_add(overlap_s.into()) }
    }
}

impl fmt::Debug for Rotation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Rotation({})", self.fingerprint())
    }
}

/// A replica's view of a key file and its state file. Without a state file, it takes the steps itself, by the clock.
#[derive(Debug, Clone, Default)]
pub struct Follower(Option<Rotation>);

impl Follower {
    /// Call about every second. Returns the rotation if the valid values have changed.
    ///
    /// # Errors
    /// If the key is empty or the state is damaged. The last values then stay valid.
    pub fn update(&mut self, desired: &str, state: Option<&str>, now: u64) -> Result<Option<&Rotation>, Error> {
        let mut rotation = match (state, self.0.clone()) {
            (None, Some(mut own)) => {
                own.request(desired, now)?;
                own.advance(Loaded::AllResponsive, OVERLAP_S_DEFAULT, now);
                own
            }
            _ => Rotation::read_at(desired, state, now)?,
        };
        // The process that writes the state file may be down.
        let overlap_s = rotation.overlap_s.filter(|_| state.is_some()).map_or(u64::MAX, u64::from);
        rotation.expired = rotation
            .previous
            .iter()
            .take_while(|previous| previous.replaced_at.saturating_add(overlap_s) <= now)
            .count();
        let step = |rotation: &Rotation| (rotation.fingerprint(), rotation.expired);
        let is_changed = self.0.as_ref().is_none_or(|last| step(last) != step(&rotation));
        let rotation = &*self.0.insert(rotation);
        Ok(is_changed.then_some(rotation))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_ends_an_overlap_even_if_the_state_does_not_advance() {
        let state = Rotation::read("old", None).unwrap().to_json();
        let mut rotation = Rotation::read("\u{feff}new\r\n", Some(&state)).unwrap();
        rotation.advance(Loaded::All, 60, 1_000);
        let (state, mut follower) = (rotation.to_json(), Follower::default());
        for (now, accepted) in [(1_059, vec!["new", "old"]), (1_060, vec!["new"])] {
            let loaded = follower.update("new", Some(&state), now).unwrap().unwrap();
            assert_eq!(
                (loaded.accepted().collect::<Vec<_>>(), loaded.fingerprint()),
                (accepted, rotation.fingerprint())
            );
        }
    }

    const T: u64 = 1_800_000_000;

    fn edited(rotation: &Rotation, desired: &str, now: u64) -> Rotation {
        Rotation::read_at(desired, Some(&rotation.to_json()), now).unwrap()
    }

    fn pending() -> Rotation {
        edited(&Rotation::read("old", None).unwrap(), "new\n", T)
    }

    fn advanced(mut rotation: Rotation, loaded: Loaded, now: u64) -> Rotation {
        rotation.advance(loaded, 600, now);
        rotation
    }

    fn values(rotation: &Rotation) -> Vec<&str> {
        rotation.accepted().collect()
    }

    #[test]
    fn a_new_value_is_accepted_then_used_and_the_old_one_expires_after_the_overlap() {
        assert_eq!(values(&pending()), ["old", "new"]);
        let switched = advanced(pending(), Loaded::All, T + 5);
        assert_eq!((values(&switched), switched.overlap_ends_at(600)), (vec!["new", "old"], Some(T + 605)));
        assert_eq!(advanced(switched.clone(), Loaded::All, T + 604), switched);
        assert_eq!(values(&advanced(switched, Loaded::All, T + 605)), ["new"]);
    }

    #[test]
    fn a_replica_that_lags_holds_every_step_and_one_that_is_down_only_for_a_while() {
        assert_eq!(advanced(pending(), Loaded::NotAll, T + 100_000), pending());
        assert_eq!(advanced(pending(), Loaded::AllResponsive, T + SILENCE_S_MAX - 1), pending());
        let switched = advanced(pending(), Loaded::AllResponsive, T + SILENCE_S_MAX);
        assert_eq!(switched.current(), "new");
        assert_eq!(advanced(switched.clone(), Loaded::NotAll, T + 100_000), switched);
    }

    #[test]
    fn a_replica_that_sees_an_edit_first_reports_the_fingerprint_that_the_operator_expects() {
        let settled = Rotation::read("old", None).unwrap();
        assert_eq!(Rotation::read("new", Some(&settled.to_json())).unwrap().fingerprint(), pending().fingerprint());
        assert_ne!(settled.fingerprint(), pending().fingerprint());
        assert_ne!(advanced(pending(), Loaded::All, T).fingerprint(), pending().fingerprint());
    }

    #[test]
    fn a_second_edit_and_an_undo_keep_every_value_that_may_be_in_use() {
        assert_eq!(values(&edited(&pending(), "newer", T + 1)), ["old", "newer", "new"]);
        let undone = edited(&pending(), "old", T + 10);
        assert_eq!((values(&undone), undone.is_pending()), (vec!["old", "new"], false));
        let back = edited(&advanced(pending(), Loaded::All, T), "old", T + 10);
        assert_eq!((values(&back), back.desired()), (vec!["new", "old"], "old"));
    }

    #[test]
    fn many_edits_displace_the_oldest_values_but_not_the_one_in_use() {
        let rotation = (0..20).fold(pending(), |rotation, edit| edited(&rotation, &format!("v{edit}"), T + edit));
        assert_eq!((values(&rotation).len(), rotation.current(), rotation.desired()), (PREVIOUS_MAX + 2, "old", "v19"));
    }

    #[test]
    fn expediting_skips_the_overlap_once() {
        let mut urgent = pending();
        urgent.expedite();
        let switched = advanced(urgent, Loaded::AllResponsive, T);
        assert_eq!(values(&switched), ["new", "old"]);
        let dropped = advanced(switched, Loaded::AllResponsive, T);
        assert_eq!((values(&dropped), dropped.is_settled()), (vec!["new"], false));
        let done = advanced(dropped, Loaded::All, T);
        assert!(done.is_settled());
        assert_eq!(advanced(edited(&done, "newer", T), Loaded::All, T).overlap_ends_at(600), Some(T + 600));
    }

    #[test]
    fn each_revocation_counts_also_if_the_clock_is_behind() {
        let mut rotation = pending();
        rotation.revoke(T);
        assert_eq!((values(&rotation), rotation.revoked_at()), (vec!["new"], T));
        rotation.revoke(T - 50);
        assert_eq!(rotation.revoked_at(), T + 1);
    }

    #[test]
    fn without_a_state_file_a_replica_rotates_by_the_clock() {
        let mut follower = Follower::default();
        let mut update = |key, now| follower.update(key, None, now).unwrap().map(|rotation| values(rotation).join(" "));
        assert_eq!([update("old", T), update("old", T + 1)], [Some("old".into()), None]);
        assert_eq!(update("new", T + 2).unwrap(), "old new");
        let switch = T + 2 + SILENCE_S_MAX;
        assert_eq!(update("new", switch).unwrap(), "new old");
        assert_eq!(update("new", switch + u64::from(OVERLAP_S_DEFAULT)).unwrap(), "new");
    }

    #[test]
    fn bad_input_is_refused_without_being_quoted() {
        assert_eq!(Rotation::read(" \n", None), Err(Error::Empty));
        assert_eq!(Rotation::parse(r#"{"current":""}"#), Err(Error::Values));
        assert!(!Rotation::parse(r#""hunter2""#).unwrap_err().to_string().contains("hunter2"));
        assert!(!format!("{:?}", pending()).contains("old"));
    }
}
