//! Observability: health, metrics and logs. They use a separate port from clients.

pub(crate) mod drain;
mod http;
pub mod logs;
mod scrape;

pub use http::serve;
pub use scrape::Scrape;
