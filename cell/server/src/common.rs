//! What all other parts use: metrics, limits, rendering and the application's settings.

pub mod application;
pub(crate) mod budget;
pub(crate) mod capacity;
pub(crate) mod cell_view;
pub mod file_url;
pub mod health;
pub(crate) mod log_limit;
pub mod meters;
pub(crate) mod render;
pub(crate) mod shares;
pub mod standing;
pub(crate) mod traces;
pub(crate) mod vital;
pub mod workers;
