//! Routes the HTTP request that every connection begins with: a WebSocket upgrade, a page, or a call of the protocol
//! over HTTP. Pure.

use std::fmt::Write as _;
use std::net::IpAddr;

use cell_protocol::limits::{FRAME_LEN_MAX, SUBPROTOCOL, WEBSOCKET_PATH};
use tokio_tungstenite::tungstenite::Error;
use tokio_tungstenite::tungstenite::error::ProtocolError;
use tokio_tungstenite::tungstenite::handshake::machine::TryParse;
use tokio_tungstenite::tungstenite::handshake::server::{self, create_response, write_response};
use tokio_tungstenite::tungstenite::http::{HeaderValue, StatusCode};

use super::body::{self, FRAMING_LEN_MAX};
use super::calls::{self, ParsedRequest, Responder};
use super::peer::Peer;
use super::request::Request;
use crate::Options;
use crate::counters::Refusal;
use crate::session::Call;
use crate::site::{self, BODY_LEN_MAX};
use crate::transfers::{Admission, FILES_PATH, TransferContext};

/// The size limit of a request's head: the longest token, and 8 KiB for cookies and proxy headers.
pub(super) const HEAD_LEN_MAX: usize = 24 << 10;

/// The size limit of a head and its body. Any longer input gets a response.
pub(super) const REQUEST_LEN_MAX: usize = HEAD_LEN_MAX + FRAME_LEN_MAX + FRAMING_LEN_MAX;

/// For the health checks of load balancers, which often cannot use another port.
const READY_PATH: &str = "/readyz";

/// For a client that [`awaits_continue`].
pub(super) const CONTINUE: &[u8] = b"HTTP/1.1 100 Continue\r\n\r\n";

/// What to do with a request.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Reply {
    /// Bytes to write.
    pub(super) bytes: Vec<u8>,
    pub(super) next: Next,
    /// The length of the request. The bytes after it belong to the next stage.
    pub(super) len: usize,
}

/// The connection's next stage after a request.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Next {
    WebSocket,
    /// The request begins a session.
    Call(Box<Call>, Responder),
    /// An upload or a download, of which nothing is consumed yet.
    Transfer(TransferContext),
    /// Another request may follow.
    Request,
    /// The connection closes after the response.
    Served,
    Refused(Refusal),
}

/// The gateway's configuration and the peer, for handling one request.
#[derive(Clone, Copy)]
pub(super) struct HttpContext<'a> {
    pub(super) options: &'a Options,
    pub(super) peer: Peer,
    /// `Err` is the reason why this replica is not ready.
    pub(super) readiness: &'a dyn Fn() -> Result<(), String>,
    /// Counts a trusted proxy's request against its client's address rate. `Err` has the milliseconds to wait.
    pub(super) charge: &'a dyn Fn(IpAddr) -> Result<(), u64>,
}

impl HttpContext<'_> {
    fn charge_client(&self, request: &Request<'_>) -> Result<(), u64> {
        self.peer.forwarded_client(request, &self.options.trusted_proxies).map_or(Ok(()), self.charge)
    }
}

/// Answers the request in the bytes received so far, or returns `None` while it is incomplete. `admit` is called last,
/// and only for a valid request.
pub(super) fn answer(
    received: &[u8],
    context: HttpContext<'_>,
    admit: impl FnOnce() -> Result<(), Refusal>,
) -> Option<Reply> {
    let mut reply = answer_with_body(received, context, admit)?;
    // A body would be mistaken for the beginning of the next response.
    if received.starts_with(b"HEAD ") {
        reply.bytes.truncate(head_len(&reply.bytes).unwrap_or(0));
    }
    Some(reply)
}

/// Whether this is only a head whose sender waits for `100 Continue` before it sends the body (RFC 9110, 10.1.1).
pub(super) fn awaits_continue(received: &[u8]) -> bool {
    let expects = |request: Request<'_>| {
        request.is_http_1_1 && request.header("expect").is_some_and(|what| what.eq_ignore_ascii_case("100-continue"))
    };
    // The cheapest check comes first, because this is called after every read of a body.
    received.ends_with(b"\r\n\r\n")
        && head_len(received) == Some(received.len())
        && Request::parse(received).is_some_and(expects)
}

fn head_len(bytes: &[u8]) -> Option<usize> {
    bytes.windows(4).position(|bytes| bytes == b"\r\n\r\n").map(|at| at + 4)
}

fn answer_with_body(
    received: &[u8],
    context: HttpContext<'_>,
    admit: impl FnOnce() -> Result<(), Refusal>,
) -> Option<Reply> {
    let Some(head_len) = head_len(received).filter(|len| *len <= HEAD_LEN_MAX) else {
        return (received.len() > HEAD_LEN_MAX).then(|| HEAD_TOO_LARGE.into());
    };
    let (head, rest) = received.split_at(head_len);
    let Some(mut request) = Request::parse(head) else { return Some(NO_HTTP.into()) };
    let path_len = request.path.len();
    match context.options.path_prefix.strip(request.path) {
        Some("") => return Some(add_slash(&request)),
        Some(path) => request.path = path,
        None => {}
    }
    if request.path.starts_with(FILES_PATH) && context.options.transfers.is_some() {
        let transfer =
            TransferContext { prefix_len: path_len - request.path.len(), admission: admission(&request, context) };
        return Some(Reply { bytes: Vec::new(), next: Next::Transfer(transfer), len: 0 });
    }
    let (is_call, is_upgrade) = (calls::is_path(request.path), request.path == WEBSOCKET_PATH);
    if (is_call || is_upgrade) && !context.options.origins.allow(request.header("origin"), request.header("host")) {
        return Some(FOREIGN.into());
    }
    let reply = if is_call {
        answer_call(&request, rest, context, admit)?
    } else if is_upgrade {
        answer_upgrade(&request, head, context, admit).unwrap_or_else(Reply::from)
    } else {
        answer_page(&request, rest, context)?
    };
    Some(Reply { len: head_len + reply.len, ..reply })
}

fn admission(request: &Request<'_>, context: HttpContext<'_>) -> Admission {
    if !context.options.origins.allow(request.header("origin"), request.header("host")) {
        return Admission::ForeignOrigin;
    }
    context.charge_client(request).map_or_else(|retry_ms| Admission::SlowDown { retry_ms }, |()| Admission::Admitted)
}

/// The reply's length is that of the body.
fn answer_call(
    request: &Request<'_>,
    rest: &[u8],
    context: HttpContext<'_>,
    admit: impl FnOnce() -> Result<(), Refusal>,
) -> Option<Reply> {
    let responder = Responder::of(request, context.options.idle_timeout);
    let body = match request.body(rest, FRAME_LEN_MAX) {
        Ok(body) => body?,
        Err(why) => return Some(Reply { bytes: responder.write_unreadable(why), next: Next::Served, len: 0 }),
    };
    let after = if responder.keeps_alive { Next::Request } else { Next::Served };
    let (bytes, next) = match context.charge_client(request).map(|()| calls::read(request, &body.bytes)) {
        // The connection stays open for the proxy's other clients.
        Err(retry_ms) => (responder.write_slow_down(retry_ms), after),
        Ok(ParsedRequest::Call(call)) => match admit() {
            Ok(()) => (Vec::new(), Next::Call(Box::new(call), responder)),
            Err(refusal) => (responder.write_unavailable(), Next::Refused(refusal)),
        },
        Ok(ParsedRequest::Reply(reply)) => (responder.write(&reply), after),
        Ok(ParsedRequest::Preflight) => (responder.write_preflight(), after),
    };
    Some(Reply { bytes, next, len: body.wire_len })
}

fn answer_upgrade(
    request: &Request<'_>,
    head: &[u8],
    context: HttpContext<'_>,
    admit: impl FnOnce() -> Result<(), Refusal>,
) -> Result<Reply, Status> {
    context.charge_client(request).map_err(|_| SLOW_DOWN)?;
    if request.method != "GET" {
        return Err(BAD_METHOD);
    }
    let bytes = upgrade(head)?;
    admit().map_err(|refusal| Status { refusal, ..UNAVAILABLE })?;
    Ok(Reply { bytes, next: Next::WebSocket, len: 0 })
}

fn answer_page(request: &Request<'_>, rest: &[u8], context: HttpContext<'_>) -> Option<Reply> {
    let method = if request.method == "HEAD" { "GET" } else { request.method };
    if (method, request.path) == ("GET", READY_PATH) {
        return Some(match (context.readiness)() {
            Ok(()) => plain(200, "ok"),
            Err(why) => plain(503, &why),
        });
    }
    let body = match request.body(rest, BODY_LEN_MAX) {
        Ok(body) => body?,
        Err(why) => return Some(unreadable(why)),
    };
    if context.charge_client(request).is_err() {
        return Some(SLOW_DOWN.into());
    }
    let request = site::Request {
        method,
        path: request.path,
        host: request.header("host"),
        origin: request.header("origin"),
        is_proxied: context.peer.is_proxied(request),
        body: &body.bytes,
    };
    Some(match context.options.site.as_ref().and_then(|site| site.respond(&request)) {
        Some(response) => Reply { len: body.wire_len, ..served(response.status, &response.headers, &response.body) },
        None => NOT_FOUND.into(),
    })
}

fn unreadable(why: body::Error) -> Reply {
    let status = if why.is_about_size() { 413 } else { 400 };
    Reply { next: Next::Refused(Refusal::BadRequest), ..plain(status, &why.to_string()) }
}

/// The page's relative URLs resolve only below the prefix.
fn add_slash(request: &Request<'_>) -> Reply {
    let separator = if request.query.is_empty() { "" } else { "?" };
    served(308, &[("Location", &format!("{}/{separator}{}", request.path, request.query))], b"")
}

fn plain(status: u16, text: &str) -> Reply {
    let headers = [("Content-Type", "text/plain; charset=utf-8"), ("Cache-Control", "no-store")];
    served(status, &headers, format!("{text}\n").as_bytes())
}

fn served(status: u16, headers: &[(&str, &str)], body: &[u8]) -> Reply {
    let reason = StatusCode::from_u16(status).ok().and_then(|status| status.canonical_reason()).unwrap_or_default();
    let mut head = format!("HTTP/1.1 {status} {reason}\r\nContent-Length: {}\r\nConnection: close\r\n", body.len());
    for (name, value) in headers {
        write!(head, "{name}: {value}\r\n").expect("writing to memory does not fail");
    }
    head.push_str("\r\n");
    Reply { bytes: [head.as_bytes(), body].concat(), next: Next::Served, len: 0 }
}

/// A response other than the upgrade.
struct Status {
    code: u16,
    reason: &'static str,
    headers: &'static str,
    body: &'static str,
    refusal: Refusal,
}

impl Status {
    const fn new(code: u16, reason: &'static str, headers: &'static str, body: &'static str) -> Self {
        Self { code, reason, headers, body, refusal: Refusal::BadRequest }
    }

    fn response(&self) -> Vec<u8> {
        let Self { code, reason, headers, body, .. } = self;
        let mut text = String::new();
        let length = body.len() + 1;
        write!(
            text,
            "HTTP/1.1 {code} {reason}\r\n{headers}Content-Type: text/plain; charset=utf-8\r\n\
             Content-Length: {length}\r\nConnection: close\r\n\r\n{body}\n"
        )
        .expect("writing to memory does not fail");
        text.into_bytes()
    }
}

const NO_HTTP: Status = Status::new(400, "Bad Request", "", "not an HTTP/1 request, or too many headers");
const BAD_REQUEST: Status = Status::new(400, "Bad Request", "", "not a valid WebSocket upgrade");
const BAD_SUBPROTOCOL: Status = Status::new(400, "Bad Request", "", "unsupported subprotocol: use chat.v1.json");
const FOREIGN: Status = Status::new(403, "Forbidden", "", "this origin is not allowed");
const NOT_FOUND: Status = Status::new(404, "Not Found", "", "not found; the WebSocket endpoint is /v1/ws");
const BAD_METHOD: Status = Status::new(405, "Method Not Allowed", "Allow: GET\r\n", "a WebSocket upgrade requires GET");
const NO_UPGRADE: Status = Status::new(
    426,
    "Upgrade Required",
    "Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\n",
    "a WebSocket upgrade (version 13) is required",
);
const HEAD_TOO_LARGE: Status =
    Status::new(431, "Request Header Fields Too Large", "", "the request headers are too large");
const UNAVAILABLE: Status =
    Status::new(503, "Service Unavailable", "Retry-After: 1\r\n", "this replica is not accepting connections");
const SLOW_DOWN: Status = Status {
    refusal: Refusal::AddressRate,
    ..Status::new(429, "Too Many Requests", "Retry-After: 1\r\n", "too many requests from this address")
};

impl From<Status> for Reply {
    fn from(status: Status) -> Self {
        Self { bytes: status.response(), next: Next::Refused(status.refusal), len: 0 }
    }
}

/// The response that upgrades the connection to a WebSocket, if the request is valid.
fn upgrade(head: &[u8]) -> Result<Vec<u8>, Status> {
    let Ok(Some((_, request))) = server::Request::try_parse(head) else { return Err(BAD_REQUEST) };
    let mut response = create_response(&request).map_err(|error| match error {
        Error::Protocol(
            ProtocolError::MissingConnectionUpgradeHeader
            | ProtocolError::MissingUpgradeWebSocketHeader
            | ProtocolError::MissingSecWebSocketVersionHeader,
        ) => NO_UPGRADE,
        _ => BAD_REQUEST,
    })?;
    match offers_subprotocol(&request) {
        Some(true) => {
            response.headers_mut().insert("Sec-WebSocket-Protocol", HeaderValue::from_static(SUBPROTOCOL));
        }
        Some(false) => return Err(BAD_SUBPROTOCOL),
        // A client that names no subprotocol is served without one.
        None => {}
    }
    let mut bytes = Vec::new();
    write_response(&mut bytes, &response).map_err(|_| BAD_REQUEST)?;
    Ok(bytes)
}

/// Whether the client offers this protocol's subprotocol, or `None` if it offers none.
fn offers_subprotocol(request: &server::Request) -> Option<bool> {
    let mut offers = request.headers().get_all("Sec-WebSocket-Protocol").iter().peekable();
    offers.peek()?;
    Some(offers.any(|header| {
        header.as_bytes().split(|byte| *byte == b',').any(|name| name.trim_ascii() == SUBPROTOCOL.as_bytes())
    }))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::{Origins, Site};

    const HEADERS: &str = "Host: x\r\nConnection: keep-alive, Upgrade\r\nUpgrade: websocket\r\n\
         Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n";

    fn request(line: &str, headers: &str) -> Vec<u8> {
        format!("{line}\r\n{headers}\r\n").into_bytes()
    }

    fn context(options: &Options) -> HttpContext<'_> {
        HttpContext {
            options,
            peer: Peer::Direct(([192, 0, 2, 1], 1).into()),
            readiness: &|| Ok(()),
            charge: &|_| Ok(()),
        }
    }

    fn with_site() -> Options {
        Options { site: Some(Arc::new(Echo)), path_prefix: "/chat".parse().unwrap(), ..Options::default() }
    }

    fn status(request: &[u8]) -> u16 {
        let reply = answer(request, context(&Options::default()), || Ok(())).unwrap();
        let text = String::from_utf8(reply.bytes).unwrap();
        assert_eq!(reply.next == Next::WebSocket, text.starts_with("HTTP/1.1 101"), "{text}");
        text[9..12].parse().unwrap()
    }

    #[test]
    fn a_valid_request_is_upgraded_with_the_key_and_the_subprotocol_confirmed() {
        let headers = format!("{HEADERS}Sec-WebSocket-Protocol: other, chat.v1.json\r\n");
        let mut bytes = request("GET /v1/ws?x=1 HTTP/1.1", &headers);
        let head_len = bytes.len();
        bytes.extend_from_slice(b"frames");

        let reply = answer(&bytes, context(&Options::default()), || Ok(())).unwrap();
        assert_eq!((reply.next, reply.len), (Next::WebSocket, head_len));
        let text = String::from_utf8(reply.bytes).unwrap().to_ascii_lowercase();
        assert!(text.contains("sec-websocket-accept: s3pplmbitxaq9kygzzhzrbk+xoo="), "{text}");
        assert!(text.contains("sec-websocket-protocol: chat.v1.json"), "{text}");
        assert!(text.ends_with("\r\n\r\n"));
    }

    #[test]
    fn the_subprotocol_may_be_left_out_but_not_be_another() {
        assert_eq!(status(&request("GET /v1/ws HTTP/1.1", HEADERS)), 101);
        assert_eq!(status(&request("GET /v1/ws HTTP/1.1", &format!("{HEADERS}Sec-WebSocket-Protocol: mqtt\r\n"))), 400);
    }

    #[test]
    fn other_paths_methods_and_plain_requests_get_an_error_status() {
        for (line, headers, expected) in [
            ("GET / HTTP/1.1", HEADERS, 404),
            ("POST /v1/else HTTP/1.1", "", 404),
            ("POST /v1/poll HTTP/1.1", "Content-Length: 9999999\r\n", 413),
            ("POST /v1/token HTTP/1.1", "Content-Length: 9999\r\n", 413),
            ("POST /v1/poll HTTP/1.1", "Transfer-Encoding: gzip\r\n", 400),
            ("POST /v1/ws HTTP/1.1", HEADERS, 405),
            ("GET /v1/ws HTTP/1.1", "Host: x\r\n", 426),
            ("GET /v1/ws HTTP/1.1", "Connection: Upgrade\r\nUpgrade: websocket\r\n", 426),
            ("GET /v1/ws HTTP/1.1", "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n", 400),
            ("GET /v1/ws HTTP/1.0", HEADERS, 400),
            ("GET /v1/ws", HEADERS, 400),
            ("hello", "", 400),
            ("GET /v1/ws HTTP/1.1", "no colon\r\n", 400),
        ] {
            assert_eq!(status(&request(line, headers)), expected, "{line} {headers}");
        }
    }

    #[test]
    fn a_head_is_waited_for_up_to_its_limit() {
        let whole = request("GET /v1/ws HTTP/1.1", HEADERS);
        assert_eq!(answer(&whole[..whole.len() - 1], context(&Options::default()), || Ok(())), None);
        let long = request("GET /v1/ws HTTP/1.1", &format!("{HEADERS}Cookie: {}\r\n", "x".repeat(HEAD_LEN_MAX)));
        assert_eq!(status(&long), 431);
        assert_eq!(status(&vec![b'x'; HEAD_LEN_MAX + 1]), 431);
    }

    #[derive(Debug)]
    struct Echo;

    impl Site for Echo {
        fn respond(&self, request: &site::Request<'_>) -> Option<site::Response> {
            let headers = vec![("Content-Type", "text/plain")];
            (request.path == "/echo").then(|| site::Response {
                status: 200,
                headers,
                body: request.body.to_vec().into(),
            })
        }
    }

    #[test]
    fn a_site_answers_what_opens_no_websocket_once_the_body_is_here() {
        let head = request("POST /echo?x HTTP/1.1", "Host: x\r\ncontent-length: 5\r\n");
        let ask = |bytes: &[u8]| answer(bytes, context(&with_site()), || Ok(()));
        assert_eq!(ask(&[&head[..], b"hell"].concat()), None);
        let reply = ask(&[&head[..], b"hello, and more"].concat()).unwrap();
        assert_eq!((reply.next, reply.len), (Next::Served, head.len() + 5));
        let text = String::from_utf8(reply.bytes).unwrap();
        assert!(text.starts_with("HTTP/1.1 200 OK\r\n") && text.ends_with("text/plain\r\n\r\nhello"), "{text}");
        assert_eq!(ask(&request("GET /v1/ws HTTP/1.1", HEADERS)).unwrap().next, Next::WebSocket);
        let unknown = ask(&request("GET /else HTTP/1.1", "Host: x\r\n")).unwrap();
        assert!(unknown.bytes.starts_with(b"HTTP/1.1 404 "));
    }

    #[test]
    fn paths_are_served_with_and_without_the_prefix() {
        let ask = |target: &str| {
            let reply = answer(&request(&format!("GET {target} HTTP/1.1"), HEADERS), context(&with_site()), || Ok(()));
            String::from_utf8(reply.unwrap().bytes).unwrap()
        };
        for (target, status) in [
            ("/chat/v1/ws", "101"),
            ("/v1/ws", "101"),
            ("/chat/v1/cmd", "405"),
            ("/chat/echo", "200"),
            ("/chat/readyz", "200"),
            ("/chatecho", "404"),
        ] {
            assert_eq!(&ask(target)[9..12], status, "{target}");
        }
        let redirect = ask("/chat?a=b");
        assert!(redirect.starts_with("HTTP/1.1 308 ") && redirect.contains("Location: /chat/?a=b\r\n"), "{redirect}");
    }

    #[test]
    fn the_answer_to_head_has_no_body() {
        for (path, status) in [("/v1/poll", "405"), ("/echo", "200"), ("/else", "404")] {
            let head_request = request(&format!("HEAD {path} HTTP/1.1"), "");
            let reply = answer(&head_request, context(&with_site()), || Ok(())).unwrap();
            assert_eq!((&reply.bytes[9..12], head_len(&reply.bytes)), (status.as_bytes(), Some(reply.bytes.len())));
        }
    }

    #[test]
    fn a_gateway_that_accepts_no_clients_returns_503() {
        let reply =
            answer(&request("GET /v1/ws HTTP/1.1", HEADERS), context(&Options::default()), || Err(Refusal::Draining))
                .unwrap();
        assert_eq!(reply.next, Next::Refused(Refusal::Draining));
        assert!(reply.bytes.starts_with(b"HTTP/1.1 503 "));
    }

    #[test]
    fn pages_of_other_sites_connect_only_if_they_may() {
        let origins = Origins::Only(vec!["https://app.example".parse().unwrap()]);
        let options = Options { origins, ..Options::default() };
        let ask = |origin: &str| {
            let request = request("GET /v1/ws HTTP/1.1", &format!("{HEADERS}Origin: {origin}\r\n"));
            answer(&request, context(&options), || Ok(())).unwrap().next
        };
        assert_eq!(ask("https://app.example"), Next::WebSocket);
        assert_eq!(ask("https://evil.example"), Next::Refused(Refusal::BadRequest));
        let among_many = format!("https://evil.example{}", "\r\nVia: proxy".repeat(100));
        assert_eq!(ask(&among_many), Next::Refused(Refusal::BadRequest));
    }
}
