//! Backups and restores.

pub mod backup;
pub mod offline;
pub mod pieces;
pub mod restore;
