//! One module per command.

pub(crate) mod backup;
pub(crate) mod bundle;
mod certificates;
pub(crate) mod cold;
pub(crate) mod compact;
pub(crate) mod drain;
pub(crate) mod files;
pub(crate) mod keys;
pub(crate) mod move_range;
pub(crate) mod open;
pub(crate) mod promote;
pub(crate) mod rebalance;
pub(crate) mod restore;
pub(crate) mod rotate;
pub(crate) mod scale;
pub(crate) mod status;
pub(crate) mod token;
pub(crate) mod users;
mod waiting;
