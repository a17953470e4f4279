//! The cell itself: its identity, replicas, settings, keys and feature level, and its part in a restore.

pub(crate) mod restore;
pub(crate) mod stored;

pub(crate) mod command {
    pub(crate) mod activate;
    pub(crate) mod bootstrap;
    pub(crate) mod change_setting;
    pub(crate) mod compare_digest;
    pub(crate) mod decommission;
    pub(crate) mod fork;
    pub(crate) mod keyring;
    pub(crate) mod register_volume;
    pub(crate) mod report_boot;
    pub(crate) mod restore;
    pub(crate) mod retire_node;
    pub(crate) mod walk_restored;
}

pub(crate) mod row {
    pub(crate) mod cell;
    pub(crate) mod signing_key;
}

pub use stored::{Identity, Registered, Setting, Settings, SigningKey};
