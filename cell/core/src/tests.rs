//! Tests that span several commands, and what all tests of this crate share.

mod apps;
pub(crate) mod changes;
mod cold;
mod describe;
mod erasure;
mod files;
mod golden;
mod golden_accounts;
mod golden_backend;
mod golden_commands;
mod golden_files;
mod golden_restore;
pub(crate) mod import;
mod large_groups;
mod moderation;
mod policy;
mod properties;
mod store;
mod subscriptions;
pub(crate) mod test_cell;
pub(crate) mod two_cells;
mod unread;
