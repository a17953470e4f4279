//! A minimal in-memory chat server. It implements the one-to-one part of the protocol, with optional planted bugs.

pub(crate) mod session;
pub(crate) mod state;

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::net::TcpListener;
use tokio::sync::Notify;
use tokio::task::JoinSet;

use state::State;

pub(crate) const KEY: &str = "a key of a test";

/// A planted bug. Unless its variant states otherwise, it triggers once, at its `TRIGGER_AT`th opportunity.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Bug {
    /// Answers `ok` and stores nothing.
    DropsAnAckedMessage,
    /// Delivers one message twice, under a new `useq`.
    DeliversOneTwice,
    /// Stores a message under two numbers.
    StoresOneTwice,
    /// Delivers two messages in swapped order.
    SwapsTwoEvents,
    /// Stores two messages of a sender in the wrong order.
    SwapsTwoMessages,
    /// Skips a `useq`.
    SkipsAUseq,
    /// Replays from one event too late, at every resume.
    ResumesTooLate,
    /// Replays from one event too early, at every resume.
    ResumesTooEarly,
    /// Sends `live` before the last event, at every resume, and never sends that event.
    LosesOneAtReconnect,
    /// Stores a body that differs from the one sent.
    ChangesABody,
    /// Acks with a `cseq` that differs from the stored one.
    AcksAnotherCseq,
    /// Omits a delivered message from the history.
    HidesOneFromHistory,
    /// Reports a delivery beyond what a device has acked.
    ReportsDeliveryTooEarly,
    /// Forgets the newest message of a conversation and gives its number to the next.
    ForgetsTheNewest,
    /// Treats every cursor as unknown.
    RefusesToResume,
    /// Breaks every connection that has a cursor.
    DropsEveryResume,
    /// Delivers a message to only one of two devices.
    SkipsADevice,
}

/// How the server behaves.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Behavior {
    pub(crate) bug: Option<Bug>,
    /// Breaks the connection at every nth command, after executing it and before responding.
    pub(crate) breaks_every: Option<u64>,
    /// Refuses every nth send with 503.
    pub(crate) refuses_every: Option<u64>,
    /// Sends `goaway` to each connection after this many of its commands.
    pub(crate) goaway_after: Option<u64>,
}

/// A running server, which stops when it is dropped.
#[derive(Debug)]
pub(crate) struct FakeServer {
    pub(crate) addresses: Vec<SocketAddr>,
    shared: Arc<Shared>,
    _tasks: JoinSet<()>,
}

#[derive(Debug)]
pub(crate) struct Shared {
    state: Mutex<State>,
    /// Makes every session drop its connection without a close frame.
    cut: Notify,
}

impl Shared {
    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) async fn cut(&self) {
        self.cut.notified().await;
    }
}

impl FakeServer {
    pub(crate) async fn start(behavior: Behavior, listeners: usize) -> Self {
        let shared = Arc::new(Shared { state: Mutex::new(State::new(behavior)), cut: Notify::new() });
        let mut tasks = JoinSet::new();
        let mut addresses = Vec::new();
        for _ in 0..listeners {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            addresses.push(listener.local_addr().unwrap());
            tasks.spawn(serve(listener, Arc::clone(&shared)));
        }
        Self { addresses, shared, _tasks: tasks }
    }

    /// Breaks all connections, as the death of a process does.
    pub(crate) fn cut_all(&self) {
        self.shared.cut.notify_waiters();
    }

    pub(crate) fn urls(&self) -> Vec<e2e_load::net::Url> {
        self.addresses.iter().map(|address| address.to_string().parse().unwrap()).collect()
    }
}

async fn serve(listener: TcpListener, shared: Arc<Shared>) {
    let mut sessions = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => {
                let (stream, _) = accepted.unwrap();
                sessions.spawn(session::serve(stream, Arc::clone(&shared)));
            }
            Some(_) = sessions.join_next() => {}
        }
    }
}
