//! The accepting side of a link. It handles requests concurrently, and feeds appends to Raft in order.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cell_types::ReplicaName;
use futures_util::{StreamExt, stream};
use openraft::raft::{AppendEntriesRequest, AppendError};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{Instant, sleep};

use super::frame::{self, Frame};
use super::message::AppendResponse;
use super::{APPENDS_IN_FLIGHT_MAX, REQUESTS_MAX, Refusal, Request, Response};
use crate::machine::Machine;
use crate::runtime::spawn;
use crate::seams::Connection;
use crate::types::TypeConfig;

type Raft = openraft::Raft<TypeConfig, Machine>;

/// The interval for polling a backlog, which is about the time to apply one entry.
const BACKLOG_PAUSE: Duration = Duration::from_millis(10);

/// The longest delay of an append. A leader that gets no response for 3 s releases its log, and then sends a snapshot.
const DELAY_MAX: Duration = Duration::from_secs(1);

/// Handles requests from peers.
pub(crate) trait Handler: Send + Sync + 'static {
    /// The running Raft of the node `to`, or why there is none.
    fn raft(&self, to: u64) -> Result<Raft, Refusal>;

    /// Whether the backlog of unapplied entries is so large that appends must be slowed down.
    fn has_backlog(&self) -> bool;

    /// Whether the leader's log lacks an entry that this replica has applied. Such an append is refused.
    fn contradicts(&self, append: &AppendEntriesRequest<TypeConfig>) -> bool;

    fn handle(&self, from: &ReplicaName, to: u64, request: Request) -> impl Future<Output = Response> + Send;
}

/// Serves a connection until it breaks.
pub(crate) async fn serve<H: Handler>(handler: Arc<H>, from: ReplicaName, connection: Connection) {
    let Connection { outgoing, mut incoming } = connection;
    let permits = Arc::new(Semaphore::new(REQUESTS_MAX));
    let mut session: Option<Session> = None;
    while let Some(bytes) = incoming.recv().await {
        match Frame::decode(bytes) {
            Ok(Frame::Request { id, to, body }) => {
                let Ok(permits) = permits.clone().acquire_owned().await else { return };
                let (handler, from, outgoing) = (handler.clone(), from.clone(), outgoing.clone());
                spawn(async move {
                    let response = match frame::decode(&body) {
                        Ok(request) => handler.handle(&from, to, request).await,
                        Err(error) => Response::Refused(Refusal::Failed(error.to_string())),
                    };
                    // The peer may have disconnected.
                    drop(outgoing.send(Frame::Response { id, body: frame::encode(&response) }.encode()).await);
                    drop(permits);
                });
            }
            Ok(Frame::Append { session: id, to, body }) => {
                let current = match session.take() {
                    Some(current) if current.id == id => current,
                    _ => Session::begin(handler.clone(), id, to, &outgoing),
                };
                current.append(body).await;
                session = Some(current);
            }
            Ok(Frame::Response { .. } | Frame::Appended { .. }) | Err(_) => {
                tracing::warn!(%from, "a peer sent an invalid frame; closing the connection");
                return;
            }
        }
    }
}

/// One stream of appends. It ends with the first failure, and its later frames are ignored.
struct Session {
    id: u64,
    appends: mpsc::Sender<AppendEntriesRequest<TypeConfig>>,
}

impl Session {
    fn begin<H: Handler>(handler: Arc<H>, id: u64, to: u64, outgoing: &mpsc::Sender<Bytes>) -> Self {
        let (appends, waiting) = mpsc::channel(APPENDS_IN_FLIGHT_MAX);
        let raft = handler.raft(to);
        let outgoing = outgoing.clone();
        spawn(async move {
            let respond = |response: AppendResponse| {
                let frame = Frame::Appended { session: id, body: frame::encode(&response) }.encode();
                outgoing.send(frame)
            };
            let raft = match raft {
                Ok(raft) => raft,
                Err(refusal) => return drop(respond(AppendResponse::Refused(refusal)).await),
            };
            let input = stream::unfold((handler, waiting), |(handler, mut waiting)| async move {
                Some((next_append(&*handler, &mut waiting).await?, (handler, waiting)))
            });
            let mut responses = Box::pin(raft.stream_append(input));
            while let Some(response) = responses.next().await {
                let response = match response {
                    Ok(Ok(matching)) => AppendResponse::Ok(matching),
                    Ok(Err(AppendError::Conflict { log_id, .. })) => AppendResponse::Conflict(log_id),
                    Ok(Err(AppendError::HigherVote(vote))) => AppendResponse::HigherVote(vote),
                    Err(fatal) => AppendResponse::Refused(Refusal::Failed(fatal.to_string())),
                };
                if respond(response).await.is_err() {
                    return;
                }
            }
        });
        Self { id, appends }
    }

    async fn append(&self, body: Bytes) {
        match frame::decode_append(body) {
            // A closed session drops the append. The leader has either received the reason or will time out.
            Ok(request) => drop(self.appends.send(request).await),
            Err(error) => tracing::warn!(%error, "an append was dropped"),
        }
    }
}

/// openraft reads unapplied entries into memory ahead of `apply`, and all at once after a start. So appends are delayed
/// while the backlog is large. Heartbeats use another connection.
async fn next_append(
    handler: &impl Handler,
    waiting: &mut mpsc::Receiver<AppendEntriesRequest<TypeConfig>>,
) -> Option<AppendEntriesRequest<TypeConfig>> {
    let append = waiting.recv().await.filter(|append| !handler.contradicts(append))?;
    let since = Instant::now();
    while !append.entries.is_empty() && handler.has_backlog() && since.elapsed() < DELAY_MAX {
        if waiting.is_closed() {
            // The leader has abandoned this session.
            return None;
        }
        sleep(BACKLOG_PAUSE).await;
    }
    Some(append)
}
