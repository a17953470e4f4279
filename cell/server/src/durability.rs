//! Backups, restores and cold storage.

pub mod backup;
pub mod cold;
pub mod custody;
pub mod pieces;
pub mod restore;
pub(crate) mod trash;
