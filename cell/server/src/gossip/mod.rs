//! Which cells exist, where they run and which ranges they own. There is no central store, and no process that must be
//! up.
//!
//! Each leader writes its cell's descriptor (`own`). Every process keeps the descriptors in its `descriptor_set`, and
//! once a second (`rounds`) compares them with those of a random peer (`exchange`). From feature level 5 on, the two
//! compare hashes first (`index`), so an idle exchange has the same size in a cluster of any size.
//!
//! The same messages carry committed log positions (`marks`), by which a cell detects a `rollback` of its volumes. In a
//! large cluster a message holds only a few, and each cell keeps its latest position at its `witnesses`.

mod board;
mod card;
mod exchange;
mod frames;
mod index;
mod keys;
mod marks;
mod own;
mod rollback;
mod rounds;
mod witnesses;

#[cfg(test)]
mod tests;

pub use board::Board;
pub(crate) use board::Lead;
pub(crate) use card::batches;
pub use card::{Card, PublicKey, Version};
pub use exchange::{answer, learn};
pub use keys::OtherKeys;
pub use marks::Mark;
pub(crate) use own::{follow, unserved_era};
pub(crate) use rollback::watch as watch_rollback;
pub use rounds::{Contacts, announce, pull, run as exchange};
