//! Performs the session's outputs, in order.

use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::timeout;

use super::socket::Socket;
use super::task::{Link, Task, causes};
use crate::error::Error;
use crate::session::{Input, Output};
use crate::store::{Durability, Record};

/// The time limit for closing a connection gracefully.
const CLOSE_TIME_MAX: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Done,
    /// The remaining outputs must be skipped, except for results.
    StoreFailed,
}

impl Task {
    pub(super) async fn perform_all(&mut self) {
        let mut has_failed = false;
        for output in self.session.take_outputs(self.clock.now()) {
            // The session emits each result only once, so a skipped one would leave its caller waiting.
            if !has_failed || matches!(output, Output::Sent { .. } | Output::Answer { .. }) {
                has_failed |= self.perform(output).await == Outcome::StoreFailed;
            }
        }
    }

    async fn perform(&mut self, output: Output) -> Outcome {
        match output {
            Output::Persist { records, synced } => return self.persist(records, synced).await,
            Output::FetchToken => self.fetching = Some((self.tokens)()),
            Output::Connect { url } => {
                self.gateway.endpoint.clone_from(&url);
                self.link = Link::Connecting(Box::pin(Socket::connect(url, self.gateway.trust.clone())));
            }
            Output::Transmit(text) => {
                if let Link::Open(socket) = &mut self.link {
                    socket.push(text);
                }
            }
            Output::Disconnect => {
                if let Link::Open(socket) = std::mem::replace(&mut self.link, Link::None) {
                    close_gracefully(*socket).await;
                }
            }
            Output::InOutbox { request, mid } => {
                if let Some(accepted) = self.accepted.remove(&request) {
                    // If the caller has stopped waiting, its message still stays in the outbox.
                    reply(Some(accepted), Ok(mid));
                }
            }
            Output::Sent { request, result } => {
                let result_sender = self.sent.remove(&request);
                match (self.accepted.remove(&request), result) {
                    // It never entered the outbox.
                    (Some(accepted), Err(error)) => reply(Some(accepted), Err(error)),
                    (_, result) => reply(result_sender, result),
                }
            }
            Output::Answer { request, result } => reply(self.answers.remove(&request), result),
        }
        Outcome::Done
    }

    /// Waits for the write, because no later output may be performed before it.
    async fn persist(&mut self, records: Vec<Record>, synced: bool) -> Outcome {
        let durability = if synced { Durability::Synced } else { Durability::Lazy };
        // After a failure the session has stopped, and its remaining outputs need no store.
        let Some(mut store) = self.store.take() else { return Outcome::Done };
        let write = move || store.append(&records, durability).map(|()| store);
        let written = if self.store_may_block { tokio::task::spawn_blocking(write).await } else { Ok(write()) };
        let message = match written {
            Ok(Ok(store)) => {
                self.store = Some(store);
                return Outcome::Done;
            }
            Ok(Err(error)) => causes(&error),
            Err(error) => causes(&error),
        };
        self.session.handle(self.clock.now(), Input::StoreFailed { message });
        Outcome::StoreFailed
    }
}

/// Closes the connection gracefully. The server may be unreachable.
async fn close_gracefully(socket: Socket) {
    match timeout(CLOSE_TIME_MAX, socket.close()).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::debug!(%error, "the connection was lost while closing"),
        Err(_) => tracing::debug!("timed out closing the connection"),
    }
}

fn reply<T>(waiting: Option<oneshot::Sender<Result<T, Error>>>, result: Result<T, Error>) {
    // The caller may have stopped waiting.
    if let Some(waiting) = waiting
        && waiting.send(result).is_err()
    {
        tracing::trace!("the caller stopped waiting for a response");
    }
}
