//! Reloads keys, tokens and certificates from their files every second, and records what is loaded.
//!
//! Files that belong together form a group, which is read as one snapshot and applied as a whole. If a group is broken, its
//! last good version stays in use, and the error is logged and reported in the replica's status.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{fmt, fs, io};

use anyhow::Context;
use cell_admin::input;
use cell_admin::rotation::{self, Follower, Rotation};
use cell_raft::runtime::run_blocking;
use cell_raft::seams::Clock;
use cell_types::{LoadedKeys, Timestamp};
use tokio::time::sleep;

use super::clock::SystemClock;

/// Every step of a rotation waits for this. A Secret volume is in memory, so reading it costs microseconds.
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

/// In a Secret volume, the link to the folder with the current version of all files. The kubelet replaces it
/// atomically.
const DATA_LINK: &str = "..data";

/// The kubelet replaces the link once per change of the Secret, so the second attempt nearly always succeeds.
const READ_ATTEMPTS: usize = 5;

/// The groups of files that this process follows. Clones share them.
#[derive(Clone, Default)]
pub struct KeyFiles {
    groups: Arc<Mutex<Vec<Group>>>,
    /// Has its own lock, so that a status never waits for a file.
    loaded: Arc<Mutex<LoadedKeys>>,
}

/// A secret that rotates.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Key {
    PeerToken,
    TokenKey,
}

/// One snapshot of a group: the contents of those files that exist, by name.
pub(super) type Files = BTreeMap<String, Vec<u8>>;

/// Applies a snapshot, and records what it applied.
type Load = Box<dyn FnMut(&Files, Timestamp, &mut LoadedKeys) -> anyhow::Result<()> + Send>;

struct Group {
    /// Describes the group in messages.
    what: String,
    folder: PathBuf,
    names: Vec<String>,
    load: Load,
}

impl KeyFiles {
    /// Loads a key file and its rotation state, and calls `apply` now and whenever the valid values change.
    ///
    /// # Errors
    /// If neither the key file nor the state has a value that `apply` accepts.
    pub(crate) fn follow_key(
        &self,
        which: Key,
        file: &Path,
        mut apply: impl FnMut(&Rotation) -> anyhow::Result<()> + Send + 'static,
    ) -> anyhow::Result<()> {
        let (mut group, mut follower) = (KeyGroup::of(file), Follower::default());
        let (folder, names) = (folder_of(file), group.names());
        let load = move |files: &Files, now: Timestamp, loaded: &mut LoadedKeys| {
            group.load(files, |desired, state| {
                let mut next = follower.clone();
                if let Some(rotation) =
                    next.update(desired, state, (now.as_millis() / 1000).saturating_sub(which.grace_s()))?
                {
                    apply(rotation)?;
                    *which.fingerprint_in(loaded) = Some(rotation.fingerprint());
                }
                follower = next;
                Ok(())
            })
        };
        let what = format!("the secret {}", file.display());
        // A pipe can be read only once.
        let is_pipe = fs::metadata(file).is_ok_and(|metadata| !metadata.is_file());
        let group = self.load_first(Group { what, folder, names, load: Box::new(load) })?;
        lock(&self.groups).extend((!is_pipe).then_some(group));
        Ok(())
    }

    /// Calls `load` with the files of these names that are beside `file`, now and then every second.
    ///
    /// # Errors
    /// If the first call fails.
    pub(super) fn follow_beside(
        &self,
        what: &str,
        file: &Path,
        names: &[&str],
        load: impl FnMut(&Files, Timestamp, &mut LoadedKeys) -> anyhow::Result<()> + Send + 'static,
    ) -> anyhow::Result<()> {
        let group = self.load_first(Group::beside(what, file, names, Box::new(load)))?;
        lock(&self.groups).push(group);
        Ok(())
    }

    /// Like [`Self::follow_beside`], for files without which the replica can start. A failure of the first call is only logged.
    pub(super) fn follow_optional(
        &self,
        what: &str,
        file: &Path,
        names: &[&str],
        load: impl FnMut(&Files, Timestamp, &mut LoadedKeys) -> anyhow::Result<()> + Send + 'static,
    ) {
        let mut group = Group::beside(what, file, names, Box::new(load));
        if let Err(error) = group.reload(&mut lock(&self.loaded)) {
            tracing::error!(error = format!("{error:#}"), "a key file is unusable; starting without it");
        }
        lock(&self.groups).push(group);
    }

    pub fn loaded(&self) -> LoadedKeys {
        lock(&self.loaded).clone()
    }

    /// Reloads all groups until the process exits.
    pub(crate) async fn watch(self) {
        loop {
            sleep(RELOAD_INTERVAL).await;
            let this = self.clone();
            run_blocking(move || this.reload()).await;
        }
    }

    fn load_first(&self, mut group: Group) -> anyhow::Result<Group> {
        group.reload(&mut lock(&self.loaded))?;
        Ok(group)
    }

    pub(super) fn reload(&self) {
        let before = self.loaded();
        let (mut loaded, mut errors) = (before.clone(), Vec::new());
        for group in lock(&self.groups).iter_mut() {
            errors.extend(group.reload(&mut loaded).err().map(|error| format!("{error:#}")));
        }
        for error in errors.iter().filter(|error| !before.errors.contains(error)) {
            tracing::error!(%error, "a key file is unusable; the last loaded version stays in use");
        }
        let LoadedKeys { files, peer_token, token_key, .. } = &loaded;
        if (files, peer_token, token_key) != (&before.files, &before.peer_token, &before.token_key) {
            tracing::info!(?files, peer_token, token_key, "reloaded the key files");
        }
        *lock(&self.loaded) = LoadedKeys { errors, ..loaded };
    }
}

impl fmt::Debug for KeyFiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.loaded().fmt(f)
    }
}

impl Key {
    /// A peer that has not loaded the last step still sends the previous token, and must not be cut off.
    fn grace_s(self) -> u64 {
        match self {
            Self::PeerToken => rotation::SILENCE_S_MAX,
            Self::TokenKey => 0,
        }
    }

    fn fingerprint_in(self, loaded: &mut LoadedKeys) -> &mut Option<String> {
        match self {
            Self::PeerToken => &mut loaded.peer_token,
            Self::TokenKey => &mut loaded.token_key,
        }
    }
}

impl Group {
    fn beside(what: &str, file: &Path, names: &[&str], load: Load) -> Self {
        let names = names.iter().map(ToString::to_string).collect();
        Self { what: format!("{what} beside {}", file.display()), folder: folder_of(file), names, load }
    }

    fn reload(&mut self, loaded: &mut LoadedKeys) -> anyhow::Result<()> {
        let files = snapshot(&self.folder, &self.names);
        let outcome = files.and_then(|files| (self.load)(&files, SystemClock.now(), loaded));
        outcome.with_context(|| format!("failed to load {}", self.what))
    }
}

/// A key file and its state file.
struct KeyGroup {
    key: String,
    state: String,
    has_loaded: bool,
}

impl KeyGroup {
    fn of(file: &Path) -> Self {
        let key = file.file_name().unwrap_or_default().to_string_lossy().into_owned();
        Self { state: format!("{key}{}", rotation::SUFFIX), key, has_loaded: false }
    }

    /// The state comes first. A local writer changes the key first, so no snapshot has a state that is newer than its key.
    fn names(&self) -> Vec<String> {
        vec![self.state.clone(), self.key.clone()]
    }

    /// Passes the desired value and the state to `update`. A bad edit of the key must not keep a replica from restarting, so
    /// the first load falls back on the state alone. The next one then reports the error.
    fn load(
        &mut self,
        files: &Files,
        mut update: impl FnMut(&str, Option<&str>) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let state = text(files, &self.state)?;
        let desired = text(files, &self.key).and_then(|key| key.context("the file does not exist"));
        let outcome = desired.and_then(|desired| {
            input::check_len("file", desired.as_bytes(), input::SECRET_LEN_MAX)?;
            update(desired.trim(), state)
        });
        match (std::mem::replace(&mut self.has_loaded, true), state) {
            (false, Some(state)) => outcome.or_else(|_| update(Rotation::parse(state)?.desired(), Some(state))),
            _ => outcome,
        }
    }
}

fn text<'a>(files: &'a Files, name: &str) -> anyhow::Result<Option<&'a str>> {
    files.get(name).map(|bytes| str::from_utf8(bytes).with_context(|| format!("{name} is not UTF-8 text"))).transpose()
}

fn folder_of(file: &Path) -> PathBuf {
    file.parent().unwrap_or(file).to_owned()
}

/// In a Secret volume, all files come from one version of the Secret.
fn snapshot(folder: &Path, names: &[String]) -> anyhow::Result<Files> {
    // Any other folder has no such link.
    let version = || fs::read_link(folder.join(DATA_LINK)).ok();
    for _ in 0..READ_ATTEMPTS {
        let before = version();
        let files = read_all(&folder.join(before.as_deref().unwrap_or(Path::new(""))), names);
        // The kubelet deletes the files of a version only after it has replaced the link.
        if version() == before {
            return files;
        }
    }
    anyhow::bail!("the files changed during each of {READ_ATTEMPTS} attempts to read them")
}

fn read_all(folder: &Path, names: &[String]) -> anyhow::Result<Files> {
    let mut files = Files::new();
    for name in names {
        match input::read(&folder.join(name), input::SETTINGS_LEN_MAX) {
            Ok(content) => drop(files.insert(name.clone(), content)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error).with_context(|| format!("failed to read {name}")),
        }
    }
    Ok(files)
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    /// Follows a key that must not be `bad`. The list has the valid values of each call.
    fn follow(file: &Path) -> anyhow::Result<(KeyFiles, Arc<Mutex<Vec<String>>>)> {
        let (files, applied) = (KeyFiles::default(), Arc::new(Mutex::new(Vec::new())));
        let list = applied.clone();
        files.follow_key(Key::TokenKey, file, move |rotation| {
            anyhow::ensure!(rotation.desired() != "bad", "it is bad");
            lock(&list).push(rotation.accepted().collect::<Vec<_>>().join(" "));
            Ok(())
        })?;
        Ok((files, applied))
    }

    #[test]
    fn a_broken_key_is_reported_and_the_last_good_one_stays_until_it_is_fixed() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("key");
        fs::write(&file, "old\n").unwrap();
        let (files, applied) = follow(&file).unwrap();
        let first = files.loaded().token_key;

        for (content, cause) in
            [(&b"bad"[..], "it is bad"), (b" ", "empty"), (b"\xff", "UTF-8"), (&[b'k'; 70_000], "64 KiB")]
        {
            fs::write(&file, content).unwrap();
            files.reload();
            let LoadedKeys { token_key, errors, .. } = files.loaded();
            assert!(token_key == first && errors.len() == 1 && errors[0].contains(cause), "{errors:?}");
        }

        fs::write(&file, "new").unwrap();
        files.reload();
        files.reload();
        assert_eq!(*lock(&applied), ["old", "old new"]);
        assert!(files.loaded().errors.is_empty() && files.loaded().token_key != first);
    }

    #[test]
    fn a_replica_starts_from_the_state_if_the_key_is_broken() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("key");
        fs::write(&file, "bad").unwrap();
        assert!(format!("{:#}", follow(&file).unwrap_err()).contains(&*file.to_string_lossy()));

        fs::write(rotation::state_path(&file), Rotation::read("old", None).unwrap().to_json()).unwrap();
        let (files, applied) = follow(&file).unwrap();
        files.reload();
        assert_eq!((&lock(&applied)[..], files.loaded().errors.len()), (&["old".to_owned()][..], 1));
    }

    #[test]
    fn a_secret_volume_is_read_from_one_version_while_the_kubelet_replaces_it() {
        let folder = tempfile::tempdir().unwrap();
        let (root, names) = (folder.path(), ["a".to_owned(), "b".to_owned()]);
        let publish = |version: u32| {
            fs::create_dir(root.join(format!("..{version}"))).unwrap();
            names
                .iter()
                .for_each(|name| fs::write(root.join(format!("..{version}/{name}")), version.to_string()).unwrap());
            symlink(format!("..{version}"), root.join("..data_tmp")).unwrap();
            fs::rename(root.join("..data_tmp"), root.join(DATA_LINK)).unwrap();
        };
        publish(0);
        std::thread::scope(|scope| {
            let kubelet = scope.spawn(|| {
                for version in 1..500 {
                    publish(version);
                    fs::remove_dir_all(root.join(format!("..{}", version - 1))).unwrap();
                }
            });
            while !kubelet.is_finished() {
                // At this pace, all attempts can fail.
                if let Ok(files) = snapshot(root, &names) {
                    assert!(files.len() == 2 && files["a"] == files["b"], "{files:?}");
                }
            }
        });
        assert_eq!(snapshot(root, &names).unwrap()["b"], b"499");
    }
}
