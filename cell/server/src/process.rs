//! The assembled replica or gateway: its flags, ports, machine access, start and shutdown.

pub mod admin;
pub mod assembly;
pub(crate) mod capacity_monitor;
pub(crate) mod gateway_admin;
pub mod offline;
pub mod ops;
pub(crate) mod options;
pub mod os;
pub(crate) mod run;
pub(crate) mod site;
pub(crate) mod stop;
pub(crate) mod token_key;
