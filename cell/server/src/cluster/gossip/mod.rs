//! Which cells exist, where they run and which ranges they own. There is no central store, and no process that must be
//! up.
//!
//! Each leader writes its cell's descriptor (`own`). Every process keeps the descriptors in its `descriptor_set`, and
//! once a second (`rounds`) compares them with those of a random peer (`exchange`). The two
//! compare hashes first (`index`), so an idle exchange has the same size in a cluster of any size.
//!
//! The same messages carry committed log positions (`marks`), by which a cell detects a `rollback` of its volumes. In a
//! large cluster a message holds only a few, and each cell keeps its latest position at its `witnesses`.

mod descriptor;
mod descriptor_set;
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

pub(crate) use descriptor::batches;
pub use descriptor::{Descriptor, PublicKey, Version};
pub use descriptor_set::DescriptorSet;
pub(crate) use descriptor_set::PresumedLeader;
pub use exchange::{learn, serve};
pub use keys::OtherKeys;
pub use marks::CommitMark;
pub(crate) use own::{follow, unserved_era};
pub(crate) use rollback::watch as watch_rollback;
pub use rounds::{Contacts, announce, pull, run as exchange};
