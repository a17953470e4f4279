//! One connection of a device. It reads all available frames, and then writes everything that is due in one message.

use std::future::poll_fn;
use std::pin::pin;
use std::task::{Context, Poll};

use tokio::sync::{OwnedSemaphorePermit, watch};
use tokio::time::sleep_until;

use super::device::Device;
use super::lines;
use super::shared::{Phase, lock};
use crate::clock::{MILLI, Nanos, SECOND};
use crate::net::{Connection, Inbound};

/// The most messages that are read between two writes, so that a flood cannot delay acks.
const READS_MAX: usize = 64;

/// Why a connection ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Disconnect {
    RunOver,
    /// The device left because of a `goaway`.
    GoAway,
    /// The run dropped the connection deliberately.
    Injected,
    /// The server sent nothing for too long.
    TimedOut,
    /// The socket failed.
    SocketError,
    Closed(u16),
}

/// A connection's state.
#[derive(Debug)]
pub(super) struct Link {
    /// Held until the session is live, which limits the number of concurrent handshakes.
    pub(super) permit: Option<OwnedSemaphorePermit>,
    pub(super) began_at: Nanos,
    pub(super) is_live: bool,
    pub(super) awaits_snapshot: bool,
    pub(super) ep: String,
    /// The head that `welcome` announced.
    pub(super) head: u64,
    pub(super) offered_resume: bool,
    pub(super) heartbeat: Nanos,
    pub(super) inflight_max: usize,
    /// When to disconnect after a `goaway`.
    pub(super) leaves_at: Option<Nanos>,
    pub(super) read_at: Nanos,
    pub(super) wrote_at: Nanos,
    pub(super) pinged: bool,
    /// Data was written but is not flushed to the socket yet.
    is_dirty: bool,
    /// More is due than fits into one message.
    pub(super) has_more: bool,
}

impl Link {
    pub(super) fn new(permit: Option<OwnedSemaphorePermit>, inflight_max: usize) -> Self {
        Self {
            permit,
            began_at: 0,
            is_live: false,
            awaits_snapshot: false,
            ep: String::new(),
            head: 0,
            offered_resume: false,
            heartbeat: 25 * SECOND,
            inflight_max,
            leaves_at: None,
            read_at: 0,
            wrote_at: 0,
            pinged: false,
            is_dirty: false,
            has_more: false,
        }
    }

    /// Serves the connection until it or the run ends.
    pub(super) async fn serve(
        mut self,
        device: &mut Device,
        mut connection: Connection,
        phase: &mut watch::Receiver<Phase>,
    ) -> Disconnect {
        let clock = device.shared.clock;
        self.began_at = clock.now();
        self.read_at = self.began_at;
        self.hello(device);
        let mut armed = self.read_at;
        let mut timer = pin!(sleep_until(clock.at(armed)));
        let end = loop {
            let now = clock.now();
            let current = *phase.borrow_and_update();
            if let Some(end) = self.reason_to_end(device, current, now) {
                break end;
            }
            if !self.is_dirty {
                self.fill(device, current, now);
                if !device.out.is_empty() {
                    self.wrote_at = now;
                    let text = String::from_utf8(std::mem::take(&mut device.out)).expect("lines are written as UTF-8");
                    if connection.start_send(text).is_err() {
                        break Disconnect::SocketError;
                    }
                    self.is_dirty = true;
                }
            }
            let wakes_at = self.wakes_at(device, current, now);
            if wakes_at < armed || armed <= now {
                armed = wakes_at.max(now + MILLI / 10);
                timer.as_mut().reset(clock.at(armed));
            }
            tokio::select! {
                biased;
                end = poll_fn(|cx| self.poll(device, &mut connection, cx)) => if let Some(end) = end {
                    break end;
                },
                () = &mut timer => {}
                changed = phase.changed() => if changed.is_err() {
                    break Disconnect::RunOver;
                },
            }
        };
        if self.is_live {
            device.shared.stats().live -= 1;
            device.lost_at = Some(clock.now());
        }
        if end == Disconnect::RunOver {
            // The run is over, so a failed close does not matter.
            drop(connection.close().await);
        }
        end
    }

    fn hello(&mut self, device: &mut Device) {
        let mut pair = lock(&device.pair);
        let mailbox = pair.mailbox_mut(device.index);
        self.offered_resume = mailbox.cursor().is_some();
        // A resume acknowledges everything up to its cursor.
        if self.offered_resume {
            mailbox.ack();
        }
        let token = device.resume_token.clone().filter(|_| self.offered_resume);
        let token = token.unwrap_or_else(|| device.shared.config.target.token(&device.user));
        lines::hello(&device.name, token, mailbox.cursor(), &mut device.out);
    }

    /// Reads the available frames. Returns `Some(end)` if the connection has ended, and `None` if there may be
    /// something to write.
    fn poll(
        &mut self,
        device: &mut Device,
        connection: &mut Connection,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Disconnect>> {
        let mut handled = 0;
        if self.is_dirty {
            match connection.poll_flush(cx) {
                Poll::Ready(Ok(())) => {
                    self.is_dirty = false;
                    handled += usize::from(self.has_more);
                }
                Poll::Ready(Err(_)) => return Poll::Ready(Some(Disconnect::SocketError)),
                // Whatever becomes due meanwhile is written when the socket has room.
                Poll::Pending => self.has_more = true,
            }
        }
        while handled < READS_MAX {
            match connection.poll_next(cx) {
                Poll::Ready(Ok(Inbound::Lines(text))) => {
                    let now = device.shared.clock.now();
                    self.read_at = now;
                    self.pinged = false;
                    self.on_message(device, text.as_str(), now);
                    handled += 1;
                }
                Poll::Ready(Ok(Inbound::Closed(code))) => return Poll::Ready(Some(Disconnect::Closed(code))),
                Poll::Ready(Err(_)) => return Poll::Ready(Some(Disconnect::SocketError)),
                Poll::Pending if handled == 0 => return Poll::Pending,
                Poll::Pending => break,
            }
        }
        Poll::Ready(None)
    }

    /// The reason to end this connection now, if any.
    fn reason_to_end(&self, device: &Device, phase: Phase, now: Nanos) -> Option<Disconnect> {
        let limit = device.shared.config.answer_limit_ms * MILLI;
        if phase == Phase::End {
            return Some(Disconnect::RunOver);
        }
        if self.leaves_at.is_some_and(|at| now >= at) {
            return Some(Disconnect::GoAway);
        }
        if self.breaks_at(device, phase).is_some_and(|at| now >= at) {
            return Some(Disconnect::Injected);
        }
        let oldest = device.sender.as_ref().and_then(|sender| sender.outbox.oldest_sent());
        let is_overdue = oldest.is_some_and(|sent| now >= sent + limit);
        (is_overdue || now >= self.read_at + self.silence_max(limit)).then_some(Disconnect::TimedOut)
    }

    /// When the run deliberately drops this connection.
    pub(super) fn breaks_at(&self, device: &Device, phase: Phase) -> Option<Nanos> {
        phase.breaks_at(&device.shared.config).filter(|at| self.began_at < *at)
    }

    /// The longest tolerated silence. A live session responds to every ping, which is sent after half of this time.
    pub(super) fn silence_max(&self, limit: Nanos) -> Nanos {
        if self.is_live { limit * 2 } else { limit }
    }
}
