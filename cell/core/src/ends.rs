//! Users and conversations with bodies that end by themselves, by the time of the next end: an index of the rows that say so.

use std::collections::BTreeMap;

use cell_types::Timestamp;
use cell_types::planted::{Planted, is_planted};

use crate::Error;
use crate::store::disk::Disk;
use crate::store::key::take;
use crate::store::{Entity, Index, IndexKey};

/// Some hundred bytes for each user and conversation.
#[derive(Debug)]
pub(crate) struct EndIndex {
    by_time: Index<NextEnd>,
    next_of: BTreeMap<Entity, Timestamp>,
}

/// The next body of an entity ends then.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct NextEnd(Timestamp, Entity);

impl IndexKey for NextEnd {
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

impl EndIndex {
    pub(crate) fn open(disk: &Disk) -> Result<Self, Error> {
        let mut by_time: Index<NextEnd> = Index::open(disk)?;
        if is_planted(Planted::EndsForgottenAtStart) {
            let known: Vec<_> = by_time.iter().copied().collect();
            known.iter().for_each(|end| by_time.set(end, false));
        }
        let next_of = by_time.iter().map(|NextEnd(at, entity)| (*entity, *at)).collect();
        Ok(Self { by_time, next_of })
    }

    /// Notes when the next body of an entity ends; `None`: none does.
    pub(crate) fn set(&mut self, entity: Entity, next: Option<Timestamp>) {
        let before = match next {
            Some(next) => self.next_of.insert(entity, next),
            None => self.next_of.remove(&entity),
        };
        if before == next {
            return;
        }
        if let Some(before) = before {
            self.by_time.set(&NextEnd(before, entity), false);
        }
        if let Some(next) = next {
            self.by_time.set(&NextEnd(next, entity), true);
        }
    }

    /// When the next body of an entity ends, as it was after the last entry.
    pub(crate) fn get(&self, entity: Entity) -> Option<Timestamp> {
        self.next_of.get(&entity).copied()
    }

    /// The earliest first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (Timestamp, Entity)> {
        self.by_time.iter().map(|NextEnd(at, entity)| (*at, *entity))
    }

    /// What a checkpoint has to write: keys of the cell's own rows, and whether they are there.
    pub(crate) fn freeze(&mut self) -> impl Iterator<Item = (Vec<u8>, bool)> + use<> {
        self.by_time.freeze()
    }
}
