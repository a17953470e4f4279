//! The tokio shell of a session: one task that owns the session, its store and its socket.

pub(crate) mod dial;
mod perform;
mod socket;
mod stopped;
mod task;
mod tls;
mod transfer;

use cell_protocol::{Answer, Command};
use cell_types::{Body, ConversationId, Cseq, MessageId};
use tokio::sync::{mpsc, oneshot, watch};

use crate::error::Error;
use crate::session::{Sent, Session};
use crate::store::Store;
use crate::target::SendTarget;
use crate::token::TokenProvider;
use crate::updates::Updates;

pub(crate) use tls::Trust;
pub(crate) use transfer::Gateway;

/// The capacity of the request channel. This many sends can share one write to the store.
const REQUESTS_LEN: usize = 256;

/// The capacity of the event channel. The session queues the rest.
const EVENTS_LEN: usize = 16;

/// A request from a handle to the task.
#[derive(Debug)]
pub(crate) enum Request {
    Send {
        to: SendTarget,
        body: Body,
        re: Option<Cseq>,
        /// Resolves when the message is in the outbox.
        accepted: oneshot::Sender<Result<MessageId, Error>>,
        /// Resolves when the server has responded.
        reply: oneshot::Sender<Result<Sent, Error>>,
    },
    Query {
        command: Command,
        reply: oneshot::Sender<Result<Answer, Error>>,
    },
    Write {
        command: Command,
        reply: oneshot::Sender<Result<Answer, Error>>,
    },
    Signal {
        conversation: ConversationId,
        data: Body,
    },
    Typing {
        conversation: ConversationId,
    },
    /// Creates an ID for a change.
    NewMid {
        reply: oneshot::Sender<MessageId>,
    },
    /// The features of the latest connection.
    Features {
        reply: oneshot::Sender<Vec<String>>,
    },
    /// The gateway for file transfers.
    Gateway {
        reply: oneshot::Sender<Gateway>,
    },
    Close {
        done: oneshot::Sender<()>,
    },
}

/// Starts the task.
pub(crate) fn start(
    session: Session,
    store: Box<dyn Store>,
    tokens: TokenProvider,
    trust: Trust,
) -> (mpsc::Sender<Request>, Updates) {
    let (requests, incoming) = mpsc::channel(REQUESTS_LEN);
    let (outgoing, events) = mpsc::channel(EVENTS_LEN);
    let (taken, taken_count) = watch::channel(0);
    let task = task::Task::new(session, store, tokens, trust, incoming, outgoing, taken_count);
    tokio::spawn(task.run());
    (requests, Updates::new(events, taken))
}
