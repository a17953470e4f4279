//! The backup store's record of an erasure or a revocation, which lets a restore repeat it.

use cell_admin::Refusal;
use cell_admin::client::Error;
use cell_admin::users::BackupNote;

/// How a leader's refusal starts if only the note is missing.
const TOOK_EFFECT: &str = "the change took effect";

/// The outcome of a change that took effect.
pub(crate) enum NoteOutcome<T> {
    Stored(T),
    /// Holds the leader's explanation.
    NotStored(String),
}

impl<T> NoteOutcome<T> {
    pub(crate) fn of(response: Result<T, Error>) -> Result<Self, Error> {
        match response {
            Err(Error::Refused(Refusal::Conflict(why))) if why.starts_with(TOOK_EFFECT) => Ok(Self::NotStored(why)),
            response => response.map(Self::Stored),
        }
    }

    pub(crate) fn note(self) -> BackupNote {
        match self {
            Self::Stored(_) => BackupNote::Stored,
            Self::NotStored(why) => BackupNote::Missing(why),
        }
    }
}
