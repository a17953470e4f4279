//! Where the application's tokens come from.

use std::pin::Pin;
use std::sync::Arc;

/// Why a token provider gave no token; shown to the application, and tried again after a while.
pub type TokenError = Box<dyn std::error::Error + Send + Sync>;

/// Asks for a fresh JWT.
pub(crate) type TokenProvider = Arc<dyn Fn() -> TokenFuture + Send + Sync>;
pub(crate) type TokenFuture = Pin<Box<dyn Future<Output = Result<String, TokenError>> + Send>>;
