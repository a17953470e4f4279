//! The local cluster: its data directory, ports and processes, and the executor that performs the planner's actions on
//! them.

pub(crate) mod addresses;
pub(crate) mod admin_clients;
mod announcement;
pub(crate) mod api;
pub(crate) mod api_keys;
pub(crate) mod autoscaling;
pub(crate) mod background_writer;
pub(crate) mod backup;
pub(crate) mod bootstrap;
pub(crate) mod capacity;
pub(crate) mod cells;
pub(crate) mod clock;
pub(crate) mod cluster_file;
mod cold;
pub(crate) mod control;
pub(crate) mod data_dir;
#[cfg(test)]
#[path = "../../../../planner/tests/plan/support/example.rs"]
pub(crate) mod example;
pub(crate) mod execute;
pub(crate) mod file;
mod files;
pub(crate) mod gateway_view;
pub(crate) mod gateways;
pub(crate) mod keys;
pub(crate) mod lock;
pub(crate) mod logs;
pub(crate) mod move_list;
pub(crate) mod observe;
pub(crate) mod orphans;
mod other_process;
pub(crate) mod port_blocks;
pub(crate) mod prepare;
pub(crate) mod processes;
pub(crate) mod quarantine;
pub(crate) mod reconcile;
pub(crate) mod replica_command;
pub(crate) mod report;
pub(crate) mod requests;
mod restoring;
pub(crate) mod run_file;
pub(crate) mod secrets;
mod sign_in;
pub(crate) mod spec_changes;
pub(crate) mod user_token;
pub(crate) mod view;
pub(crate) mod whole_cluster;
