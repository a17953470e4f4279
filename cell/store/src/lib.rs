//! The storage engine: tables in memory over one redb database that changes only at checkpoints.
//!
//! It works on encoded keys, and knows rows only through a [`kind::Kind`] for each table and one [`schema::Schema`].
//!
//! ```text
//! layers      a table: the changed rows, those of the checkpoint that is being written, and then the disk
//! checkpoint  freezes the changes of all tables, and writes them in one durable commit
//! disk        the view of one checkpoint, and the transactions that lead to the next
//! runs        sorted runs for scattered changes, which are folded into the tree later
//! pack, heap  compression, and the append-only tables for compressed blocks
//! ```

pub mod checkpoint;
pub mod codec;
pub mod disk;
mod error;
mod generation;
pub mod growing;
pub mod guarded;
pub mod heap;
pub mod key;
pub mod kind;
pub mod layers;
mod long_rows;
pub mod merge;
pub mod pack;
pub mod parts;
pub mod runs;
pub mod schema;
pub mod sizes;
pub mod slot;
pub mod stub;

pub use checkpoint::{Checkpoint, WrittenCheckpoint};
pub use codec::Row;
pub use disk::{Disk, ReadAhead, Rewrite, RewrittenFile};
pub use error::Error;
pub use growing::Item;
pub use key::{Entity, KeyBytes};
pub use layers::{Layers, Touch};
pub use slot::Peek;
