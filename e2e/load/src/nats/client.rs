//! One WebSocket connection to a NATS server, with one subscription and the same buffers as a chat connection.

use std::net::SocketAddr;

use anyhow::{Context, bail};
use futures_util::{SinkExt, StreamExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message as Frame;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;

use super::protocol::{self, Message, Operation};
use super::{POLL_INTERVAL, WAIT_MAX};
use crate::net::connect::{CHAT_READ_BUFFER_LEN, tcp};

#[derive(Debug)]
pub(super) struct Client {
    socket: WebSocketStream<TcpStream>,
    /// The start of an operation whose end has not arrived.
    unparsed: Vec<u8>,
    has_pong: bool,
    /// What the next [`Client::flush`] sends, in one frame.
    pub(super) out: Vec<u8>,
}

impl Client {
    /// Returns when this server knows the subscription. See [`await_routes`] for the others.
    pub(super) async fn subscribe(server: SocketAddr, subject: &str) -> anyhow::Result<Self> {
        let opened = timeout(WAIT_MAX, Box::pin(Self::open(server, subject))).await;
        opened.unwrap_or_else(|late| Err(late.into())).with_context(|| format!("failed to connect to NATS at {server}"))
    }

    async fn open(server: SocketAddr, subject: &str) -> anyhow::Result<Self> {
        let config = WebSocketConfig::default().read_buffer_size(CHAT_READ_BUFFER_LEN).write_buffer_size(0);
        let (url, stream) = (format!("ws://{server}/"), tcp(server).await?);
        let (socket, _) = tokio_tungstenite::client_async_with_config(url, stream, Some(config)).await?;
        let mut client = Self { socket, unparsed: Vec::new(), has_pong: false, out: protocol::CONNECT.to_vec() };
        protocol::subscribe(subject, &mut client.out);
        client.out.extend_from_slice(protocol::PING);
        while !client.has_pong {
            client.exchange(|_| {}).await?;
        }
        Ok(client)
    }

    pub(super) async fn flush(&mut self) -> anyhow::Result<()> {
        if !self.out.is_empty() {
            let frame = Frame::binary(std::mem::take(&mut self.out));
            self.socket.send(frame).await.context("failed to write to NATS")?;
        }
        Ok(())
    }

    /// Flushes the pending output, reads one frame, and passes on the messages that it completes.
    pub(super) async fn exchange(&mut self, mut on_message: impl FnMut(Message<'_>)) -> anyhow::Result<()> {
        self.flush().await?;
        match self.socket.next().await.transpose().context("failed to read from NATS")? {
            Some(Frame::Binary(bytes)) => self.unparsed.extend_from_slice(&bytes),
            Some(Frame::Ping(_) | Frame::Pong(_)) => {}
            other => bail!("NATS closed the connection: {other:?}"),
        }
        let mut at = 0;
        while let Some((operation, len)) = protocol::parse(&self.unparsed[at..])? {
            at += len;
            match operation {
                Operation::Message(message) => on_message(message),
                Operation::Ping => self.out.extend_from_slice(protocol::PONG),
                Operation::Pong => self.has_pong = true,
                Operation::Info => {}
            }
        }
        self.unparsed.drain(..at);
        Ok(())
    }

    /// The payload of the next message, for connections that get one at a time.
    pub(super) async fn next_payload(&mut self) -> anyhow::Result<Vec<u8>> {
        let mut payload = None;
        loop {
            self.exchange(|message| payload = Some(message.payload.to_vec())).await?;
            if let Some(payload) = payload.take() {
                return Ok(payload);
            }
        }
    }
}

/// Waits until every server knows the subscriptions that were made on the others. Routes keep their order, so a message that
/// reaches a newer subscription proves it.
pub(super) async fn await_routes(servers: &[SocketAddr], name: &str) -> anyhow::Result<()> {
    for (from, to) in servers.iter().flat_map(|from| servers.iter().map(move |to| (from, to))) {
        let subject = format!("probe.{name}.{from}.{to}");
        let mut subscriber = Client::subscribe(*to, &subject).await?;
        let mut publisher = Client::subscribe(*from, "probe.unused").await?;
        let probing = async {
            loop {
                protocol::publish(&subject, "", "", &mut publisher.out);
                publisher.flush().await?;
                if let Ok(arrived) = timeout(POLL_INTERVAL, subscriber.next_payload()).await {
                    return arrived;
                }
            }
        };
        timeout(WAIT_MAX, probing).await.with_context(|| format!("NATS has no route from {from} to {to}"))??;
    }
    Ok(())
}
