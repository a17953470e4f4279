//! Concurrent calls on one connection. Each call carries a number, which its responses repeat in any order.
//!
//! Raft's messages, commands between cells and requests of the server API all use it, each with its own frames.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use crate::runtime::spawn;
use crate::seams::Connection;

/// The calling end of a connection whose responses are of type `R`. Dropping it closes the connection.
pub struct Multiplexer<R> {
    shared: Arc<Shared<R>>,
    _reading: oneshot::Sender<()>,
}

/// The connection is closed. A call that was in flight may or may not have been executed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the connection was lost")]
pub struct Closed;

/// `None` once the connection is closed.
struct Shared<R>(Mutex<Option<Open<R>>>);

struct Open<R> {
    outgoing: mpsc::Sender<Bytes>,
    last_number: u64,
    /// Ordered, so that a broken connection wakes its callers in a deterministic order.
    waiters: BTreeMap<u64, Waiter<R>>,
    has_abandoned: bool,
}

enum Waiter<R> {
    Call(oneshot::Sender<R>),
    Stream(mpsc::Sender<R>),
}

/// Forgets a call whose caller stops waiting.
struct InFlight<'a, R>(&'a Shared<R>, u64);

impl<R: Send + 'static> Multiplexer<R> {
    /// `decode` returns a response with the number of its call. The connection closes at a frame that cannot be decoded, and after
    /// `idle_max` without a call or a response.
    pub fn start<E: Display + 'static>(
        Connection { outgoing, incoming }: Connection,
        decode: fn(Bytes) -> Result<(u64, R), E>,
        idle_max: Option<Duration>,
    ) -> Self {
        let open = Open { outgoing, last_number: 0, waiters: BTreeMap::new(), has_abandoned: false };
        let (shared, (reading, dropped)) = (Arc::new(Shared(Mutex::new(Some(open)))), oneshot::channel());
        let reader = shared.clone();
        spawn(async move {
            tokio::select! {
                biased;
                _ = dropped => {}
                () = reader.read(incoming, decode, idle_max) => {}
            }
            drop(reader.lock().take());
        });
        Self { shared, _reading: reading }
    }

    pub fn is_closed(&self) -> bool {
        self.shared.lock().as_ref().is_none_or(|open| open.outgoing.is_closed())
    }

    /// Whether a caller has stopped waiting. The peer may be hung, or busy with that call for a long time.
    pub fn has_abandoned(&self) -> bool {
        self.shared.lock().as_ref().is_some_and(|open| open.has_abandoned)
    }

    /// Sends the frame that `encode` makes for the call's number, and waits for the response.
    pub async fn call(&self, encode: impl FnOnce(u64) -> Bytes) -> Result<R, Closed> {
        let (sender, response) = oneshot::channel();
        let in_flight = InFlight(&self.shared, self.shared.register(Waiter::Call(sender))?);
        self.send(encode(in_flight.1)).await?;
        response.await.map_err(|_| Closed)
    }

    /// Reserves a number for any number of frames and responses. The stream ends if more than `unread_max` responses wait.
    pub fn open_stream(&self, unread_max: usize) -> Result<(u64, mpsc::Receiver<R>), Closed> {
        let (sender, responses) = mpsc::channel(unread_max);
        if let Some(open) = self.shared.lock().as_mut() {
            open.waiters.retain(|_, waiter| !matches!(waiter, Waiter::Stream(responses) if responses.is_closed()));
        }
        Ok((self.shared.register(Waiter::Stream(sender))?, responses))
    }

    /// Sends a frame of a stream.
    pub async fn send(&self, frame: Bytes) -> Result<(), Closed> {
        let outgoing = self.shared.lock().as_ref().ok_or(Closed)?.outgoing.clone();
        outgoing.send(frame).await.map_err(|_| Closed)
    }
}

impl<R> Shared<R> {
    fn lock(&self) -> MutexGuard<'_, Option<Open<R>>> {
        self.0.lock().expect("no panic happens under this lock")
    }

    fn register(&self, waiter: Waiter<R>) -> Result<u64, Closed> {
        let mut open = self.lock();
        let open = open.as_mut().ok_or(Closed)?;
        open.last_number += 1;
        open.waiters.insert(open.last_number, waiter);
        Ok(open.last_number)
    }

    async fn read<E: Display>(
        &self,
        mut incoming: mpsc::Receiver<Bytes>,
        decode: fn(Bytes) -> Result<(u64, R), E>,
        idle_max: Option<Duration>,
    ) {
        loop {
            let received = match idle_max {
                Some(idle_max) => timeout(idle_max, incoming.recv()).await,
                None => Ok(incoming.recv().await),
            };
            match received.map(|frame| frame.map(decode)) {
                Ok(Some(Ok((number, response)))) => self.deliver(number, response),
                Ok(Some(Err(error))) => {
                    return tracing::error!(%error, "failed to decode a peer's response; check that both run compatible versions");
                }
                Ok(None) => return,
                Err(_) if self.lock().take_if(|open| open.waiters.is_empty()).is_some() => return,
                Err(_) => {}
            }
        }
    }

    /// Drops a response whose caller has stopped waiting.
    fn deliver(&self, number: u64, response: R) {
        let mut open = self.lock();
        let Some(Open { waiters, .. }) = open.as_mut() else { return };
        match waiters.remove(&number) {
            Some(Waiter::Call(caller)) => drop(caller.send(response)),
            Some(Waiter::Stream(responses)) => {
                waiters.extend(responses.try_send(response).is_ok().then_some((number, Waiter::Stream(responses))));
            }
            None => {}
        }
    }
}

impl<R> Drop for InFlight<'_, R> {
    fn drop(&mut self) {
        if let Some(open) = self.0.lock().as_mut() {
            open.has_abandoned |= open.waiters.remove(&self.1).is_some();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::poll;
    use tokio::time::sleep;

    use super::*;

    const IDLE_MAX: Duration = Duration::from_secs(60);

    /// A call is its number, and a response its number and one byte. Also returns the peer's end of the connection.
    fn connect() -> (Multiplexer<u8>, Connection) {
        let ((outgoing, calls), (responses, incoming)) = (mpsc::channel(8), mpsc::channel(8));
        let decode = |frame: Bytes| match frame[..] {
            [number, response] => Ok((number.into(), response)),
            _ => Err("malformed"),
        };
        let multiplexer = Multiplexer::start(Connection { outgoing, incoming }, decode, Some(IDLE_MAX));
        (multiplexer, Connection { outgoing: responses, incoming: calls })
    }

    fn encode(number: u64) -> Bytes {
        vec![u8::try_from(number).unwrap()].into()
    }

    async fn respond(peer: &Connection, frame: &[u8]) {
        peer.outgoing.send(Bytes::copy_from_slice(frame)).await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_call_does_not_hold_up_a_later_one() {
        let (multiplexer, mut peer) = connect();
        let (mut slow, mut fast) = (pin!(multiplexer.call(encode)), pin!(multiplexer.call(encode)));
        assert!(poll!(&mut slow).is_pending() && poll!(&mut fast).is_pending());
        let [first, second] = [(); 2].map(|()| peer.incoming.try_recv().unwrap()[0]);

        respond(&peer, &[second, b'f']).await;
        assert_eq!(fast.await, Ok(b'f'));
        respond(&peer, &[first, b's']).await;
        assert_eq!((slow.await, multiplexer.has_abandoned()), (Ok(b's'), false));
    }

    #[tokio::test(start_paused = true)]
    async fn the_response_to_an_abandoned_call_goes_to_no_other() {
        let (multiplexer, peer) = connect();
        let (mut first, mut second) = (Box::pin(multiplexer.call(encode)), pin!(multiplexer.call(encode)));
        assert!(poll!(&mut first).is_pending() && poll!(&mut second).is_pending());
        drop(first);

        respond(&peer, &[1, b'a']).await;
        respond(&peer, &[2, b'b']).await;
        assert_eq!((second.await, multiplexer.has_abandoned()), (Ok(b'b'), true));
    }

    #[tokio::test(start_paused = true)]
    async fn a_malformed_response_fails_every_call() {
        let (multiplexer, peer) = connect();
        let mut pending = pin!(multiplexer.call(encode));
        assert!(poll!(&mut pending).is_pending());

        respond(&peer, b"garbage").await;
        assert_eq!((pending.await, multiplexer.call(encode).await), (Err(Closed), Err(Closed)));
        assert!(multiplexer.is_closed());
    }

    #[tokio::test(start_paused = true)]
    async fn a_stream_ends_when_its_responses_are_not_read() {
        let (multiplexer, peer) = connect();
        let (number, mut responses) = multiplexer.open_stream(2).unwrap();
        for response in *b"abc" {
            respond(&peer, &[encode(number)[0], response]).await;
        }
        sleep(Duration::from_millis(1)).await;

        assert_eq!(
            [responses.recv().await, responses.recv().await, responses.recv().await],
            [Some(b'a'), Some(b'b'), None]
        );
    }

    #[tokio::test(start_paused = true)]
    async fn an_idle_connection_closes_unless_a_call_waits() {
        let (multiplexer, mut peer) = connect();
        let mut pending = Box::pin(multiplexer.call(encode));
        assert!(poll!(&mut pending).is_pending());
        sleep(3 * IDLE_MAX / 2).await;
        assert!(!multiplexer.is_closed());

        drop(pending);
        sleep(IDLE_MAX).await;
        assert!(multiplexer.is_closed());
        assert_eq!([peer.incoming.recv().await, peer.incoming.recv().await], [Some(encode(1)), None]);
    }
}
