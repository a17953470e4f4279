//! The client protocol over plain HTTP: parses the requests that begin a session, and writes their responses. Pure.

use std::borrow::Cow;
use std::fmt::Write as _;
use std::time::Duration;

use cell_protocol::limits::{COMMANDS_PATH, POLL_PATH, STREAM_PATH, VERSION};
use cell_protocol::{ErrorCode, ErrorFrame, Hello, ParseError, Resume, parse_commands, parse_device, parse_poll};
use cell_types::Useq;
use tokio_tungstenite::tungstenite::http::StatusCode;

use super::body::{self, on_one_line};
use super::outgoing::Framing;
use super::request::Request;
use crate::session::{Call, Reply, refusal};

/// The response headers for a CORS preflight request. Browsers cache them for a day.
const PREFLIGHT: &str = "Access-Control-Allow-Methods: GET, POST\r\n\
     Access-Control-Allow-Headers: Authorization, Content-Type, Last-Event-ID\r\n\
     Access-Control-Max-Age: 86400\r\n";

/// The headers of an event stream. They also stop proxies from buffering the events.
const STREAM: &str = "Content-Type: text/event-stream\r\nCache-Control: no-store\r\nX-Accel-Buffering: no\r\n";

/// Writes the response to a request, with the headers that depend only on the request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Responder {
    pub(super) keeps_alive: bool,
    /// A second less than the idle timeout, because a request that crosses the close is lost.
    keep_alive_s: u64,
    /// The origin of a cross-origin request, which is allowed to read the response.
    origin: Option<Box<str>>,
    /// The framing of an event stream.
    pub(super) framing: Framing,
}

/// A parsed request of the client protocol.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum ParsedRequest {
    /// The request begins a session.
    Call(Call),
    /// The request is answered immediately.
    Reply(Reply),
    Preflight,
}

/// Whether this path belongs to the client protocol.
pub(super) fn is_path(path: &str) -> bool {
    [POLL_PATH, STREAM_PATH, COMMANDS_PATH].contains(&path)
}

/// Parses a request for one of the protocol's paths.
pub(super) fn read(request: &Request<'_>, body: &[u8]) -> ParsedRequest {
    let parsed = match (request.method, request.path) {
        ("OPTIONS", _) => Ok(ParsedRequest::Preflight),
        ("GET", STREAM_PATH) => listen(request).map(ParsedRequest::Call),
        ("POST", POLL_PATH) => {
            text(body).and_then(|text| Ok(ParsedRequest::Call(Call::Poll(parse_poll(&text).map_err(frame)?))))
        }
        ("POST", COMMANDS_PATH) => commands(request, body).map(ParsedRequest::Call),
        (_, path) => {
            let method = if path == STREAM_PATH { "GET" } else { "POST" };
            let message = format!("{path} requires the {method} method");
            Ok(ParsedRequest::Reply(Reply { status: 405, ..refusal(&error(ErrorCode::BadRequest, message), None) }))
        }
    };
    parsed.unwrap_or_else(|error| ParsedRequest::Reply(refusal(&error, None)))
}

fn listen(request: &Request<'_>) -> Result<Call, ErrorFrame> {
    let resume = request.header("last-event-id").filter(|id| !id.is_empty()).map(|id| {
        let cursor = id.rsplit_once(':').and_then(|(ep, useq)| Some((ep, useq.parse().ok()?)));
        // An ID that no server issued is treated as a cursor of another history.
        let (ep, useq) = cursor.unwrap_or((id, 0));
        Resume { ep: ep.to_owned(), useq: Useq::new(useq) }
    });
    let device = parse_device(request.query("dev").unwrap_or_default()).map_err(frame)?;
    Ok(Call::Listen(Hello { version: VERSION, device, token: token(request)?, resume }))
}

fn commands(request: &Request<'_>, body: &[u8]) -> Result<Call, ErrorFrame> {
    let token = token(request)?;
    let device = parse_device(request.query("dev").unwrap_or_default()).map_err(frame)?;
    Ok(Call::Commands { token, device, commands: parse_commands(&text(body)?).map_err(frame)? })
}

fn token(request: &Request<'_>) -> Result<String, ErrorFrame> {
    let message = "missing token: send it as `Authorization: Bearer …`";
    request.bearer().map(str::to_owned).ok_or_else(|| error(ErrorCode::Token, message.to_owned()))
}

fn text(body: &[u8]) -> Result<Cow<'_, str>, ErrorFrame> {
    str::from_utf8(body).map(on_one_line).map_err(|_| error(ErrorCode::BadRequest, "the body is not UTF-8".to_owned()))
}

fn frame(error: ParseError) -> ErrorFrame {
    error.to_frame()
}

fn error(code: ErrorCode, message: String) -> ErrorFrame {
    ErrorFrame::new(None, code, None, message)
}

impl Responder {
    pub(super) fn of(request: &Request<'_>, idle_timeout: Duration) -> Self {
        Self {
            keeps_alive: request.keeps_alive(),
            keep_alive_s: idle_timeout.as_secs().saturating_sub(1),
            origin: request.header("origin").map(Into::into),
            framing: if request.is_http_1_1 { Framing::Chunks } else { Framing::Plain },
        }
    }

    /// Encodes a complete response.
    pub(super) fn write(&self, reply: &Reply) -> Vec<u8> {
        let mut head = self.head(reply.status);
        write!(
            head,
            "Content-Type: application/json\r\nCache-Control: no-store\r\nContent-Length: {}\r\n\r\n",
            reply.body.len()
        )
        .expect("writing to memory does not fail");
        [head.as_bytes(), &reply.body].concat()
    }

    /// The response of a gateway that is not accepting clients.
    pub(super) fn write_unavailable(&self) -> Vec<u8> {
        let message = "this replica is not accepting connections".to_owned();
        let error = ErrorFrame { retry_ms: Some(1_000), ..error(ErrorCode::Unavailable, message) };
        self.closing().write(&refusal(&error, None))
    }

    /// The last response on a connection where the start of the next request cannot be determined.
    pub(super) fn write_unreadable(&self, why: body::Error) -> Vec<u8> {
        let code = if why.is_about_size() { ErrorCode::TooLarge } else { ErrorCode::BadRequest };
        self.closing().write(&refusal(&error(code, why.to_string()), None))
    }

    /// The response to a client that is over the address rate.
    pub(super) fn write_slow_down(&self, retry_ms: u64) -> Vec<u8> {
        let message = "too many requests from this address".to_owned();
        self.write(&refusal(&ErrorFrame { retry_ms: Some(retry_ms), ..error(ErrorCode::SlowDown, message) }, None))
    }

    /// The head of an event stream, which lasts as long as its connection.
    pub(super) fn write_stream_head(&self) -> Vec<u8> {
        let coding = if self.framing == Framing::Chunks { "Transfer-Encoding: chunked\r\n" } else { "" };
        (self.closing().head(200) + STREAM + coding + "\r\n").into_bytes()
    }

    pub(super) fn write_preflight(&self) -> Vec<u8> {
        (self.head(204) + PREFLIGHT + "\r\n").into_bytes()
    }

    fn closing(&self) -> Self {
        Self { keeps_alive: false, ..self.clone() }
    }

    fn head(&self, status: u16) -> String {
        let reason = StatusCode::from_u16(status).ok().and_then(|status| status.canonical_reason()).unwrap_or_default();
        let connection = if self.keeps_alive {
            &format!("Connection: keep-alive\r\nKeep-Alive: timeout={}\r\n", self.keep_alive_s)
        } else {
            "Connection: close\r\n"
        };
        let mut head = format!("HTTP/1.1 {status} {reason}\r\n{connection}");
        if let Some(origin) = &self.origin {
            write!(head, "Access-Control-Allow-Origin: {origin}\r\nVary: Origin\r\n")
                .expect("writing to memory does not fail");
        }
        head
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(request: &str) -> (ParsedRequest, Responder) {
        let (head, body) = request.split_at(request.find("\r\n\r\n").unwrap() + 4);
        let request = Request::parse(head.as_bytes()).unwrap();
        (read(&request, body.as_bytes()), Responder::of(&request, Duration::from_secs(5)))
    }

    fn status(request: &str) -> u16 {
        match parse(request).0 {
            ParsedRequest::Reply(reply) => reply.status,
            other => panic!("no error: {other:?}"),
        }
    }

    #[test]
    fn a_stream_resumes_after_the_last_event_id() {
        let listen = |id: &str| {
            let request =
                format!("GET /v1/sse?dev=phone HTTP/1.1\r\nAuthorization: Bearer x\r\nLast-Event-ID: {id}\r\n\r\n");
            match parse(&request).0 {
                ParsedRequest::Call(Call::Listen(hello)) => hello.resume.map(|resume| (resume.ep, resume.useq.get())),
                other => panic!("{other:?}"),
            }
        };
        assert_eq!(listen("k3:17"), Some(("k3".to_owned(), 17)));
        assert_eq!(listen("nonsense"), Some(("nonsense".to_owned(), 0)));
        assert_eq!(listen(""), None);
    }

    #[test]
    fn each_kind_of_invalid_request_has_its_status() {
        assert_eq!(status("GET /v1/sse?dev=phone HTTP/1.1\r\n\r\n"), 401);
        assert_eq!(status("GET /v1/sse HTTP/1.1\r\nAuthorization: Bearer x\r\n\r\n"), 400);
        assert_eq!(status("POST /v1/poll HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}"), 400);
        assert_eq!(status("GET /v1/cmd HTTP/1.1\r\n\r\n"), 405);
    }

    #[test]
    fn indented_json_is_read_like_the_same_on_one_line() {
        let post = |body: &str| {
            let send = format!(
                r#"{{"t":"send","id":1,"mid":"{}","to":{{"user":"bob"}},"body":{body}}}"#,
                cell_types::MessageId::from_u128(1)
            );
            parse(&format!(
                "POST /v1/cmd?dev=a HTTP/1.1\r\nAuthorization: Bearer x\r\n\r\n{{\n  \"cmds\": [\n{send}\n]\n}}\n"
            ))
            .0
        };
        let indented = post("{\r\n  \"n\":  1.0\r\n}");
        assert!(
            matches!(&indented, ParsedRequest::Call(Call::Commands { commands, .. }) if commands[0].is_ok()),
            "{indented:?}"
        );
        assert_eq!(indented, post(r#"{ "n":  1.0 }"#));
    }

    #[test]
    fn a_preflight_allows_cross_origin_requests_with_a_token() {
        let (parsed, responder) = parse("OPTIONS /v1/cmd HTTP/1.1\r\nOrigin: https://app.example\r\n\r\n");
        assert_eq!(parsed, ParsedRequest::Preflight);
        let text = String::from_utf8(responder.write_preflight()).unwrap();
        assert!(text.contains("Allow-Origin: https://app.example\r\n") && text.contains("Authorization"), "{text}");
    }
}
