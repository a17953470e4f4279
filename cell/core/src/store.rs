//! The typed side of the storage engine.

mod blocks;
mod index;
pub(crate) mod key;
mod layout;
pub(crate) mod schema;
pub(crate) mod table;

pub(crate) use blocks::Blocks;
pub(crate) use index::{Index, IndexKey, IndexedRow, LargeIndex};
pub(crate) use key::RowKey;
pub(crate) use table::Table;
