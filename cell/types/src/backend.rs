//! The backend settings that the planner passes to replicas: API keys, permissions, the hook and subscriptions.

pub mod keys;
pub mod settings;
mod signing;

pub use keys::{ApiKey, KeySet, Scope};
pub use settings::{
    BeforeSend, Endpoint, EventType, HookType, OnFailure, Permissions, Settings, Subscription, SubscriptionName,
};
pub use signing::SigningSecrets;

/// Listen address of the server API. Without it, a replica does not serve the API.
pub const API_VARIABLE: &str = "CHATCELLS_API";
/// File with the [`KeySet`] as JSON. It is reloaded every second, and a missing file means no keys.
pub const API_KEYS_VARIABLE: &str = "CHATCELLS_API_KEYS";
/// Requests per second per key and replica.
pub const API_RATE_VARIABLE: &str = "CHATCELLS_API_RATE";
/// PEM files for TLS on the API port.
pub const API_TLS_CERTIFICATE_VARIABLE: &str = "CHATCELLS_API_TLS_CERTIFICATE";
pub const API_TLS_KEY_VARIABLE: &str = "CHATCELLS_API_TLS_KEY";
/// The [`Settings`] as JSON.
pub const SETTINGS_VARIABLE: &str = "CHATCELLS_BACKEND";
