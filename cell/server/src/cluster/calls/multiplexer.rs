//! One open connection to another cell, which matches responses to pending calls.
//!
//! Calls are numbered in the order in which they are sent. On a shared connection each call carries its number, and the
//! responses repeat it in any order. A peer that ignores the number responds sequentially, so counting its responses
//! gives the same result.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use cell_raft::runtime::spawn;
use cell_raft::seams::Connection;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::{Call, Response, Trailer};

/// Longer than any election and commit. The caller retries after a timeout, because every command is idempotent.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// A long frame gets more time. Otherwise a frame that cannot arrive in time would be resent forever at the same
/// length.
const BYTES_PER_MS_MIN: u64 = 50;

/// How a connection is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sharing {
    /// By one caller, for one call at a time.
    Exclusive,
    /// By any number of calls at a time. From feature level 5 on.
    Shared,
}

/// Dropping it closes the connection.
pub(super) struct Multiplexer {
    outgoing: mpsc::Sender<Bytes>,
    sharing: Sharing,
    calls: Arc<Calls>,
    _reading: oneshot::Sender<()>,
}

#[derive(Default)]
struct Calls(Mutex<PendingCalls>);

#[derive(Default)]
struct PendingCalls {
    sent: u64,
    by_number: BTreeMap<u64, oneshot::Sender<(Response, Trailer)>>,
    has_abandoned: bool,
    is_broken: bool,
}

impl Calls {
    fn lock(&self) -> MutexGuard<'_, PendingCalls> {
        self.0.lock().expect("no panic happens under this lock")
    }
}

/// A call that has been sent. If it is dropped before its response, the peer may be hung, or busy with it for a long
/// time.
struct InFlight<'a> {
    calls: &'a Calls,
    number: u64,
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        let mut pending = self.calls.lock();
        pending.has_abandoned |= pending.by_number.remove(&self.number).is_some();
    }
}

impl Multiplexer {
    pub(super) fn start(Connection { outgoing, incoming }: Connection, sharing: Sharing) -> Self {
        let (calls, (reading, dropped)) = (Arc::<Calls>::default(), oneshot::channel());
        let reader_calls = calls.clone();
        spawn(async move {
            tokio::select! {
                biased;
                _ = dropped => {}
                () = read_responses(incoming, &reader_calls) => {}
            }
            let mut pending = reader_calls.lock();
            pending.is_broken = true;
            pending.by_number.clear();
        });
        Self { outgoing, sharing, calls, _reading: reading }
    }

    /// Whether new calls may use the connection. Calls in flight still get their responses.
    pub(super) fn is_usable(&self) -> bool {
        let pending = self.calls.lock();
        !pending.is_broken && !pending.has_abandoned
    }

    /// Sends an encoded [`Call`]. Returns `None` if no response arrived in time, in which case the outcome is unknown.
    pub(super) async fn call(&self, frame: &Bytes) -> Option<(Response, Trailer)> {
        let time_limit = RESPONSE_TIMEOUT.max(Duration::from_millis(frame.len() as u64 / BYTES_PER_MS_MIN));
        let calling = async {
            let (permit, (sender, receiver)) = (self.outgoing.reserve().await.ok()?, oneshot::channel());
            let _sent = self.send(permit, frame, sender)?;
            receiver.await.ok()
        };
        timeout(time_limit, calling).await.ok().flatten()
    }

    /// Numbers and sends under one lock, so that the numbers follow the order on the connection.
    fn send(
        &self,
        permit: mpsc::Permit<'_, Bytes>,
        frame: &Bytes,
        sender: oneshot::Sender<(Response, Trailer)>,
    ) -> Option<InFlight<'_>> {
        let mut pending = self.calls.lock();
        if pending.is_broken {
            return None;
        }
        let number = pending.sent;
        pending.sent += 1;
        pending.by_number.insert(number, sender);
        permit.send(match self.sharing {
            Sharing::Exclusive => frame.clone(),
            Sharing::Shared => Call::numbered(frame, number),
        });
        Some(InFlight { calls: &self.calls, number })
    }
}

async fn read_responses(mut incoming: mpsc::Receiver<Bytes>, calls: &Calls) {
    let mut count = 0;
    while let Some(frame) = incoming.recv().await {
        let (response, trailer) = match Response::decode(&frame) {
            Ok(decoded) => decoded,
            Err(error) => {
                return tracing::error!(%error, "failed to decode an answer from another cell; check that both cells run compatible versions");
            }
        };
        let caller = calls.lock().by_number.remove(&trailer.number.unwrap_or(count));
        if caller.is_none_or(|caller| caller.send((response, trailer)).is_err()) {
            tracing::debug!("another cell answered a call that had been abandoned");
        }
        count += 1;
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use cell_types::Level;
    use futures_util::poll;
    use tokio::time::sleep;

    use super::*;
    use crate::cluster::calls::CommandResult;

    /// Also returns the peer's end of the connection.
    fn multiplexer(sharing: Sharing) -> (Multiplexer, Connection) {
        let ((outgoing, requests), (responses, incoming)) = (mpsc::channel(8), mpsc::channel(8));
        (
            Multiplexer::start(Connection { outgoing, incoming }, sharing),
            Connection { outgoing: responses, incoming: requests },
        )
    }

    fn call() -> Bytes {
        Call { commands: Vec::new(), is_urgent: false }.encode(Level::OLDEST)
    }

    async fn respond(peer: &Connection, result: CommandResult, number: Option<u64>) {
        let frame = Response::Results(vec![result]).encode(&Trailer { number, ..Trailer::default() });
        peer.outgoing.send(frame).await.unwrap();
    }

    fn result(response: Option<(Response, Trailer)>) -> Option<CommandResult> {
        let (Response::Results(mut results), _) = response? else { return None };
        results.pop()
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_call_does_not_hold_up_a_later_one() {
        let ((multiplexer, mut peer), call) = (multiplexer(Sharing::Shared), call());
        let (mut slow, mut fast) = (pin!(multiplexer.call(&call)), pin!(multiplexer.call(&call)));
        assert!(poll!(&mut slow).is_pending() && poll!(&mut fast).is_pending());
        let numbers = [(); 2].map(|()| Call::decode(&peer.incoming.try_recv().unwrap()).unwrap().2);
        respond(&peer, CommandResult::Installed, numbers[1]).await;
        assert_eq!(result(fast.await), Some(CommandResult::Installed));
        respond(&peer, CommandResult::Refused, numbers[0]).await;
        assert_eq!((result(slow.await), multiplexer.is_usable()), (Some(CommandResult::Refused), true));
    }

    #[tokio::test(start_paused = true)]
    async fn the_answer_to_an_abandoned_call_goes_to_no_other_also_from_a_peer_that_ignores_numbers() {
        for numbers in [[Some(0), Some(1)], [None, None]] {
            let ((multiplexer, peer), call) = (multiplexer(Sharing::Shared), call());
            let (mut first, mut second) = (Box::pin(multiplexer.call(&call)), pin!(multiplexer.call(&call)));
            assert!(poll!(&mut first).is_pending() && poll!(&mut second).is_pending());
            drop(first);
            respond(&peer, CommandResult::Installed, numbers[0]).await;
            respond(&peer, CommandResult::Refused, numbers[1]).await;
            assert_eq!((result(second.await), multiplexer.is_usable()), (Some(CommandResult::Refused), false));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_broken_connection_fails_its_calls_at_once() {
        let ((multiplexer, mut peer), call, started) =
            (multiplexer(Sharing::Exclusive), call(), tokio::time::Instant::now());
        let mut pending = pin!(multiplexer.call(&call));
        assert!(poll!(&mut pending).is_pending());
        assert_eq!(peer.incoming.try_recv().as_ref(), Ok(&call), "without a number");
        drop(peer.outgoing);
        assert_eq!((pending.await, multiplexer.call(&call).await), (None, None));
        assert_eq!((started.elapsed(), multiplexer.is_usable()), (Duration::ZERO, false));
    }

    async fn is_answered(frame_len: usize, after: Duration) -> bool {
        let ((multiplexer, peer), frame) = (multiplexer(Sharing::Exclusive), Bytes::from(vec![0; frame_len]));
        let responding = async {
            sleep(after).await;
            respond(&peer, CommandResult::Installed, None).await;
        };
        tokio::join!(multiplexer.call(&frame), responding).0.is_some()
    }

    #[tokio::test(start_paused = true)]
    async fn a_long_frame_has_the_time_to_cross_a_slow_link() {
        assert!(is_answered(1 << 20, 3 * RESPONSE_TIMEOUT).await);
        assert!(!is_answered(1 << 20, 12 * RESPONSE_TIMEOUT).await, "but not for ever");
        assert!(is_answered(100, RESPONSE_TIMEOUT / 2).await);
        assert!(!is_answered(100, 2 * RESPONSE_TIMEOUT).await, "a short one gets no more time");
    }
}
