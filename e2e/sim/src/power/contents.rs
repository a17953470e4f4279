//! A database's contents as a value: several tables of small and large rows, which transactions change.

use std::collections::BTreeMap;
use std::io;

use rand::RngExt;
use rand::rngs::StdRng;
use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition, TableError, WriteTransaction};

use super::expected::Content;

const TABLES: [TableDefinition<'static, u64, &[u8]>; 3] =
    [TableDefinition::new("one"), TableDefinition::new("two"), TableDefinition::new("three")];

/// The row that identifies which creation attempt produced the database.
const CREATION_ROW: (usize, u64) = (0, u64::MAX);

/// The number of keys per table. It is small, so that rows are overwritten and removed.
const KEYS: u64 = 60;

/// The values, by table and key.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub(super) struct Contents(BTreeMap<(usize, u64), Value>);

/// A unique stamp, repeated `times` times.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Value {
    stamp: u64,
    times: usize,
}

impl Contents {
    /// The contents of a new database.
    pub(super) fn fresh(creation: u64) -> Self {
        Self(BTreeMap::from([(CREATION_ROW, Value { stamp: creation, times: 1 })]))
    }

    pub(super) fn write_all(&self, transaction: &WriteTransaction) -> Result<(), redb::Error> {
        self.0.iter().try_for_each(|(row, value)| value.insert(transaction, *row))
    }

    /// Changes random rows, both in the transaction and in this value.
    pub(super) fn change(&mut self, transaction: &WriteTransaction, random: &mut StdRng) -> Result<(), redb::Error> {
        // Occasionally inserts or removes many rows, so that the file grows or can shrink.
        let (changes, removed) = match random.random_range(0..40) {
            0 => (300, 0.0),
            1 => (300, 1.0),
            _ => (random.random_range(1..8), 0.3),
        };
        for _ in 0..changes {
            let row = (random.random_range(0..TABLES.len()), random.random_range(0..KEYS));
            if random.random_bool(removed) {
                transaction.open_table(TABLES[row.0])?.remove(row.1)?;
                self.0.remove(&row);
            } else {
                let value = Value::random(random);
                value.insert(transaction, row)?;
                self.0.insert(row, value);
            }
        }
        Ok(())
    }

    pub(super) fn read(database: &Database) -> Result<Self, redb::Error> {
        let transaction = database.begin_read()?;
        let mut rows = BTreeMap::new();
        for (number, definition) in TABLES.into_iter().enumerate() {
            let table = match transaction.open_table(definition) {
                Err(TableError::TableDoesNotExist(_)) => continue,
                table => table?,
            };
            for row in table.iter()? {
                let (key, value) = row?;
                rows.insert((number, key.value()), Value::parse(value.value())?);
            }
        }
        Ok(Self(rows))
    }
}

impl Content for Contents {
    fn difference(&self, actual: &Self) -> String {
        let rows = self.0.keys().chain(actual.0.keys().filter(|row| !self.0.contains_key(row)));
        let rows: Vec<_> = rows.filter(|row| self.0.get(row) != actual.0.get(row)).collect();
        format!("{} rows differ, the first is {:?}", rows.len(), rows.first())
    }
}

impl Value {
    fn random(random: &mut StdRng) -> Self {
        let times = match random.random_range(0..10) {
            0 => random.random_range(500..2000),
            _ => random.random_range(1..50),
        };
        Self { stamp: random.random(), times }
    }

    fn insert(self, transaction: &WriteTransaction, (table, key): (usize, u64)) -> Result<(), redb::Error> {
        let bytes = self.stamp.to_le_bytes().repeat(self.times);
        transaction.open_table(TABLES[table])?.insert(key, bytes.as_slice())?;
        Ok(())
    }

    fn parse(bytes: &[u8]) -> io::Result<Self> {
        let (stamps, rest) = bytes.as_chunks::<8>();
        match stamps {
            [first, others @ ..] if rest.is_empty() && others.iter().all(|other| other == first) => {
                Ok(Self { stamp: u64::from_le_bytes(*first), times: stamps.len() })
            }
            _ => Err(io::Error::new(io::ErrorKind::InvalidData, "a value is a mixture of several")),
        }
    }
}
