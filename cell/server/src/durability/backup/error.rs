//! Why a step of the backup failed, and the reason that the status gives for it.

use cell_backup::files::CopyError;
use cell_backup::store::Cause;
use cell_backup::{cluster, seal, settings, store};
use cell_raft::archive;
use cell_types::restore::BackupProblem;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Store(#[from] store::Error),
    #[error(transparent)]
    Cluster(#[from] cluster::Error),
    #[error(transparent)]
    Seal(#[from] seal::Error),
    #[error(transparent)]
    Replica(#[from] archive::Error),
    /// The store holds a part of the cell's history that the cell lacks.
    #[error("{0}")]
    RolledBack(String),
    #[error("{0}")]
    Key(String),
    #[error("the backup key was replaced")]
    KeyReplaced,
    #[error("the stored log does not reach this replica's log")]
    Unchained,
}

impl Error {
    /// `None` if the cause is the replica's own state, such as an election, and not the backup.
    pub(super) fn problem(&self) -> Option<(BackupProblem, String)> {
        let problem = match self {
            Self::Store(error) | Self::Cluster(cluster::Error::Store(error)) => match error.cause {
                Cause::NoOtherCell => BackupProblem::NoOtherCell,
                Cause::Damaged(_) => BackupProblem::Damaged,
                _ => BackupProblem::StoreUnreachable,
            },
            Self::Cluster(cluster::Error::NoBackup) => BackupProblem::StoreUnreachable,
            Self::Cluster(cluster::Error::StoreInUse(_) | cluster::Error::TooNew(_))
            | Self::Seal(seal::Error::WrongKey { .. } | seal::Error::TooNew { .. })
            | Self::Key(_)
            | Self::KeyReplaced
            | Self::RolledBack(_) => BackupProblem::StoreInUse,
            Self::Cluster(cluster::Error::Damaged(_)) | Self::Seal(_) | Self::Replica(archive::Error::Read(_)) => {
                BackupProblem::Damaged
            }
            Self::Replica(_) | Self::Unchained => return None,
        };
        let is_wrong_key = matches!(self, Self::Seal(seal::Error::WrongKey { .. }));
        let advice =
            if is_wrong_key { "; put the store's key back, or use the new key with an empty prefix" } else { "" };
        Some((problem, format!("{self}{advice}")))
    }

    /// Whether an object is missing or damaged, so that reading it again cannot help.
    pub(crate) fn is_damage(&self) -> bool {
        match self {
            Self::Store(error) => matches!(error.cause, Cause::NotFound | Cause::Damaged(_)),
            Self::Seal(error) => matches!(error, seal::Error::Damaged { .. }),
            _ => false,
        }
    }
}

impl From<settings::Error> for Error {
    fn from(error: settings::Error) -> Self {
        match error {
            settings::Error::Store(error) => error.into(),
            settings::Error::Seal(error) => error.into(),
        }
    }
}

impl From<CopyError> for Error {
    fn from(error: CopyError) -> Self {
        match error {
            CopyError::Backup(error) | CopyError::Files(error) => error.into(),
            CopyError::Seal(error) => error.into(),
        }
    }
}
