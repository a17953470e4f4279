//! The two pumps of a session link, which carry batches of messages as frames, and keepalives while the link is idle.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::mpsc;
use tokio::task::yield_now;
use tokio::time::timeout;

use super::queue::Queue;
use super::weight::Weigh;

/// An empty frame is sent after this long without a message.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(2);

/// A link that is silent for this long is dead: its process was paused, or the network has failed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(6);

/// A frame is closed when it holds this much; one page of history is the largest message.
const FRAME_LEN_SOFT_MAX: usize = 1 << 20;

/// A frame of this size waits until the connection has few other frames left to write.
const LARGE_FRAME_LEN: usize = 64 << 10;
const AHEAD_OF_LARGE_MAX: usize = 8;

/// The most messages in one frame.
const MESSAGES_PER_FRAME_MAX: usize = 4_096;

/// Messages handled before yielding, at some ten microseconds each. Raft heartbeats need the same threads, and a flood
/// of resubscriptions after a failover would otherwise depose the new leader.
const MESSAGES_PER_TURN: usize = 512;

/// Writes what comes into the queue until the connection breaks, or too much waits.
pub(super) async fn write<T: Serialize + Weigh>(queue: Arc<Queue<T>>, frames: mpsc::Sender<Bytes>) {
    loop {
        let messages = match timeout(KEEPALIVE_INTERVAL, queue.take()).await {
            Ok(Some(messages)) => messages,
            Ok(None) => {
                tracing::warn!("closing an overloaded link to another replica; its sessions will resubscribe");
                return;
            }
            Err(_) => Vec::new(),
        };
        for frame in encode(messages) {
            // Frames that wait in the connection do not count as congestion, and its hundreds of slots are meant for
            // small frames.
            let free = frames.max_capacity().saturating_sub(AHEAD_OF_LARGE_MAX);
            if T::IS_PACED && frame.len() >= LARGE_FRAME_LEN && frames.reserve_many(free).await.is_err() {
                return;
            }
            if frames.send(frame).await.is_err() {
                return;
            }
        }
    }
}

/// Sends a single message.
pub(super) async fn send_one<T: Serialize>(frames: &mpsc::Sender<Bytes>, message: T) {
    for frame in encode(vec![message]) {
        if frames.send(frame).await.is_err() {
            tracing::debug!("peer disconnected before the reply was sent");
        }
    }
}

/// Reads messages until the connection breaks or falls silent.
pub(super) async fn read<T: DeserializeOwned>(frames: &mut mpsc::Receiver<Bytes>, mut handle: impl FnMut(T)) {
    let mut count = 0_usize;
    while let Ok(Some(frame)) = timeout(IDLE_TIMEOUT, frames.recv()).await {
        let mut rest: &[u8] = &frame;
        while !rest.is_empty() {
            count += 1;
            if count.is_multiple_of(MESSAGES_PER_TURN) {
                yield_now().await;
            }
            match postcard::take_from_bytes(rest) {
                Ok((message, left)) => {
                    handle(message);
                    rest = left;
                }
                Err(error) => {
                    tracing::error!(%error, "failed to decode a message from a peer; check that both replicas run compatible versions");
                    return;
                }
            }
        }
    }
}

/// Encodes messages consecutively, in frames of a bounded size. An empty list becomes one empty frame.
fn encode<T: Serialize>(messages: Vec<T>) -> Vec<Bytes> {
    let mut frames = Vec::new();
    let mut frame = Vec::new();
    for (number, message) in messages.into_iter().enumerate() {
        frame = postcard::serialize_with_flavor(&message, frame).expect("messages between processes are plain data");
        if frame.len() >= FRAME_LEN_SOFT_MAX || (number + 1) % MESSAGES_PER_FRAME_MAX == 0 {
            frames.push(Bytes::from(std::mem::take(&mut frame)));
        }
    }
    if !frame.is_empty() || frames.is_empty() {
        frames.push(Bytes::from(frame));
    }
    frames
}

#[cfg(test)]
mod tests {
    use cell_gateway::home::{FromHome, SessionId};
    use cell_protocol::{Event, EventKind};
    use cell_types::{ConversationId, Cseq, Useq};

    use super::*;
    use crate::routing::uplink::downstream::Downstream;

    #[tokio::test]
    async fn messages_arrive_in_order_whatever_frames_carried_them() {
        let (sender, mut receiver) = mpsc::channel(64);
        let cell = |n: usize| {
            Downstream::Session(FromHome::Watch {
                session: SessionId(1),
                users: vec!["x".repeat(100).parse().unwrap(); n * 10],
            })
        };
        let sent: Vec<Downstream> = (0..100).map(cell).collect();
        for frame in encode(sent.clone()) {
            sender.send(frame).await.unwrap();
        }
        drop(sender);
        let mut got: Vec<Downstream> = Vec::new();
        read(&mut receiver, |message| got.push(message)).await;
        assert_eq!(got, sent);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_connection_congests_its_queue() {
        let (queue, (sender, receiver)) = (Arc::<Queue<Downstream>>::default(), mpsc::channel(256));
        tokio::spawn(write(queue.clone(), sender));
        let body = cell_types::Body::from_checked(format!("\"{}\"", "x".repeat(LARGE_FRAME_LEN)).into());
        let conversation = ConversationId::direct(&"a".parse().unwrap(), &"b".parse().unwrap());
        let kind = EventKind::Edited { conversation, cseq: Cseq::ZERO, rev: 1, body, ts: Default::default() };
        let events = vec![Event { useq: Useq::ZERO, covers: 1, kind }];
        let large = FromHome::Events { session: SessionId(1), events };
        while !queue.is_congested() {
            queue.push(Downstream::Session(large.clone()));
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        assert_eq!(receiver.len(), AHEAD_OF_LARGE_MAX + 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_link_times_out() {
        let (_sender, mut receiver) = mpsc::channel(1);
        read(&mut receiver, |_: Downstream| panic!("nothing was sent")).await;
    }

    #[tokio::test(start_paused = true)]
    async fn an_idle_writer_sends_keepalives() {
        let (sender, mut receiver) = mpsc::channel(1);
        let writer = tokio::spawn(write::<Downstream>(Arc::default(), sender));
        assert_eq!(receiver.recv().await, Some(Bytes::new()));
        drop(receiver);
        writer.await.unwrap();
    }
}
