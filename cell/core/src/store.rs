//! How rows are kept: typed tables in memory over one redb database that changes only at checkpoints.

mod blocks;
pub(crate) mod checkpoint;
pub(crate) mod codec;
pub(crate) mod disk;
mod generation;
mod growing;
mod guarded;
mod heap;
mod index;
pub(crate) mod key;
mod kind;
mod layers;
mod long_rows;
pub(crate) mod merge;
mod pack;
mod parts;
pub(crate) mod runs;
pub(crate) mod sizes;
mod slot;
mod stub;
pub(crate) mod table;

pub(crate) use blocks::Blocks;
pub use checkpoint::{Checkpoint, WrittenCheckpoint};
pub(crate) use codec::Row;
pub(crate) use disk::Disk;
pub use disk::{ReadAhead, Rewrite, RewrittenFile};
pub(crate) use growing::Item;
pub(crate) use index::{Index, IndexKey, IndexedRow, LargeIndex};
pub(crate) use key::{Entity, KeyBytes, RowKey};
pub(crate) use layers::{Layers, Touch};
pub(crate) use slot::Peek;
pub(crate) use table::Table;
