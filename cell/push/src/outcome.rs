//! The outcome of a push, and its default mapping from an HTTP status.

use std::time::Duration;

use http::StatusCode;

/// The relevant parts of a provider's response.
pub(crate) struct ProviderResponse {
    pub(crate) status: StatusCode,
    pub(crate) retry_after: Option<Duration>,
    /// The start of the body.
    pub(crate) body: Vec<u8>,
}

/// The outcome of one push, which determines what the caller does next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The provider accepted the push. That does not guarantee that the device shows it.
    Delivered,
    /// The address is invalid, and the caller must remove it. The provider's reason has been logged.
    Gone,
    /// A temporary failure of the provider or the network. Retry, but not before `after` if it is set.
    Later { after: Option<Duration>, why: String },
    /// The configuration or the notification is wrong, so retrying it unchanged does not help.
    Refused { why: String },
}

impl Outcome {
    pub(crate) fn later(why: impl Into<String>) -> Self {
        Self::Later { after: None, why: why.into() }
    }

    pub(crate) fn refused(why: impl Into<String>) -> Self {
        Self::Refused { why: why.into() }
    }

    /// Prefixes the reason with `context`, for a failure in a step other than the push itself.
    pub(crate) fn with_context(self, context: &str) -> Self {
        match self {
            Self::Later { after, why } => Self::Later { after, why: format!("{context}: {why}") },
            Self::Refused { why } => Self::Refused { why: format!("{context}: {why}") },
            Self::Delivered | Self::Gone => self,
        }
    }

    /// Derives the outcome from the status alone. Redirects are not followed, and count as refusals.
    pub(crate) fn by_status(response: &ProviderResponse) -> Self {
        Self::by_status_with(response, || response.summary())
    }

    /// Like [`Self::by_status`], for a provider whose reason is not at the start of its response.
    pub(crate) fn by_status_with(response: &ProviderResponse, why: impl FnOnce() -> String) -> Self {
        match response.status {
            status if status.is_success() => Self::Delivered,
            StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS => {
                Self::Later { after: response.retry_after, why: why() }
            }
            status if status.is_server_error() => Self::Later { after: response.retry_after, why: why() },
            _ => Self::Refused { why: why() },
        }
    }
}
