//! Sends a push notification to one device through FCM, APNs, Web Push, a push hub or a webhook, and reports the
//! outcome.
//!
//! The crate keeps only connections and signed tokens. The caller selects the devices, and decides from the [`Outcome`]
//! when to retry or abandon a push.
//!
//! ```no_run
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! use std::time::Duration;
//!
//! use cell_push::{Address, Notification, Outcome, Provider, Pusher, Settings, Text};
//! use cell_types::Timestamp;
//!
//! let settings: Settings = serde_json::from_str(
//!     r#"{"webhook": {"url": "https://hooks.example/push", "secret": "a long and random text"}}"#,
//! )?;
//! let pusher = Pusher::new(settings)?;
//! let address = Address::parse(Provider::Webhook, "alice's phone")?;
//! pusher.accepts(&address)?;
//!
//! let notification = Notification {
//!     id: "0191d3a0-1111-7000-8000-000000000001".into(),
//!     user: "alice".into(),
//!     conversation: "c1".into(),
//!     text: Some(Text { title: "Bob".into(), body: "hello".into() }),
//!     origin: None,
//!     key: None,
//!     data: None,
//!     unread: 3,
//!     ttl: Duration::from_secs(24 * 3600),
//! };
//! match pusher.push(&address, &notification, Timestamp::from_millis(1_700_000_000_000)).await {
//!     Outcome::Delivered => {}
//!     Outcome::Gone => println!("remove this address"),
//!     Outcome::Later { after, why } => println!("retry after {after:?}: {why}"),
//!     Outcome::Refused { why } => println!("an administrator must fix this: {why}"),
//! }
//! # Ok(())
//! # }
//! ```
//!
//! [`Pusher::send_badge`] updates the unread count without an alert.
//!
//! [`settings::Webhook`] describes what a webhook receives, and how it verifies the signature.

pub mod settings;

mod address;
mod apns;
mod azure;
mod endpoint;
mod fcm;
mod fit;
mod http_client;
mod jwt;
mod notification;
mod one_signal;
mod outcome;
mod provider;
mod pusher;
mod sns;
mod web_push;
mod webhook;

pub use address::{Address, Error as AddressError};
pub use notification::{Badge, Notification, Origin, Sender, Text};
pub use outcome::Outcome;
pub use provider::{Error as ProviderError, Provider};
pub use pusher::Pusher;
pub use settings::{Error as SettingsError, Settings};
pub use webhook::{ID_HEADER as WEBHOOK_ID_HEADER, SIGNATURE_HEADER as WEBHOOK_SIGNATURE_HEADER};
