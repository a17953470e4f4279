//! Attachments, at their conversation's home.

pub(crate) mod actions;
pub(crate) mod command;
pub(crate) mod lifecycle;
pub(crate) mod query;
pub(crate) mod row;
