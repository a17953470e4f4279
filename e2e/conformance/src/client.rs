//! A connection that can send JSON values, arbitrary text and malformed frames, over a WebSocket or HTTP.

use std::collections::VecDeque;
use std::fmt::Debug;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, bail};
use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::http::{HeaderValue, StatusCode};
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_tungstenite::{WebSocketStream, client_async};

use crate::http::{Http, ReadOutcome};
use crate::tls::Certificate;

/// The timeout for any expected frame. It allows for a failover and a busy machine.
pub const LIMIT: Duration = Duration::from_secs(15);

/// After this long without a frame, no more are expected. Acks are turned into receipts every 250 ms.
pub const SILENCE: Duration = Duration::from_millis(700);

/// The delay before retrying after a temporary refusal.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Every server frame is shorter than this.
const SERVER_FRAME_MAX: usize = 1 << 20;

/// The close code of a connection that ended without the peer's closing handshake.
const ABNORMAL: u16 = 1006;

/// The transport that carries the protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TransportKind {
    WebSocket,
    /// Server-sent events, and commands by POST.
    Stream,
    Polls,
}

#[derive(Debug)]
enum Transport {
    WebSocket(Box<WebSocketStream<Box<dyn Socket>>>),
    Http(Box<Http>),
}

/// A stream with or without TLS.
trait Socket: AsyncRead + AsyncWrite + Debug + Send + Sync + Unpin {}

impl<T: AsyncRead + AsyncWrite + Debug + Send + Sync + Unpin> Socket for T {}

/// One connection.
#[derive(Debug)]
pub struct Client {
    transport: Transport,
    /// Lines that were received but not returned yet.
    lines: VecDeque<String>,
    /// The text of the frame returned last.
    pub text: String,
    close_code: Option<u16>,
}

impl Client {
    /// A client that uses HTTP requests. It sends nothing before the first frame.
    pub fn over_http(address: SocketAddr, transport: TransportKind) -> Self {
        Self::new(Transport::Http(Box::new(Http::new(address, transport == TransportKind::Stream))))
    }

    fn new(transport: Transport) -> Self {
        Self { transport, lines: VecDeque::new(), text: String::new(), close_code: None }
    }

    /// Connects, and retries while a replica that has just started refuses clients.
    pub async fn connect(address: SocketAddr) -> anyhow::Result<Self> {
        let ready = async {
            loop {
                match Self::connect_once(address).await {
                    Err(error) if is_unavailable(&error) => sleep(RETRY_DELAY).await,
                    result => return result,
                }
            }
        };
        timeout(LIMIT, ready).await.context("the gateway takes nobody")?
    }

    /// Connects over TLS, and trusts only this certificate.
    pub async fn connect_trusting(address: SocketAddr, certificate: &Certificate) -> anyhow::Result<Self> {
        let stream = timeout(LIMIT, certificate.connect(address)).await.context("no handshake of TLS")??;
        Self::upgrade(address, Box::new(stream)).await
    }

    async fn connect_once(address: SocketAddr) -> anyhow::Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        Self::upgrade(address, Box::new(stream)).await
    }

    async fn upgrade(address: SocketAddr, stream: Box<dyn Socket>) -> anyhow::Result<Self> {
        let mut request = format!("ws://{address}/v1/ws").into_client_request()?;
        request.headers_mut().insert("Sec-WebSocket-Protocol", HeaderValue::from_static("chat.v1.json"));
        let (socket, _) = timeout(LIMIT, client_async(request, stream)).await.context("no handshake")??;
        Ok(Self::new(Transport::WebSocket(Box::new(socket))))
    }

    /// Sends `hello`, and returns the first frame of the response.
    pub async fn hello(&mut self, token: &str, device: &str) -> anyhow::Result<Value> {
        self.send(&json!({"t": "hello", "v": 1, "dev": device, "tok": token})).await?;
        self.expect().await
    }

    pub async fn send(&mut self, frame: &Value) -> anyhow::Result<()> {
        self.send_text(&frame.to_string()).await
    }

    /// Sends several frames in one message, one per line.
    pub async fn send_all(&mut self, frames: &[Value]) -> anyhow::Result<()> {
        let lines: Vec<String> = frames.iter().map(Value::to_string).collect();
        self.send_text(&lines.join("\n")).await
    }

    pub async fn send_text(&mut self, text: &str) -> anyhow::Result<()> {
        if let Transport::Http(http) = &mut self.transport {
            let responses = timeout(LIMIT, http.send(text)).await.context("no answer")?.context("failed to send")?;
            self.lines.extend(responses);
            return Ok(());
        }
        self.send_message(Message::text(text)).await
    }

    pub async fn send_binary(&mut self, bytes: &[u8]) -> anyhow::Result<()> {
        self.send_message(Message::binary(bytes.to_vec())).await
    }

    /// Sends one fragment of a text message, with arbitrary bytes.
    pub async fn send_part(&mut self, bytes: &[u8], is_first: bool, is_last: bool) -> anyhow::Result<()> {
        let kind = if is_first { Data::Text } else { Data::Continue };
        self.send_message(Message::Frame(Frame::message(bytes.to_vec(), OpCode::Data(kind), is_last))).await
    }

    async fn send_message(&mut self, message: Message) -> anyhow::Result<()> {
        let Transport::WebSocket(socket) = &mut self.transport else { bail!("only a WebSocket has messages") };
        timeout(LIMIT, socket.send(message)).await.context("the server does not read")?.context("failed to send")
    }

    /// The next frame; `None` after [`SILENCE`]. Errors once the connection is closed.
    pub async fn next(&mut self) -> anyhow::Result<Option<Value>> {
        self.next_within(SILENCE).await
    }

    /// The next frame.
    pub async fn expect(&mut self) -> anyhow::Result<Value> {
        self.next_within(LIMIT).await?.context("the server says nothing")
    }

    /// The first frame that `wanted` accepts. Earlier frames are dropped.
    pub async fn expect_that(&mut self, wanted: impl Fn(&Value) -> bool) -> anyhow::Result<Value> {
        loop {
            let frame = self.expect().await?;
            if wanted(&frame) {
                return Ok(frame);
            }
        }
    }

    /// All frames up to the next silence.
    pub async fn drain(&mut self) -> anyhow::Result<Vec<Value>> {
        let mut frames = Vec::new();
        while let Some(frame) = self.next().await? {
            frames.push(frame);
        }
        Ok(frames)
    }

    /// Waits for the server to close, and returns the close code. Earlier frames are dropped.
    pub async fn wait_closed(&mut self) -> anyhow::Result<u16> {
        loop {
            match self.next_within(LIMIT).await {
                Ok(Some(_)) => {}
                Ok(None) => bail!("the server does not close"),
                Err(error) => return self.close_code.ok_or(error),
            }
        }
    }

    async fn next_within(&mut self, limit: Duration) -> anyhow::Result<Option<Value>> {
        while self.lines.is_empty() {
            let socket = match &mut self.transport {
                Transport::WebSocket(socket) => socket,
                Transport::Http(http) => {
                    match http.next(limit).await? {
                        ReadOutcome::Lines(lines) => self.lines.extend(lines),
                        ReadOutcome::TimedOut => return Ok(None),
                        ReadOutcome::Closed(code) => {
                            self.close_code = Some(code);
                            bail!("closed with {code}");
                        }
                    }
                    continue;
                }
            };
            let Ok(message) = timeout(limit, socket.next()).await else { return Ok(None) };
            match message {
                Some(Ok(Message::Text(text))) => {
                    anyhow::ensure!(text.len() < SERVER_FRAME_MAX, "a frame of {} bytes", text.len());
                    self.lines.extend(text.lines().map(str::to_owned));
                }
                Some(Ok(Message::Close(frame))) => {
                    let code = frame.map_or(ABNORMAL, |frame| frame.code.into());
                    self.close_code = Some(code);
                    bail!("closed with {code}");
                }
                Some(Ok(Message::Ping(_) | Message::Pong(_))) => {}
                Some(Ok(other)) => bail!("a server sends text, not {other:?}"),
                None
                | Some(Err(Error::ConnectionClosed | Error::AlreadyClosed | Error::Io(_) | Error::Protocol(_))) => {
                    self.close_code.get_or_insert(ABNORMAL);
                    bail!("the connection is gone");
                }
                Some(Err(error)) => return Err(error.into()),
            }
        }
        self.text = self.lines.pop_front().unwrap_or_default();
        serde_json::from_str(&self.text).map(Some).with_context(|| format!("no JSON: {}", self.text))
    }
}

/// Whether the error is HTTP 503, after which a client tries another gateway or retries later.
fn is_unavailable(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref(), Some(Error::Http(response)) if response.status() == StatusCode::SERVICE_UNAVAILABLE)
}
