//! Sends and receives frames as lines, over any transport.

use std::io;
use std::str::FromStr;
use std::task::{Context, Poll, ready};

use futures_util::{SinkExt, StreamExt};
use serde::{Deserialize, Serialize};
use tokio::net::TcpStream;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::{self, Message, Utf8Bytes};

use super::polls::Polls;
use super::stream::EventStream;

/// The transport of a session's frames.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Transport {
    #[default]
    WebSocket,
    /// Server-sent events, and commands by POST.
    Stream,
    /// Long polling: one HTTP request after the other.
    Poll,
}

impl FromStr for Transport {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "websocket" => Ok(Self::WebSocket),
            "stream" => Ok(Self::Stream),
            "poll" => Ok(Self::Poll),
            _ => Err(format!("{text:?} is none of websocket, stream and poll")),
        }
    }
}

/// The connection broke, or the server violated the transport's protocol.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the WebSocket failed")]
    WebSocket(#[from] Box<tungstenite::Error>),
    #[error("the HTTP connection failed")]
    Http(#[from] io::Error),
}

/// What was received from a server.
#[derive(Debug, PartialEq, Eq)]
pub enum Inbound {
    /// One frame per line.
    Lines(Utf8Bytes),
    /// The connection was closed with this code.
    Closed(u16),
}

/// A connection to a server. The first line that is sent is the `hello`.
#[derive(Debug)]
pub enum Connection {
    WebSocket(Box<WebSocketStream<TcpStream>>),
    Stream(Box<EventStream>),
    Poll(Box<Polls>),
}

impl Connection {
    /// Queues lines for sending. Call it only once [`Self::poll_flush`] is ready.
    pub fn start_send(&mut self, lines: String) -> Result<(), Error> {
        match self {
            Self::WebSocket(socket) => Ok(socket.start_send_unpin(Message::text(lines)).map_err(Box::new)?),
            Self::Stream(stream) => Ok(stream.queue(&lines)?),
            Self::Poll(polls) => Ok(polls.queue(&lines)?),
        }
    }

    /// Ready when more may be sent. HTTP requests are sent by [`Self::poll_next`], with all lines that are queued by
    /// then.
    pub fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Error>> {
        match self {
            Self::WebSocket(socket) => Ok(ready!(socket.poll_flush_unpin(cx)).map_err(Box::new)?).into(),
            Self::Stream(_) | Self::Poll(_) => Poll::Ready(Ok(())),
        }
    }

    pub fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Result<Inbound, Error>> {
        let socket = match self {
            Self::WebSocket(socket) => socket,
            Self::Stream(stream) => return Ok(ready!(stream.poll_next(cx))?).into(),
            Self::Poll(polls) => return Ok(ready!(polls.poll_next(cx))?).into(),
        };
        loop {
            return Poll::Ready(match ready!(socket.poll_next_unpin(cx)) {
                Some(Ok(Message::Text(text))) => Ok(Inbound::Lines(text)),
                Some(Ok(Message::Close(close))) => Ok(Inbound::Closed(close.map_or(1005, |close| close.code.into()))),
                Some(Ok(_)) => continue,
                Some(Err(error)) => Err(Box::new(error).into()),
                // RFC 6455: closed without a close frame.
                None => Ok(Inbound::Closed(1006)),
            });
        }
    }

    /// Sends a close frame, if the transport has one.
    pub async fn close(&mut self) -> Result<(), Error> {
        match self {
            Self::WebSocket(socket) => Ok((**socket).close(None).await.map_err(Box::new)?),
            Self::Stream(_) | Self::Poll(_) => Ok(()),
        }
    }
}
