//! The application's token provider.

use std::pin::Pin;
use std::sync::Arc;

/// Why a token provider failed. The client reports it to the application and retries after a backoff.
pub type TokenError = Box<dyn std::error::Error + Send + Sync>;

/// Fetches a fresh JWT.
pub(crate) type TokenProvider = Arc<dyn Fn() -> TokenFuture + Send + Sync>;
pub(crate) type TokenFuture = Pin<Box<dyn Future<Output = Result<String, TokenError>> + Send>>;
