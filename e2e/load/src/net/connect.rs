//! Opens connections with small buffers, from many source addresses where many are needed.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use cell_protocol::limits::{SERVER_FRAME_LEN_MAX, SUBPROTOCOL};
use tokio::net::{TcpSocket, TcpStream};
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::http::HeaderValue;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::{self};

use super::connection::{Connection, Transport};
use super::polls::Polls;
use super::stream::EventStream;
use super::target::Url;

/// Far below the 28,000 ports of one source address, so that closed connections may linger.
const CONNECTIONS_PER_SOURCE: u32 = 8_000;

/// The first of the source addresses 127.16.0.0/12, which nothing else on a machine uses.
const SOURCE_BASE: u32 = 0x7f10_0000;
const SOURCES: u32 = 1 << 20;

/// Large enough for many events in one read.
pub(crate) const CHAT_READ_BUFFER_LEN: usize = 8 * 1024;

/// The connection could not be established.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("failed to connect to {url}")]
    Tcp { url: Url, source: std::io::Error },
    #[error("{url} refused the WebSocket")]
    Handshake { url: Url, source: Box<tungstenite::Error> },
    #[error("{url} did not take the subprotocol {SUBPROTOCOL}")]
    Subprotocol { url: Url },
    #[error("{url} did not answer within {} ms", limit.as_millis())]
    TimedOut { url: Url, limit: Duration },
}

/// Connects and completes the handshake within `limit`. The HTTP transports have no handshake, and connect with their
/// first request.
pub async fn connect(url: &Url, transport: Transport, limit: Duration) -> Result<Connection, Error> {
    match transport {
        Transport::WebSocket => {}
        Transport::Stream => return Ok(Connection::Stream(Box::new(EventStream::new(url.address)))),
        Transport::Poll => return Ok(Connection::Poll(Box::new(Polls::new(url.address)))),
    }
    match tokio::time::timeout(limit, Box::pin(open(url))).await {
        Ok(result) => result,
        Err(_) => Err(Error::TimedOut { url: url.clone(), limit }),
    }
}

async fn open(url: &Url) -> Result<Connection, Error> {
    let stream = tcp(url.address).await.map_err(|source| Error::Tcp { url: url.clone(), source })?;
    let handshake = |source| Error::Handshake { url: url.clone(), source: Box::new(source) };
    let mut request = url.to_string().into_client_request().map_err(handshake)?;
    request.headers_mut().insert("sec-websocket-protocol", HeaderValue::from_static(SUBPROTOCOL));
    let config = WebSocketConfig::default()
        .read_buffer_size(CHAT_READ_BUFFER_LEN)
        // Callers coalesce frames, so each is written immediately.
        .write_buffer_size(0)
        .max_message_size(Some(SERVER_FRAME_LEN_MAX))
        .max_frame_size(Some(SERVER_FRAME_LEN_MAX));
    let (connection, response) =
        tokio_tungstenite::client_async_with_config(request, stream, Some(config)).await.map_err(handshake)?;
    let accepted = response.headers().get("sec-websocket-protocol");
    if accepted.is_some_and(|name| name == SUBPROTOCOL) {
        Ok(Connection::WebSocket(Box::new(connection)))
    } else {
        Err(Error::Subprotocol { url: url.clone() })
    }
}

pub(crate) async fn tcp(address: SocketAddr) -> std::io::Result<TcpStream> {
    // A remote machine may lose power, and this connection must then behave as the client library's would.
    if !address.ip().is_loopback() {
        return cell_client::dial(address).await;
    }
    let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    if let Some(source) = source_for(address.ip()) {
        socket.bind(source)?;
    }
    let stream = socket.connect(address).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// The source address for a connection to loopback. The first connections leave the choice to the kernel, and later
/// ones use a new address for every few thousand.
fn source_for(server: IpAddr) -> Option<SocketAddr> {
    static CONNECTIONS: AtomicU32 = AtomicU32::new(0);
    if server.is_ipv6() {
        return None;
    }
    let block = CONNECTIONS.fetch_add(1, Ordering::Relaxed) / CONNECTIONS_PER_SOURCE;
    if block == 0 {
        return None;
    }
    // Processes start at different offsets, so that they rarely share an address.
    let address = SOURCE_BASE + (std::process::id().wrapping_mul(977) + block) % SOURCES;
    Some(SocketAddr::new(IpAddr::V4(Ipv4Addr::from(address)), 0))
}
