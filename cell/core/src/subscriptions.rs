//! The events that the backend's subscriptions have not acknowledged.

pub(crate) mod actions;
pub(crate) mod command;
pub(crate) mod index;
pub(crate) mod marking;
pub(crate) mod query;
pub(crate) mod row;
