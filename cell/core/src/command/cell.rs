//! The cell itself: bootstrap, replicas, settings, keys and the feature level.

pub(super) mod activate;
pub(super) mod bootstrap;
pub(super) mod change_setting;
pub(super) mod compare_digest;
pub(super) mod decommission;
pub(super) mod keyring;
pub(super) mod register_volume;
pub(super) mod report_boot;
pub(super) mod retire_node;
