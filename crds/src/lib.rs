//! The custom resources of Chatcells as types, one file per kind, shared by Kubernetes and the local cluster.
//!
//! No unknown field is ignored, because its meaning cannot be guessed. Parsing reports it with its path and line.

pub mod autoscaling;
pub mod backend;
pub mod backup;
pub mod backup_settings;
pub mod capacity;
#[cfg(feature = "kube")]
pub mod chat_cell;
pub mod chat_cluster;
pub mod cold_storage;
#[cfg(feature = "kube")]
mod definitions;
pub mod files;
pub mod http;
pub mod key_rotation;

pub mod limits;
pub mod log_level;
pub mod manifest;
pub mod mutual_tls;
pub mod network;
pub mod network_policy;
pub mod pod_template;
pub mod pods;
pub mod policy;
pub mod quantity;
#[cfg(feature = "kube")]
pub mod range_move;
pub mod resources;
#[cfg(feature = "kube")]
pub mod status;
pub mod tokens;
pub mod tracing;
pub mod yaml;

#[cfg(feature = "kube")]
pub use chat_cell::ChatCellObject;
#[cfg(feature = "kube")]
pub use chat_cluster::ChatClusterObject;
#[cfg(feature = "kube")]
pub use definitions::definitions;
pub use manifest::ChatCluster;
#[cfg(feature = "kube")]
pub use status::Status;
pub use yaml::from_yaml;
