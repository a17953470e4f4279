//! One HTTP request as it comes in. Pure.

use std::task::Poll;

/// Browsers send about twenty, and each proxy adds some. As many as the WebSocket's library takes.
const HEADERS_MAX: usize = 124;

/// A request with its body.
#[derive(Debug)]
pub(super) struct Request<'a> {
    pub(super) method: &'a str,
    /// Without the query.
    pub(super) path: &'a str,
    query: &'a str,
    headers: Vec<(&'a str, &'a [u8])>,
    pub(super) body: &'a [u8],
    /// HTTP/1.1, whose connections go on unless somebody says otherwise.
    pub(super) is_recent: bool,
}

/// Why a body is not read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Unreadable {
    TooLong,
    /// Its length is not said, or not once and in digits.
    Endless,
}

impl<'a> Request<'a> {
    /// Reads the head; `None` when it is none of HTTP.
    pub(super) fn parse(head: &'a [u8]) -> Option<Self> {
        let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
        let mut request = httparse::Request::new(&mut headers);
        request.parse(head).ok()?;
        let (method, target, is_recent) = (request.method?, request.path?, request.version == Some(1));
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let headers = request.headers.iter().map(|header| (header.name, header.value)).collect();
        Some(Self { method, path, query, headers, body: b"", is_recent })
    }

    /// Takes the body from what follows the head; `Pending` while it is not all here.
    pub(super) fn with_body(mut self, rest: &'a [u8], len_max: usize) -> Result<Poll<Self>, Unreadable> {
        // A proxy that reads another length would pass a body off as the next request, perhaps another user's (RFC 9112, 6.3).
        let count = |name: &str| self.headers.iter().filter(|(known, _)| known.eq_ignore_ascii_case(name)).count();
        let len = self.header("content-length").map(str::trim);
        let is_number = len.is_some_and(|len| len.bytes().all(|byte| byte.is_ascii_digit()));
        if count("transfer-encoding") > 0 || count("content-length") != usize::from(is_number) {
            return Err(Unreadable::Endless);
        }
        let len = match len.map(str::parse::<usize>) {
            None => 0,
            Some(Ok(len)) if len <= len_max => len,
            Some(_) => return Err(Unreadable::TooLong),
        };
        let Some(body) = rest.get(..len) else { return Ok(Poll::Pending) };
        self.body = body;
        Ok(Poll::Ready(self))
    }

    pub(super) fn header(&self, name: &str) -> Option<&'a str> {
        let found = self.headers.iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
        found.and_then(|(_, value)| str::from_utf8(value).ok())
    }

    /// The value of a field of the query, as it was written.
    pub(super) fn query(&self, name: &str) -> Option<&'a str> {
        self.query
            .split('&')
            .filter_map(|field| field.split_once('='))
            .find(|(known, _)| *known == name)
            .map(|(_, value)| value)
    }

    /// The token of `Authorization: Bearer`.
    pub(super) fn bearer(&self) -> Option<&'a str> {
        let (scheme, token) = self.header("authorization")?.split_once(' ')?;
        scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
    }

    /// Whether the connection may be used again after the answer.
    pub(super) fn keeps_alive(&self) -> bool {
        self.is_recent && !self.header("connection").is_some_and(|value| value.to_ascii_lowercase().contains("close"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEAD: &[u8] =
        b"POST /v1/cmd?x=1&dev=phone HTTP/1.1\r\nHost: x\r\nauthorization: bearer abc\r\nContent-Length: 4\r\n\r\n";

    #[test]
    fn a_request_says_who_asks_and_what() {
        let request = Request::parse(HEAD).unwrap();
        assert_eq!((request.method, request.path, request.query("dev")), ("POST", "/v1/cmd", Some("phone")));
        assert_eq!((request.bearer(), request.query("de")), (Some("abc"), None));
        assert!(request.keeps_alive());
        assert!(Request::parse(b"hello\r\n\r\n").is_none());
    }

    #[test]
    fn a_body_is_waited_for_up_to_its_limit() {
        let read = |rest: &'static [u8], len_max| {
            Request::parse(HEAD).unwrap().with_body(rest, len_max).map(|poll| match poll {
                Poll::Ready(request) => Some(request.body),
                Poll::Pending => None,
            })
        };
        assert_eq!(read(b"123", 4), Ok(None));
        assert_eq!(read(b"12345", 4), Ok(Some(&b"1234"[..])));
        assert_eq!(read(b"", 3), Err(Unreadable::TooLong));
    }

    #[test]
    fn a_body_has_one_length_that_a_proxy_cannot_read_otherwise() {
        let (chunked, empty) = ("Transfer-Encoding: chunked\r\n", "Content-Length: 0\r\n");
        let both = [empty, chunked].concat();
        for headers in [chunked, &both, &[empty, "content-length: 3\r\n"].concat(), "Content-Length: +3\r\n"] {
            let head = format!("POST / HTTP/1.1\r\n{headers}\r\n");
            let read = Request::parse(head.as_bytes()).unwrap().with_body(b"123", 4);
            assert_eq!(read.err(), Some(Unreadable::Endless), "{headers}");
        }
    }
}
