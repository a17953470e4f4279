//! Why a source cannot be restored. Each message is complete, because administrators read it in the status.

use std::io;

use cell_backup::store::Cause;
use cell_backup::summary::rfc3339;
use cell_backup::{chain, cluster, seal, store};
use cell_types::{CellName, Era, KeyRange, Level, Timestamp};

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{0} is not set, so there is no store to restore from")]
    NotConfigured(&'static str),
    #[error("{0}")]
    Configuration(String),
    #[error(transparent)]
    Store(#[from] store::Error),
    #[error(transparent)]
    Cluster(#[from] cluster::Error),
    #[error(transparent)]
    Seal(#[from] seal::Error),
    #[error(transparent)]
    Chain(#[from] chain::Error),
    #[error(transparent)]
    Attachment(#[from] cell_backup::files::CopyError),
    #[error("the store contains no complete backup of any cell")]
    NoCells,
    #[error(
        "{name} was written at feature level {level}, but this program supports only up to {supported}: run a newer version"
    )]
    NewerLevel { name: String, level: Level, supported: Level },
    #[error(
        "{} is from before range {range} arrived in cell {cell}; choose a later time, or restore the whole cluster", rfc3339(*at)
    )]
    BeforeRangeArrived { cell: CellName, range: KeyRange, at: Timestamp },
    #[error("failed to load {name}: {error}")]
    Object { name: String, error: io::Error },
    #[error("failed to read this replica's log: {0}")]
    OwnLog(io::Error),
    #[error("failed to write the loaded state: {0}")]
    Volume(io::Error),
    #[error("this replica's volume is not open yet")]
    NotOpen,
    #[error("the restore of era {era} is out of date: this replica knows era {known}")]
    OutOfDate { era: Era, known: Era },
}

impl Error {
    /// Whether the same call may succeed later without an administrator's help.
    pub fn is_retryable(&self) -> bool {
        match self {
            // A replica that has just started does not know the other cells yet.
            Self::Store(error) | Self::Cluster(cluster::Error::Store(error)) => {
                error.is_retryable() || error.cause == Cause::NoOtherCell
            }
            Self::OwnLog(error) => error.kind() == io::ErrorKind::WouldBlock,
            Self::NotOpen => true,
            _ => false,
        }
    }

    /// The object that is missing or cannot be used.
    pub fn object(&self) -> Option<&str> {
        match self {
            Self::Store(store::Error { name, .. })
            | Self::Seal(
                seal::Error::WrongKey { name } | seal::Error::Damaged { name, .. } | seal::Error::TooNew { name },
            )
            | Self::Chain(chain::Error::MissingChunk { name })
            | Self::NewerLevel { name, .. }
            | Self::Object { name, .. } => Some(name),
            _ => None,
        }
    }
}

impl From<cell_backup::settings::Error> for Error {
    fn from(error: cell_backup::settings::Error) -> Self {
        match error {
            cell_backup::settings::Error::Store(error) => error.into(),
            cell_backup::settings::Error::Seal(error) => error.into(),
        }
    }
}

impl Error {
    /// A full disk is not the object's fault.
    pub(super) fn of_object(name: String, error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::StorageFull { Self::Volume(error) } else { Self::Object { name, error } }
    }
}
