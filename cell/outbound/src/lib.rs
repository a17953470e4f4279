//! The HTTP client for every request that leaves the cluster.
//!
//! [`Client`] adds the `User-Agent`, verifies TLS, uses the [`Proxies`] of the environment, and bounds each request by its [`Limits`].
//! A connection is built in this order: DNS (`resolver`), TCP and the proxy (`connector`), TLS (`tls`).
//!
//! ```no_run
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! use std::time::Duration;
//!
//! use cell_outbound::{Client, Limits};
//!
//! let client = Client::new("the identity provider");
//! let limits = Limits { timeout: Duration::from_secs(10), response_len_max: 256 << 10 };
//! let response = client.get("https://id.example/keys".parse()?, limits).await?;
//! println!("{}: {} bytes", response.status(), response.body().len());
//! # Ok(())
//! # }
//! ```

mod client;
mod connector;
mod error;
mod proxy;
mod redirect;
mod resolver;
mod retry_after;
mod tls;

pub use client::{Client, Limits, ResponseChunks};
pub use error::Error;
pub use proxy::{Proxies, is_loopback};
pub use redirect::is_downgrade;
pub use retry_after::retry_after;

/// Sent with every request that has no `User-Agent` of its own.
static USER_AGENT: http::HeaderValue = http::HeaderValue::from_static(concat!("chatcells/", env!("CARGO_PKG_VERSION")));
