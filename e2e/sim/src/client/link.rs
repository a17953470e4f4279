//! A client's WebSocket over the simulated network, with real framing at both ends.

use std::collections::VecDeque;
use std::future::{pending, poll_fn};
use std::pin::Pin;

use cell_protocol::limits::{SUBPROTOCOL, WEBSOCKET_PATH};
use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{Sink, StreamExt};
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::http::HeaderValue;
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_tungstenite::{WebSocketStream, client_async};

use crate::network::{Host, Network, Port, Socket, socket};

/// A message or a close received on a connection.
#[derive(Debug)]
pub(super) enum Incoming {
    Text(String),
    Closed { code: Option<u16>, why: String },
}

/// An open WebSocket and its queue of unsent messages.
pub(super) struct Link {
    sink: SplitSink<WebSocketStream<Socket>, Message>,
    stream: SplitStream<WebSocketStream<Socket>>,
    unsent: VecDeque<String>,
}

impl Link {
    /// Dials a host and upgrades the connection.
    ///
    /// # Errors
    /// If the dial or the upgrade fails.
    pub(super) async fn connect(network: Network, from: Host, to: Host) -> Result<Self, String> {
        let connection = network.dial(from, to, Port::Clients).await.map_err(|error| format!("{to}: {error}"))?;
        let url = format!("ws://{to}{WEBSOCKET_PATH}");
        let mut request = url.into_client_request().expect("a replica's name is a host name");
        request.headers_mut().insert("Sec-WebSocket-Protocol", HeaderValue::from_static(SUBPROTOCOL));
        let upgraded = client_async(request, socket(connection)).await;
        let (socket, _) = upgraded.map_err(|error| format!("{to}: {error}"))?;
        let (sink, stream) = socket.split();
        Ok(Self { sink, stream, unsent: VecDeque::new() })
    }

    pub(super) fn push(&mut self, text: String) {
        self.unsent.push_back(text);
    }

    /// Writes queued messages while it waits for an incoming one. It is cancel safe.
    pub(super) async fn next(&mut self, reads: bool) -> Incoming {
        let Self { sink, stream, unsent } = self;
        let lost = |error: Error| Incoming::Closed { code: None, why: error.to_string() };
        tokio::select! {
            biased;
            incoming = async { if reads { read(stream).await } else { pending().await } } => incoming,
            error = write(Pin::new(sink), unsent) => lost(error),
        }
    }
}

async fn read(stream: &mut SplitStream<WebSocketStream<Socket>>) -> Incoming {
    loop {
        match stream.next().await {
            Some(Ok(Message::Text(text))) => return Incoming::Text(text.as_str().to_owned()),
            Some(Ok(Message::Close(frame))) => {
                let code = frame.map(|frame| u16::from(frame.code));
                return Incoming::Closed { code, why: "the server closed the connection".into() };
            }
            Some(Ok(_)) => {}
            Some(Err(error)) => return Incoming::Closed { code: None, why: error.to_string() },
            None => return Incoming::Closed { code: None, why: "the connection ended".into() },
        }
    }
}

/// Writes all queued messages and then waits. It returns only on an error. A message is dequeued in the same poll that
/// passes it to the sink.
async fn write(
    mut sink: Pin<&mut SplitSink<WebSocketStream<Socket>, Message>>,
    unsent: &mut VecDeque<String>,
) -> Error {
    let written = async {
        while !unsent.is_empty() {
            poll_fn(|cx| sink.as_mut().poll_ready(cx)).await?;
            let Some(text) = unsent.pop_front() else { break };
            sink.as_mut().start_send(Message::text(text))?;
        }
        poll_fn(|cx| sink.as_mut().poll_flush(cx)).await
    };
    match written.await {
        Ok(()) => pending().await,
        Err(error) => error,
    }
}
