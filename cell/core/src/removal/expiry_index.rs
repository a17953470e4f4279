//! An index of the users and conversations that have expiring bodies, ordered by their next expiry time.

use std::collections::BTreeMap;

use cell_store::disk::Disk;
use cell_store::key::take;
use cell_store::{Entity, Error};
use cell_types::Timestamp;
use cell_types::planted::{Planted, is_planted};

use crate::state::index::{Index, IndexKey};

/// Takes a few hundred bytes for each user and conversation.
#[derive(Debug)]
pub(crate) struct ExpiryIndex {
    by_time: Index<NextExpiry>,
    next_of: BTreeMap<Entity, Timestamp>,
}

/// The time at which an entity's next body expires.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct NextExpiry(Timestamp, Entity);

impl IndexKey for NextExpiry {
    const PREFIX: &'static [u8] = b"end/";

    fn write(&self) -> Vec<u8> {
        let Self(at, entity) = self;
        [&at.as_millis().to_be_bytes(), entity.as_bytes()].concat()
    }

    fn read(bytes: &[u8]) -> Option<Self> {
        let (at, entity) = bytes.split_at_checked(8)?;
        Some(Self(Timestamp::from_millis(u64::from_be_bytes(take(at))), Entity::of_key(entity)?))
    }
}

impl ExpiryIndex {
    pub(crate) fn open(disk: Option<&Disk>) -> Result<Self, Error> {
        let mut by_time: Index<NextExpiry> = Index::open(disk)?;
        if is_planted(Planted::EndsForgottenAtStart) {
            let known: Vec<_> = by_time.iter().copied().collect();
            known.iter().for_each(|expiry| by_time.set(expiry, false));
        }
        let next_of = by_time.iter().map(|NextExpiry(at, entity)| (*entity, *at)).collect();
        Ok(Self { by_time, next_of })
    }

    /// Sets an entity's next expiry time. `None` means that no body expires.
    pub(crate) fn set(&mut self, entity: Entity, next: Option<Timestamp>) {
        let before = match next {
            Some(next) => self.next_of.insert(entity, next),
            None => self.next_of.remove(&entity),
        };
        if before == next {
            return;
        }
        if let Some(before) = before {
            self.by_time.set(&NextExpiry(before, entity), false);
        }
        if let Some(next) = next {
            self.by_time.set(&NextExpiry(next, entity), true);
        }
    }

    /// An entity's next expiry time, as of the end of the last log entry.
    pub(crate) fn get(&self, entity: Entity) -> Option<Timestamp> {
        self.next_of.get(&entity).copied()
    }

    /// The earliest first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (Timestamp, Entity)> {
        self.by_time.iter().map(|NextExpiry(at, entity)| (*at, *entity))
    }

    /// The changes that a checkpoint must write: keys in the cell's own table, and whether each exists.
    pub(crate) fn freeze(&mut self) -> impl Iterator<Item = (Vec<u8>, bool)> + use<> {
        self.by_time.freeze()
    }
}
