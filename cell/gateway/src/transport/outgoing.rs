//! Buffers and frames the output for a client, in large writes. On a WebSocket, JSON lines are joined into messages.

use std::io::{self, Write as _};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::AsyncWrite;
use tokio_tungstenite::tungstenite::protocol::frame::FrameHeader;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Control, Data, OpCode};

/// Lines are joined into one text message up to this many bytes: clients parse a message as a whole.
const MESSAGE_LEN_MAX: usize = 64 << 10;

/// Bytes that are framed ahead of the socket: enough for one write to fill any send buffer.
const WIRE_LEN_MAX: usize = 256 << 10;

/// An empty buffer that is larger than this is freed. A heartbeat fits.
const IDLE_CAPACITY_MAX: usize = 128;

/// The time allowed for data that TLS has accepted but not sent. rustls buffers up to 64 KiB and does not report its
/// progress. This is enough at 32 kbit/s.
const UNSENT_MS: u64 = 16_000;

/// How a session's output is framed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Framing {
    /// As text messages of a WebSocket.
    #[default]
    Messages,
    /// As chunks of HTTP/1.1. Some clients buffer a response that has no length until the buffer is full.
    Chunks,
    /// Without framing.
    Plain,
}

/// The framed bytes, and a pending pong.
#[derive(Debug, Default)]
pub(super) struct Outgoing {
    pub(super) framing: Framing,
    wire: Vec<u8>,
    /// Bytes of `wire` before this are written.
    written: usize,
    /// Only the latest ping must be answered (RFC 6455, 5.5.3), so a flood of pings costs nothing.
    pong: Option<Vec<u8>>,
}

impl Outgoing {
    /// Bytes not yet written.
    pub(super) fn len(&self) -> usize {
        self.wire.len() - self.written
    }

    /// Bytes that are kept until the last of them is written.
    pub(super) fn held(&self) -> usize {
        if self.len() == 0 { 0 } else { self.wire.len() }
    }

    pub(super) fn set_pong(&mut self, payload: Vec<u8>) {
        self.pong = Some(payload);
    }

    /// Appends unframed bytes, before anything is framed.
    pub(super) fn push_raw(&mut self, bytes: &[u8]) {
        self.wire.extend_from_slice(bytes);
    }

    /// Frames the rest of `lines`, and then the final close frame.
    pub(super) fn push_close(&mut self, lines: &mut Vec<u8>, code: Option<(u16, &str)>) {
        while self.push_message(lines) {}
        match self.framing {
            Framing::Messages => {}
            Framing::Chunks => return self.push_chunk(&[]),
            Framing::Plain => return,
        }
        let mut payload = Vec::new();
        if let Some((code, reason)) = code {
            payload.extend_from_slice(&code.to_be_bytes());
            payload.extend_from_slice(reason.as_bytes());
        }
        self.pong = None;
        self.push_frame(OpCode::Control(Control::Close), &payload);
    }

    /// Writes until the socket is full (`Pending`) or nothing is left (`Ready`). `lines` are framed only as needed, and
    /// the rest stay in the session's backlog. Adds the bytes written to `count`.
    pub(super) fn poll_write<S: AsyncWrite + Unpin>(
        &mut self,
        cx: &mut Context<'_>,
        stream: &mut S,
        lines: &mut Vec<u8>,
        count: &mut usize,
    ) -> Poll<io::Result<()>> {
        loop {
            if self.len() == 0 {
                self.refill(lines);
                if self.wire.is_empty() {
                    return Pin::new(stream).poll_flush(cx);
                }
            }
            let written = ready!(Pin::new(&mut *stream).poll_write(cx, &self.wire[self.written..]))?;
            if written == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            self.written += written;
            *count += written;
        }
    }

    /// The extra time for which a reader may appear stalled, after [`Self::poll_write`] has returned this result.
    pub(super) fn grace_ms(&self, result: &Poll<io::Result<()>>) -> u64 {
        if result.is_pending() && self.len() == 0 { UNSENT_MS } else { 0 }
    }

    fn refill(&mut self, lines: &mut Vec<u8>) {
        self.wire.clear();
        self.written = 0;
        if let Some(payload) = self.pong.take() {
            self.push_frame(OpCode::Control(Control::Pong), &payload);
        }
        while self.wire.len() < WIRE_LEN_MAX && self.push_message(lines) {}
        if self.wire.is_empty() && self.wire.capacity() > IDLE_CAPACITY_MAX {
            self.wire = Vec::new();
        }
    }

    /// Takes whole lines off the front of `lines` as one message; false when there are none.
    fn push_message(&mut self, lines: &mut Vec<u8>) -> bool {
        if lines.is_empty() {
            return false;
        }
        match self.framing {
            Framing::Messages => self.push_text(lines),
            Framing::Chunks => self.push_chunk(&std::mem::take(lines)),
            Framing::Plain => self.push_raw(&std::mem::take(lines)),
        }
        true
    }

    /// An empty chunk ends the body.
    fn push_chunk(&mut self, bytes: &[u8]) {
        write!(self.wire, "{:x}\r\n", bytes.len()).expect("writing to memory does not fail");
        self.push_raw(bytes);
        self.push_raw(b"\r\n");
    }

    fn push_text(&mut self, lines: &mut Vec<u8>) {
        let end = message_end(lines);
        // The last line feed is omitted.
        self.push_frame(OpCode::Data(Data::Text), &lines[..end - 1]);
        if end < lines.len() {
            lines.drain(..end);
        } else if lines.capacity() > IDLE_CAPACITY_MAX {
            *lines = Vec::new();
        } else {
            lines.clear();
        }
    }

    fn push_frame(&mut self, opcode: OpCode, payload: &[u8]) {
        let header = FrameHeader { opcode, ..FrameHeader::default() };
        header.format(payload.len() as u64, &mut self.wire).expect("writing to memory does not fail");
        self.wire.extend_from_slice(payload);
    }
}

/// The end of the lines that fit into one message. The first line always fits, however long it is.
fn message_end(lines: &[u8]) -> usize {
    let is_end = |byte: &u8| *byte == b'\n';
    if lines.len() <= MESSAGE_LEN_MAX {
        return lines.len();
    }
    let fitting = lines[..MESSAGE_LEN_MAX].iter().rposition(is_end);
    fitting.or_else(|| lines.iter().position(is_end)).map_or(lines.len(), |at| at + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_ends_with_the_last_line_that_fits_and_holds_at_least_one() {
        assert_eq!(message_end(b"{}\n{}\n"), 6);
        let long = [vec![b'x'; MESSAGE_LEN_MAX], b"\n{}\n".to_vec()].concat();
        assert_eq!(message_end(&long), MESSAGE_LEN_MAX + 1);
        let many = b"0123456789\n".repeat(MESSAGE_LEN_MAX);
        let end = message_end(&many);
        assert!(end <= MESSAGE_LEN_MAX && end > MESSAGE_LEN_MAX - 11 && many[end - 1] == b'\n');
    }

    #[test]
    fn lines_leave_whole_and_in_order() {
        let mut lines = b"{\"a\":1}\n{\"b\":2}\n".to_vec();
        let mut outgoing = Outgoing::default();
        assert!(outgoing.push_message(&mut lines));
        assert!(!outgoing.push_message(&mut lines));
        assert_eq!(outgoing.wire, b"\x81\x0f{\"a\":1}\n{\"b\":2}");
    }
}
