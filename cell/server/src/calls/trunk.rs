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

use super::{Answer, Call, Postscript};

/// Longer than any election and commit. The caller retries after a timeout, because every command is idempotent.
const ANSWER_MAX: Duration = Duration::from_secs(5);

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
pub(super) struct Trunk {
    outgoing: mpsc::Sender<Bytes>,
    sharing: Sharing,
    calls: Arc<Calls>,
    _reading: oneshot::Sender<()>,
}

#[derive(Default)]
struct Calls(Mutex<Waiting>);

#[derive(Default)]
struct Waiting {
    sent: u64,
    by_number: BTreeMap<u64, oneshot::Sender<(Answer, Postscript)>>,
    has_abandoned: bool,
    is_broken: bool,
}

impl Calls {
    fn lock(&self) -> MutexGuard<'_, Waiting> {
        self.0.lock().expect("no panic happens under this lock")
    }
}

/// A call that has been sent. If it is dropped before its response, the peer may be hung, or busy with it for a long
/// time.
struct Sent<'a> {
    calls: &'a Calls,
    number: u64,
}

impl Drop for Sent<'_> {
    fn drop(&mut self) {
        let mut waiting = self.calls.lock();
        waiting.has_abandoned |= waiting.by_number.remove(&self.number).is_some();
    }
}

impl Trunk {
    pub(super) fn start(Connection { outgoing, incoming }: Connection, sharing: Sharing) -> Self {
        let (calls, (reading, dropped)) = (Arc::<Calls>::default(), oneshot::channel());
        let answered = calls.clone();
        spawn(async move {
            tokio::select! {
                biased;
                _ = dropped => {}
                () = read_answers(incoming, &answered) => {}
            }
            let mut waiting = answered.lock();
            waiting.is_broken = true;
            waiting.by_number.clear();
        });
        Self { outgoing, sharing, calls, _reading: reading }
    }

    /// Whether new calls may use the connection. Calls in flight still get their responses.
    pub(super) fn is_usable(&self) -> bool {
        let waiting = self.calls.lock();
        !waiting.is_broken && !waiting.has_abandoned
    }

    /// Sends an encoded [`Call`]. Returns `None` if no response arrived in time, in which case the outcome is unknown.
    pub(super) async fn ask(&self, frame: &Bytes) -> Option<(Answer, Postscript)> {
        let patience = ANSWER_MAX.max(Duration::from_millis(frame.len() as u64 / BYTES_PER_MS_MIN));
        let asking = async {
            let (permit, (answer, answered)) = (self.outgoing.reserve().await.ok()?, oneshot::channel());
            let _sent = self.send(permit, frame, answer)?;
            answered.await.ok()
        };
        timeout(patience, asking).await.ok().flatten()
    }

    /// Numbers and sends under one lock, so that the numbers follow the order on the connection.
    fn send(
        &self,
        permit: mpsc::Permit<'_, Bytes>,
        frame: &Bytes,
        answer: oneshot::Sender<(Answer, Postscript)>,
    ) -> Option<Sent<'_>> {
        let mut waiting = self.calls.lock();
        if waiting.is_broken {
            return None;
        }
        let number = waiting.sent;
        waiting.sent += 1;
        waiting.by_number.insert(number, answer);
        permit.send(match self.sharing {
            Sharing::Exclusive => frame.clone(),
            Sharing::Shared => Call::numbered(frame, number),
        });
        Some(Sent { calls: &self.calls, number })
    }
}

async fn read_answers(mut incoming: mpsc::Receiver<Bytes>, calls: &Calls) {
    let mut count = 0;
    while let Some(frame) = incoming.recv().await {
        let (answer, postscript) = match Answer::decode(&frame) {
            Ok(decoded) => decoded,
            Err(error) => {
                return tracing::error!(%error, "failed to decode an answer from another cell; check that both cells run compatible versions");
            }
        };
        let caller = calls.lock().by_number.remove(&postscript.number.unwrap_or(count));
        if caller.is_none_or(|caller| caller.send((answer, postscript)).is_err()) {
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
    use crate::calls::Told;

    /// Also returns the peer's end of the connection.
    fn trunk(sharing: Sharing) -> (Trunk, Connection) {
        let ((outgoing, asked), (answers, incoming)) = (mpsc::channel(8), mpsc::channel(8));
        (Trunk::start(Connection { outgoing, incoming }, sharing), Connection { outgoing: answers, incoming: asked })
    }

    fn call() -> Bytes {
        Call { commands: Vec::new(), is_awaited: false }.encode(Level::OLDEST)
    }

    async fn answer(peer: &Connection, told: Told, number: Option<u64>) {
        let frame = Answer::Told(vec![told]).encode(&Postscript { number, ..Postscript::default() });
        peer.outgoing.send(frame).await.unwrap();
    }

    fn told(answered: Option<(Answer, Postscript)>) -> Option<Told> {
        let (Answer::Told(mut told), _) = answered? else { return None };
        told.pop()
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_call_does_not_hold_up_a_later_one() {
        let ((trunk, mut peer), call) = (trunk(Sharing::Shared), call());
        let (mut slow, mut fast) = (pin!(trunk.ask(&call)), pin!(trunk.ask(&call)));
        assert!(poll!(&mut slow).is_pending() && poll!(&mut fast).is_pending());
        let numbers = [(); 2].map(|()| Call::decode(&peer.incoming.try_recv().unwrap()).unwrap().2);
        answer(&peer, Told::Installed, numbers[1]).await;
        assert_eq!(told(fast.await), Some(Told::Installed));
        answer(&peer, Told::Refused, numbers[0]).await;
        assert_eq!((told(slow.await), trunk.is_usable()), (Some(Told::Refused), true));
    }

    #[tokio::test(start_paused = true)]
    async fn the_answer_to_an_abandoned_call_goes_to_no_other_also_from_a_peer_that_ignores_numbers() {
        for numbers in [[Some(0), Some(1)], [None, None]] {
            let ((trunk, peer), call) = (trunk(Sharing::Shared), call());
            let (mut first, mut second) = (Box::pin(trunk.ask(&call)), pin!(trunk.ask(&call)));
            assert!(poll!(&mut first).is_pending() && poll!(&mut second).is_pending());
            drop(first);
            answer(&peer, Told::Installed, numbers[0]).await;
            answer(&peer, Told::Refused, numbers[1]).await;
            assert_eq!((told(second.await), trunk.is_usable()), (Some(Told::Refused), false));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_broken_connection_fails_its_calls_at_once() {
        let ((trunk, mut peer), call, began) = (trunk(Sharing::Exclusive), call(), tokio::time::Instant::now());
        let mut asked = pin!(trunk.ask(&call));
        assert!(poll!(&mut asked).is_pending());
        assert_eq!(peer.incoming.try_recv().as_ref(), Ok(&call), "without a number");
        drop(peer.outgoing);
        assert_eq!((asked.await, trunk.ask(&call).await), (None, None));
        assert_eq!((began.elapsed(), trunk.is_usable()), (Duration::ZERO, false));
    }

    async fn is_answered(frame_len: usize, after: Duration) -> bool {
        let ((trunk, peer), frame) = (trunk(Sharing::Exclusive), Bytes::from(vec![0; frame_len]));
        let answering = async {
            sleep(after).await;
            answer(&peer, Told::Installed, None).await;
        };
        tokio::join!(trunk.ask(&frame), answering).0.is_some()
    }

    #[tokio::test(start_paused = true)]
    async fn a_long_frame_has_the_time_to_cross_a_slow_link() {
        assert!(is_answered(1 << 20, 3 * ANSWER_MAX).await);
        assert!(!is_answered(1 << 20, 12 * ANSWER_MAX).await, "but not for ever");
        assert!(is_answered(100, ANSWER_MAX / 2).await);
        assert!(!is_answered(100, 2 * ANSWER_MAX).await, "a short one gets no more time");
    }
}
