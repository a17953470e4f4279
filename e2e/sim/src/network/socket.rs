//! Adapts a connection to the byte stream that a WebSocket needs.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use cell_raft::seams::Connection;
use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::mpsc;

/// The size of one chunk, which stands for several packets.
const CHUNK_LEN_MAX: usize = 16 << 10;

/// Permission to send one chunk.
type Reservation = Result<mpsc::OwnedPermit<Bytes>, mpsc::error::SendError<()>>;

/// One end of a stream.
pub struct Socket {
    incoming: mpsc::Receiver<Bytes>,
    unread: Bytes,
    /// `None` after shutdown.
    outgoing: Option<mpsc::Sender<Bytes>>,
    reserving: Option<BoxFuture<'static, Reservation>>,
}

/// Reads and writes a connection's frames as bytes.
pub fn socket(connection: Connection) -> Socket {
    let Connection { outgoing, incoming } = connection;
    Socket { incoming, unread: Bytes::new(), outgoing: Some(outgoing), reserving: None }
}

impl AsyncRead for Socket {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.unread.is_empty() {
            match ready!(self.incoming.poll_recv(cx)) {
                Some(chunk) => self.unread = chunk,
                None => return Poll::Ready(Ok(())),
            }
        }
        let len = self.unread.len().min(buffer.remaining());
        buffer.put_slice(&self.unread[..len]);
        self.unread.advance(len);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let broken = || Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        let Some(outgoing) = &self.outgoing else { return broken() };
        let chunk = &bytes[..bytes.len().min(CHUNK_LEN_MAX)];
        if self.reserving.is_none() {
            match outgoing.try_send(Bytes::copy_from_slice(chunk)) {
                Ok(()) => return Poll::Ready(Ok(chunk.len())),
                Err(mpsc::error::TrySendError::Closed(_)) => return broken(),
                Err(mpsc::error::TrySendError::Full(_)) => {
                    self.reserving = Some(Box::pin(outgoing.clone().reserve_owned()));
                }
            }
        }
        let reserving = self.reserving.as_mut().expect("set above");
        let reservation = ready!(reserving.as_mut().poll(cx));
        self.reserving = None;
        match reservation {
            Ok(permit) => {
                permit.send(Bytes::copy_from_slice(chunk));
                Poll::Ready(Ok(chunk.len()))
            }
            Err(_) => broken(),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.outgoing = None;
        Poll::Ready(Ok(()))
    }
}
