//! An in-memory Kubernetes with the parts that the operator uses: an API server, the controllers for StatefulSets,
//! Deployments and volumes, and the garbage collector. It also provides fake cells.
//!
//! The caller runs the pods and advances time.

pub mod api;
pub mod cells;
pub mod controllers;
mod deployments;
pub mod request;
pub mod watch;

pub use api::{Api, ApiResponse, Call, text};
pub use cells::Cells;
