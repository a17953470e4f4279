//! Tests that span several commands, and what all tests of this crate share.

mod apps;
mod cold;
mod describe;
mod erasure;
mod files;
mod golden;
mod golden_accounts;
mod golden_backend;
mod golden_files;
mod golden_restore;
mod golden_views;
pub(crate) mod import;
mod large_groups;
mod moderation;
mod post;
mod properties;
mod subscriptions;
pub(crate) mod test_cell;
pub(crate) mod two_cells;
mod unread;
