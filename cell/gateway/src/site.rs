//! Plain HTTP resources that a gateway serves beside WebSockets: a page, and what the page requests before it has a
//! session.

use std::borrow::Cow;
use std::fmt;

/// A request that opens no WebSocket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Request<'a> {
    pub method: &'a str,
    /// Without the query.
    pub path: &'a str,
    pub host: Option<&'a str>,
    /// The origin of the requesting page, if a browser sends it.
    pub origin: Option<&'a str>,
    /// Something indicates that the request passed a proxy, so its sender may be anywhere.
    pub is_proxied: bool,
    /// At most [`BODY_LEN_MAX`] bytes.
    pub body: &'a [u8],
}

/// The size limit of a request's body.
pub const BODY_LEN_MAX: usize = 1 << 10;

/// A response, after which the connection is closed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Response {
    pub status: u16,
    pub headers: Vec<(&'static str, &'static str)>,
    pub body: Cow<'static, [u8]>,
}

/// What the process serves to browsers.
pub trait Site: fmt::Debug + Send + Sync {
    /// Returns `None` if there is no such page.
    fn respond(&self, request: &Request<'_>) -> Option<Response>;
}
