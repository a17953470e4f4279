//! Rotation of a local cluster's token key and peer token: `up` does what the operator does on Kubernetes.
//!
//! [`cell_admin::rotation`] describes the files and the steps.

use std::fs::{File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use cell_admin::Token;
use cell_admin::input::{self, SETTINGS_LEN_MAX};
use cell_admin::rotation::{self, Loaded, Rotation, state_path};
use cell_types::ReplicaStatus;

use super::data_dir::DataDir;
use super::{clock, file, secrets};

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    File(#[from] file::Error),
    #[error("{} or its .rotation file cannot be used: {source}", .path.display())]
    Rotation { path: PathBuf, source: rotation::Error },
    #[error("invalid peer token in peer.token: {0}")]
    Token(#[from] cell_admin::token::Error),
}

/// A secret that can be rotated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Key {
    /// The HS256 key of user tokens, in token.key
    TokenKey,
    /// The secret with which replicas authenticate, in peer.token
    PeerToken,
}

/// Every value that a replica may expect.
pub(crate) fn peer_token(dir: &DataDir) -> Result<Token, Error> {
    Ok(Token::try_from(&Key::PeerToken.read(dir)?)?)
}

impl Key {
    pub(crate) fn path(self, dir: &DataDir) -> PathBuf {
        match self {
            Self::TokenKey => dir.token_key(),
            Self::PeerToken => dir.peer_token(),
        }
    }

    pub(crate) fn read(self, dir: &DataDir) -> Result<Rotation, Error> {
        self.read_with_state(dir).map(|(rotation, _)| rotation)
    }

    /// Creates the key if it is missing. One that was replaced while no replica ran needs no overlap.
    pub(crate) fn prepare(self, dir: &DataDir) -> Result<Rotation, Error> {
        secrets::ensure(&self.path(dir))?;
        let (mut rotation, stored) = self.read_with_state(dir)?;
        if stored.as_ref() != Some(&rotation) {
            rotation.complete();
            self.store(dir, &rotation)?;
        }
        Ok(rotation)
    }

    /// Takes the next step if it is due, and returns its description. `statuses` are the responses of the `running`
    /// replicas.
    pub(crate) fn advance(
        self,
        dir: &DataDir,
        statuses: &[&ReplicaStatus],
        running: usize,
        overlap_s: u32,
    ) -> Result<Option<String>, Error> {
        let Some(_lock) = KeysLock::try_acquire(dir.root())? else { return Ok(None) };
        let (mut rotation, stored) = self.read_with_state(dir)?;
        let expected = rotation.fingerprint();
        let loaded = if statuses.iter().any(|status| self.loaded_by(status).is_some_and(|loaded| loaded != expected)) {
            Loaded::NotAll
        } else if statuses.len() < running {
            Loaded::AllResponsive
        } else {
            Loaded::All
        };
        rotation.advance(loaded, overlap_s, clock::unix_seconds());
        if stored.as_ref() == Some(&rotation) {
            return Ok(None);
        }
        self.store(dir, &rotation)?;
        Ok(Some(format!("{}: {}", self.name(), describe(&rotation))))
    }

    /// Replaces the key with a random one.
    pub(crate) fn replace(self, dir: &DataDir) -> Result<(), Error> {
        Ok(file::replace(&self.path(dir), secrets::random().as_bytes())?)
    }

    /// Revokes all values except the one in the key file.
    pub(crate) fn revoke_previous(self, dir: &DataDir) -> Result<(), Error> {
        let _lock = KeysLock::acquire(dir.root())?;
        let mut rotation = self.read(dir)?;
        match self {
            Self::TokenKey => rotation.revoke(clock::unix_seconds()),
            Self::PeerToken => rotation.expedite(),
        }
        self.store(dir, &rotation)
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::TokenKey => "token.key",
            Self::PeerToken => "peer.token",
        }
    }

    /// The rotation with the key file's value, and as it is stored. The state is read first, because it is written last.
    fn read_with_state(self, dir: &DataDir) -> Result<(Rotation, Option<Rotation>), Error> {
        let (path, state) = (self.path(dir), state_path(&self.path(dir)));
        let state = match input::read_text(&state, SETTINGS_LEN_MAX) {
            Ok(state) => Some(state),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(source) => return Err(file::Error::new("read", &state, source).into()),
        };
        let desired = secrets::read(&path)?;
        if self == Self::PeerToken {
            desired.parse::<Token>()?;
        }
        let unusable = |source| Error::Rotation { path: path.clone(), source };
        let rotation = Rotation::read_at(&desired, state.as_deref(), clock::unix_seconds()).map_err(unusable)?;
        Ok((rotation, state.as_deref().map(Rotation::parse).transpose().map_err(unusable)?))
    }

    fn store(self, dir: &DataDir, rotation: &Rotation) -> Result<(), Error> {
        Ok(file::replace(&state_path(&self.path(dir)), rotation.to_json().as_bytes())?)
    }

    fn loaded_by(self, status: &ReplicaStatus) -> Option<&str> {
        let loaded = status.keys.as_ref()?;
        match self {
            Self::TokenKey => loaded.token_key.as_deref(),
            Self::PeerToken => loaded.peer_token.as_deref(),
        }
    }
}

/// Describes the state of a rotation.
pub(crate) fn describe(rotation: &Rotation) -> &'static str {
    if !rotation.is_settled() {
        "waiting for the replicas to load the change"
    } else if rotation.accepted().count() > 1 {
        "the new value is in use, and the previous one stays valid for spec.keyRotation.overlapS (default: one hour)"
    } else {
        "only the latest value is valid"
    }
}

/// Keeps `up` from overwriting a revocation with a state that it read before. It locks the data directory itself.
pub(super) struct KeysLock {
    _folder: File,
}

impl KeysLock {
    fn acquire(root: &Path) -> Result<Self, file::Error> {
        let folder = File::open(root).and_then(|folder| folder.lock().map(|()| folder));
        folder.map(|folder| Self { _folder: folder }).map_err(|source| file::Error::new("lock", root, source))
    }

    /// None if another process holds it.
    pub(super) fn try_acquire(root: &Path) -> Result<Option<Self>, file::Error> {
        let folder = File::open(root).map_err(|source| file::Error::new("open", root, source))?;
        match folder.try_lock() {
            Ok(()) => Ok(Some(Self { _folder: folder })),
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(source)) => Err(file::Error::new("lock", root, source)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_that_is_replaced_while_the_cluster_is_down_gets_no_overlap_but_a_running_one_survives_a_restart() {
        let temp = tempfile::tempdir().unwrap();
        let (dir, key) = (DataDir::create(temp.path()).unwrap(), Key::TokenKey);
        let first = key.prepare(&dir).unwrap();
        key.replace(&dir).unwrap();
        let second = key.prepare(&dir).unwrap();
        assert!(second.accepted().all(|value| value != first.current()));

        key.replace(&dir).unwrap();
        key.advance(&dir, &[], 0, 600).unwrap().unwrap();
        assert_eq!(key.prepare(&dir).unwrap().accepted().nth(1), Some(second.current()));
    }
}
