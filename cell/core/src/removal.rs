//! Removing data: retention, expiry and erasure.

pub(crate) mod appending;
pub(crate) mod budget;
pub(crate) mod expiry_index;
pub(crate) mod sweep_scan;

pub(crate) mod command {
    pub(crate) mod erase_conversation;
    pub(crate) mod erase_user;
    pub(crate) mod remove_expired;
    pub(crate) mod sweep;
    pub(crate) mod sweep_conversation;
    pub(crate) mod sweep_mids;
    pub(crate) mod sweep_retention;
    pub(crate) mod sweep_user;
    pub(crate) mod upgrade;
}

pub(crate) mod row {
    pub(crate) mod expiry;
    pub(crate) mod sweep_mark;
}
