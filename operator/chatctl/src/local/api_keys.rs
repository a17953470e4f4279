//! `api-keys.json`: the hashed keys of a local cluster's server API. Replicas reload the file every second.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::bail;
use cell_types::backend::{KeySet, Scope};
use operator_commands::api_keys::{self, NewKey};

use super::cluster_file::ClusterFile;
use super::data_dir::DataDir;
use super::keys::KeysLock;
use super::{api, file, secrets};

const POLL_PERIOD: Duration = Duration::from_millis(50);

/// Five seconds, in which replicas load a change.
const LOAD_POLLS_MAX: u32 = 100;

/// Thirty seconds. Another command holds the lock only while it writes one small file.
const LOCK_POLLS_MAX: u32 = 600;

const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// The name of a temporary key, before the ID of the process that holds it.
const TEMPORARY_PREFIX: &str = "chatctl-process-";

pub(crate) fn read(dir: &DataDir) -> Result<KeySet, file::Error> {
    Ok(file::read_json(&dir.api_keys())?.unwrap_or_default())
}

/// Changes the file atomically. Concurrent commands take turns.
pub(crate) fn change(
    dir: &DataDir,
    edit: impl FnOnce(&mut KeySet) -> Result<(), api_keys::Error>,
) -> anyhow::Result<()> {
    for _ in 0..LOCK_POLLS_MAX {
        if let Some(_lock) = KeysLock::try_acquire(dir.root())? {
            let mut keys = read(dir)?;
            edit(&mut keys)?;
            return Ok(file::replace_json(&dir.api_keys(), &keys)?);
        }
        pause();
    }
    bail!("timed out waiting for another chatctl process to release its lock on {}", dir.root().display())
}

/// Waits a limited time until no running replica refuses the key, so that the next command of a script can use it.
pub(crate) fn wait_until_loaded(dir: &DataDir, cluster: &ClusterFile, key: &NewKey) -> anyhow::Result<()> {
    let mut waiting = api::running(dir, cluster)?;
    for _ in 0..LOAD_POLLS_MAX {
        // A replica that does not answer reads the file before it answers again.
        waiting.retain(|address| is_refused(*address, key.secret()).unwrap_or(false));
        if waiting.is_empty() {
            return Ok(());
        }
        pause();
    }
    eprintln!("chatctl: warning: not all replicas have loaded the new key yet; see `chatctl logs`");
    Ok(())
}

#[expect(clippy::disallowed_methods, reason = "it polls other processes, while the command has nothing else to do")]
fn pause() {
    std::thread::sleep(POLL_PERIOD);
}

/// The conversation ID is invalid, so the replica answers right after it has checked the key.
fn is_refused(address: SocketAddr, key: &str) -> io::Result<bool> {
    let mut stream = TcpStream::connect_timeout(&address, PROBE_TIMEOUT)?;
    stream.set_read_timeout(Some(PROBE_TIMEOUT))?;
    let request = format!("GET /v1/conversations/- HTTP/1.1\r\nHost: {address}\r\nAuthorization: Bearer {key}\r\n\r\n");
    stream.write_all(request.as_bytes())?;
    let mut status = [0; "HTTP/1.1 401".len()];
    stream.read_exact(&mut status)?;
    Ok(status.ends_with(b"401"))
}

/// A key that only this process knows. Dropping it revokes it.
pub(crate) struct TemporaryKey {
    dir: DataDir,
    key: NewKey,
}

impl TemporaryKey {
    /// Blocks until the replicas accept it. Also removes the temporary keys of processes that were killed.
    pub(crate) fn create(dir: &DataDir, cluster: &ClusterFile, scopes: &[Scope]) -> anyhow::Result<Self> {
        let key = NewKey::new(format!("{TEMPORARY_PREFIX}{}", std::process::id()), scopes, &secrets::random());
        change(dir, |keys| {
            keys.keys.retain(|other| !is_abandoned(&other.name));
            key.replace_in(keys)
        })?;
        let temporary = Self { dir: dir.clone(), key };
        wait_until_loaded(dir, cluster, &temporary.key)?;
        Ok(temporary)
    }

    pub(crate) fn secret(&self) -> &str {
        self.key.secret()
    }
}

impl Drop for TemporaryKey {
    fn drop(&mut self) {
        if let Err(error) = change(&self.dir, |keys| api_keys::revoke(keys, self.key.name())) {
            eprintln!("chatctl: warning: failed to revoke the temporary key {}: {error:#}", self.key.name());
        }
    }
}

fn is_abandoned(name: &str) -> bool {
    let pid = name.strip_prefix(TEMPORARY_PREFIX).and_then(|pid| pid.parse::<u32>().ok());
    pid.is_some_and(|pid| !super::other_process::exists(pid))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::view::View;

    fn add(dir: &DataDir, name: String) {
        change(dir, |keys| NewKey::new(name, &[Scope::Read], "00").add_to(keys)).unwrap();
    }

    fn names(dir: &DataDir) -> Vec<String> {
        read(dir).unwrap().keys.into_iter().map(|key| key.name).collect()
    }

    #[test]
    fn concurrent_changes_lose_no_key() {
        let temp = tempfile::tempdir().unwrap();
        let dir = &DataDir::create(temp.path()).unwrap();
        std::thread::scope(|threads| (0..6).for_each(|n| drop(threads.spawn(move || add(dir, n.to_string())))));
        assert_eq!(names(dir).len(), 6);
    }

    #[test]
    fn a_temporary_key_does_not_outlive_its_process() {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(temp.path()).unwrap();
        add(&dir, "backend".to_owned());
        add(&dir, format!("{TEMPORARY_PREFIX}{}", u32::MAX));
        let key = TemporaryKey::create(&dir, &View::example().cluster, &[Scope::Import]).unwrap();
        assert_eq!(names(&dir), ["backend", key.key.name()]);
        drop(key);
        assert_eq!(names(&dir), ["backend"]);
    }
}
