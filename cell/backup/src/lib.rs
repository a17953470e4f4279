//! Backup objects, and the stores that hold them. A backup of a cell is a base (a snapshot) and the log after it. This
//! crate treats snapshot chunks and log entries as opaque bytes. [`files`] has the stores for attachments, which share
//! the S3 client.
//!
//! Only the folder and S3 stores access the machine. Elsewhere, times and salts are arguments, and everything that needs
//! much CPU (`seal`, `open`, [`Catalog::new`]) is synchronous, so that the caller can move it to a blocking thread.
//!
//! ```text
//! open a store     Location::open, CellsStore::new or MemoryStore::default; then ClusterFile::claim (not for `cells`)
//!
//! write a base     base = writer.base(index, time)
//!                  store.put(base.chunk(n), key.seal(base.chunk(n), bytes, salt))       for n = 1, 2, ...
//!                  store.put(base.done(), Done { .. }.seal(key, base, salt))            last
//! write the log    name = log.name(writer, first); store.put(name, log.seal(key, name, salt))
//! write a note     name = writer.note(index, time, number); store.put(name, note.seal(key, name, salt))
//!
//! read a listing   catalog = Catalog::new(store.list(cell_prefix(cell)))                or list("") for everything
//!                  catalog = Catalog::new(catalog::list_newest(store, cell))            from the newest base on
//! restore, verify  chain = catalog.chain(cell, Target::Newest or Target::At(time))
//!                  Done::open, key.open for chunks 1..=done.chunks, Log::open for chain.logs, catalog.notes_since
//! backup list      catalog.summary(cluster)
//! merge            catalog.mergeable(cell, now), Merger; then delete catalog.superseded(cell)
//! delete           catalog.expired(cell, retention) and catalog.expired_shared(..), in the order returned
//! ```

pub mod catalog;
pub mod cells;
pub mod chain;
pub mod cluster;
pub mod files;
pub mod location;
pub mod merge;
pub mod name;
pub mod object;
pub mod retention;
pub mod seal;
pub mod settings;
pub mod store;
pub mod summary;

pub use catalog::Catalog;
pub use cells::{CellsStore, Code, Holder, HolderState, Holders};
pub use chain::{Chain, Target};
pub use cluster::ClusterFile;
pub use location::Location;
pub use name::{BaseName, LogName, NOTES_PREFIX, Name, NoteName, Writer, cell_prefix};
pub use object::{Done, Log, Note, NoteKind, OwnedRange, State};
pub use retention::{Keep, Retention};
pub use seal::{Key, Salt};
pub use settings::ClusterSettings;
pub use store::{Credentials, Fault, FolderStore, Listed, MemoryStore, S3Store, Store};
pub use summary::{CellSummary, Summary};
