//! The contents of `done` objects, log objects and notes, encoded with postcard and then sealed. A chunk has no header:
//! seal it with [`Key::seal`].

use bytes::Bytes;
use cell_types::{DeviceId, Epoch, KeyRange, Level, Timestamp, UserId};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::name::{BaseName, LogName, NoteName, Writer};
use crate::seal::{Error, Key, Salt};

/// Describes the cell after the last entry that an object covers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    pub level: Level,
    /// The log time of that entry. For a base or a heartbeat, it can be a later log time before the next entry.
    pub time: Timestamp,
    pub digest: u128,
    pub ranges: Vec<OwnedRange>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnedRange {
    pub range: KeyRange,
    pub epoch: Epoch,
}

/// The last object of a base.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Done {
    pub state: State,
    pub chunks: u32,
}

/// Consecutive committed entries, one for every index. Without entries it is a heartbeat.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Log {
    pub state: State,
    /// The log time of the first entry. That of the last entry is `state.time`.
    pub first_time: Timestamp,
    pub entries: Vec<Bytes>,
}

/// Something that a restore to an earlier time must repeat.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Note {
    pub time: Timestamp,
    pub user: UserId,
    pub kind: NoteKind,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum NoteKind {
    Erasure,
    /// Revokes the tokens issued before the note's time plus `skew_millis`, on one device or on all.
    Revocation {
        device: Option<DeviceId>,
        skew_millis: u64,
    },
    /// A restore has repeated an erasure that ended at this time. From feature level 7 on.
    RepeatedErasure(Timestamp),
}

impl Done {
    pub fn seal(&self, key: &Key, base: &BaseName, salt: Salt) -> Result<Bytes, Error> {
        seal(self, key, base.done(), salt)
    }

    pub fn open(key: &Key, base: &BaseName, sealed: &[u8]) -> Result<Self, Error> {
        open(key, base.done(), sealed)
    }
}

impl Log {
    /// States that the cell had no further entry until `state.time`. The time makes its name unique.
    pub fn heartbeat(state: State) -> Self {
        Self { first_time: state.time, state, entries: Vec::new() }
    }

    /// `first` is the index of the first entry. For a heartbeat, it is the index that the next entry will have.
    pub fn name(&self, writer: &Writer, first: u64) -> LogName {
        let last = (first + self.entries.len() as u64).saturating_sub(1);
        LogName { writer: writer.clone(), first, last, from: self.first_time, until: self.state.time }
    }

    pub fn seal(&self, key: &Key, name: &LogName, salt: Salt) -> Result<Bytes, Error> {
        if self.name(&name.writer, name.first) != *name || (self.entries.is_empty() && !name.is_heartbeat()) {
            return Err(Error::Seal { name: name.to_string(), why: "the name does not describe the entries".into() });
        }
        seal(self, key, name.to_string(), salt)
    }

    /// The name is authenticated, so the entries are exactly `name.first..=name.last`.
    pub fn open(key: &Key, name: &LogName, sealed: &[u8]) -> Result<Self, Error> {
        open(key, name.to_string(), sealed)
    }
}

impl Note {
    pub fn seal(&self, key: &Key, name: &NoteName, salt: Salt) -> Result<Bytes, Error> {
        seal(self, key, name.to_string(), salt)
    }

    pub fn open(key: &Key, name: &NoteName, sealed: &[u8]) -> Result<Self, Error> {
        open(key, name.to_string(), sealed)
    }
}

fn seal(value: &impl Serialize, key: &Key, name: String, salt: Salt) -> Result<Bytes, Error> {
    match postcard::to_vec(value) {
        Ok(content) => key.seal(&name, &content, salt),
        Err(error) => Err(Error::Seal { name, why: error.to_string() }),
    }
}

/// Authentic content that does not decode is too new, not damaged.
fn open<T: DeserializeOwned>(key: &Key, name: String, sealed: &[u8]) -> Result<T, Error> {
    match postcard::take_from_bytes(&key.open(&name, sealed)?) {
        Ok((value, [])) => Ok(value),
        _ => Err(Error::TooNew { name }),
    }
}
