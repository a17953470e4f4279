//! Backups, restores and cold storage.

pub mod backup;
pub mod cold;
pub mod offline;
pub mod pieces;
pub mod restore;
