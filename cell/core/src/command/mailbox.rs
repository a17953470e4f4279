//! Delivery into users' mailboxes, within the cell and from other cells, and acknowledgements.

pub(super) mod ack_deliveries;
pub(super) mod acknowledge;
pub(super) mod append;
pub(super) mod apply_deliveries;
pub(super) mod deliver;
pub(super) mod delivery;
pub(super) mod details;
pub(super) mod fan_out;
mod imported;
pub(super) mod list;
pub(super) mod receipts;
pub(super) mod rewind;
pub(super) mod watermark;
pub(super) mod withdrawn;
