//! An incoming HTTP request. Pure.

use super::body::{self, Body};

/// Browsers send about twenty headers, and each proxy adds some. This matches the WebSocket library's limit.
const HEADERS_MAX: usize = 124;

/// The head of a request.
#[derive(Debug)]
pub(super) struct Request<'a> {
    pub(super) method: &'a str,
    /// Without the query.
    pub(super) path: &'a str,
    pub(super) query: &'a str,
    headers: Vec<(&'a str, &'a [u8])>,
    /// The request uses HTTP/1.1, whose connections are persistent by default.
    pub(super) is_http_1_1: bool,
}

impl<'a> Request<'a> {
    /// Parses the head. Returns `None` if it is not valid HTTP.
    pub(super) fn parse(head: &'a [u8]) -> Option<Self> {
        let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
        let mut request = httparse::Request::new(&mut headers);
        // The library also ends a head at bare line feeds, and what follows them would be skipped.
        request.parse(head).ok().filter(|status| *status == httparse::Status::Complete(head.len()))?;
        let (method, target, is_http_1_1) = (request.method?, request.path?, request.version == Some(1));
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let headers = request.headers.iter().map(|header| (header.name, header.value)).collect();
        Some(Self { method, path, query, headers, is_http_1_1 })
    }

    /// Takes the body from the bytes after the head. Returns `None` while it is incomplete.
    pub(super) fn body<'b>(&self, rest: &'b [u8], len_max: usize) -> Result<Option<Body<'b>>, body::Error> {
        let lengths: Vec<_> = self.headers("content-length").collect();
        let codings: Vec<_> = self.headers("transfer-encoding").collect();
        // A proxy that reads another length would pass a body off as the next request, perhaps another user's (RFC 9112, 6.3).
        match (&lengths[..], &codings[..]) {
            ([], []) => Ok(Some(Body::default())),
            ([len], []) => body::read_sized(len, rest, len_max),
            ([], [coding]) if self.is_http_1_1 && coding.eq_ignore_ascii_case(b"chunked") => {
                body::read_chunked(rest, len_max)
            }
            _ => Err(body::Error::AmbiguousLength),
        }
    }

    pub(super) fn header(&self, name: &str) -> Option<&'a str> {
        self.headers(name).next().and_then(|value| str::from_utf8(value).ok())
    }

    /// The values of all header lines with this name, in order.
    pub(super) fn headers(&self, name: &str) -> impl DoubleEndedIterator<Item = &'a [u8]> {
        self.headers.iter().filter(move |(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, value)| *value)
    }

    pub(super) fn header_names(&self) -> impl Iterator<Item = &'a str> {
        self.headers.iter().map(|(name, _)| *name)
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

    /// Whether the connection may be reused after the response.
    pub(super) fn keeps_alive(&self) -> bool {
        self.is_http_1_1 && !self.header("connection").is_some_and(|value| value.to_ascii_lowercase().contains("close"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEAD: &[u8] =
        b"POST /v1/cmd?x=1&dev=phone HTTP/1.1\r\nHost: x\r\nauthorization: bearer abc\r\nContent-Length: 4\r\n\r\n";

    #[test]
    fn a_request_is_parsed_into_its_method_path_query_and_token() {
        let request = Request::parse(HEAD).unwrap();
        assert_eq!((request.method, request.path, request.query("dev")), ("POST", "/v1/cmd", Some("phone")));
        assert_eq!((request.bearer(), request.query("de")), (Some("abc"), None));
        assert!(request.keeps_alive());
        assert!(Request::parse(b"hello\r\n\r\n").is_none());
        assert!(Request::parse(b"GET / HTTP/1.1\n\nContent-Length: 1\r\n\r\n").is_none());
    }

    #[test]
    fn a_body_is_waited_for_up_to_its_limit() {
        let read = |rest: &'static [u8], len_max| Request::parse(HEAD).unwrap().body(rest, len_max);
        assert_eq!(read(b"123", 4), Ok(None));
        assert_eq!(read(b"12345", 4), Ok(Some(Body { bytes: b"1234".into(), wire_len: 4 })));
        assert_eq!(read(b"", 3), Err(body::Error::TooLong(3)));
    }

    #[test]
    fn a_body_has_one_length_that_a_proxy_cannot_read_otherwise() {
        let (chunked, empty) = ("Transfer-Encoding: chunked\r\n", "Content-Length: 0\r\n");
        let both = [empty, chunked].concat();
        for (version, headers) in [
            ("1.0", chunked),
            ("1.1", &both),
            ("1.1", &chunked.repeat(2)),
            ("1.1", "Transfer-Encoding: gzip, chunked\r\n"),
            ("1.1", &[empty, "content-length: 3\r\n"].concat()),
            ("1.1", "Content-Length: +3\r\n"),
        ] {
            let head = format!("POST / HTTP/{version}\r\n{headers}\r\n");
            let read = Request::parse(head.as_bytes()).unwrap().body(b"123", 4);
            assert_eq!(read, Err(body::Error::AmbiguousLength), "{headers}");
        }
    }
}
