//! Output that only a local cluster has.

pub(crate) mod backups;
pub(crate) mod moves;
