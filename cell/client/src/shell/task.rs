//! The task that feeds requests, socket events and timers to the session.

use std::collections::HashMap;
use std::future::{Future, pending};
use std::pin::Pin;

use cell_protocol::Answer;
use cell_types::MessageId;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::sleep_until;

use super::Request;
use super::socket::{self, Incoming, Socket};
use super::tls::Trust;
use super::transfer::Gateway;
use crate::clock::Clock;
use crate::error::Error;
use crate::session::{Input, RequestId, Sent, Session};
use crate::store::Store;
use crate::token::{TokenFuture, TokenProvider};
use crate::update::Update;

/// The maximum number of requests that share one write to the store.
const REQUEST_BATCH_MAX: usize = 256;

/// The sole owner of the session, its store and its socket.
pub(super) struct Task {
    pub(super) session: Session,
    /// `None` during a write, and after the store has failed.
    pub(super) store: Option<Box<dyn Store>>,
    pub(super) store_may_block: bool,
    pub(super) tokens: TokenProvider,
    pub(super) gateway: Gateway,
    pub(super) clock: Clock,
    pub(super) requests: mpsc::Receiver<Request>,
    pub(super) events: mpsc::Sender<Update>,
    pub(super) has_stream: bool,
    taken: watch::Receiver<u64>,
    taken_reported: u64,
    next_request: RequestId,
    pub(super) accepted: HashMap<RequestId, oneshot::Sender<Result<MessageId, Error>>>,
    pub(super) sent: HashMap<RequestId, oneshot::Sender<Result<Sent, Error>>>,
    pub(super) answers: HashMap<RequestId, oneshot::Sender<Result<Answer, Error>>>,
    pub(super) closed: Vec<oneshot::Sender<()>>,
    pub(super) link: Link,
    pub(super) fetching: Option<TokenFuture>,
}

pub(super) enum Link {
    None,
    Connecting(Pin<Box<dyn Future<Output = Result<Socket, socket::Error>> + Send>>),
    Open(Box<Socket>),
}

/// The reason for which the task woke up.
enum Wake {
    Request(Option<Request>),
    Connected(Result<Socket, socket::Error>),
    Incoming(Incoming),
    Token(Result<String, String>),
    Taken,
    Deadline,
    /// An event was passed to the application's stream.
    Emitted,
    /// The application dropped its stream of events.
    StreamDropped,
}

impl Task {
    pub(super) fn new(
        session: Session,
        store: Box<dyn Store>,
        tokens: TokenProvider,
        trust: Trust,
        requests: mpsc::Receiver<Request>,
        events: mpsc::Sender<Update>,
        taken: watch::Receiver<u64>,
    ) -> Self {
        Self {
            session,
            store_may_block: store.may_block(),
            store: Some(store),
            tokens,
            gateway: Gateway { endpoint: String::new(), trust },
            clock: Clock::start(),
            requests,
            events,
            has_stream: true,
            taken,
            taken_reported: 0,
            next_request: 0,
            accepted: HashMap::new(),
            sent: HashMap::new(),
            answers: HashMap::new(),
            closed: Vec::new(),
            link: Link::None,
            fetching: None,
        }
    }

    /// Runs until the session has stopped and all handles are dropped.
    pub(super) async fn run(mut self) {
        while !self.session.is_stopped() {
            self.perform_all().await;
            if !self.session.is_stopped() {
                let wake = self.wait().await;
                self.handle_wake(wake);
            }
        }
        self.perform_all().await;
        // Another client may open the same outbox from here on.
        self.store = None;
        self.run_stopped().await;
    }

    async fn wait(&mut self) -> Wake {
        let deadline = self.session.deadline().map(|elapsed| self.clock.instant(elapsed));
        let reads = self.session.wants_text();
        let Self { session, requests, events, has_stream, taken, link, fetching, .. } = self;
        let has_event = session.has_event();
        tokio::select! {
            request = requests.recv() => Wake::Request(request),
            wake = async {
                match link {
                    Link::None => pending().await,
                    Link::Connecting(connecting) => Wake::Connected(connecting.await),
                    Link::Open(socket) => Wake::Incoming(socket.next(reads).await),
                }
            } => wake,
            token = async { match fetching { Some(fetching) => fetching.await, None => pending().await } } => {
                Wake::Token(token.map_err(|error| error.to_string()))
            }
            Ok(()) = taken.changed() => Wake::Taken,
            () = events.closed(), if *has_stream => Wake::StreamDropped,
            Ok(permit) = events.reserve(), if has_event => {
                if let Some(event) = session.next_update() {
                    permit.send(event);
                }
                Wake::Emitted
            }
            () = async { match deadline { Some(at) => sleep_until(at).await, None => pending().await } } => Wake::Deadline,
        }
    }

    fn handle_wake(&mut self, wake: Wake) {
        let now = self.clock.now();
        match wake {
            Wake::Request(None) => self.close(),
            Wake::Request(Some(request)) => {
                self.request(request);
                for _ in 1..REQUEST_BATCH_MAX {
                    let Ok(request) = self.requests.try_recv() else { break };
                    self.request(request);
                }
            }
            Wake::Connected(Ok(socket)) => {
                self.link = Link::Open(Box::new(socket));
                self.session.handle(now, Input::Connected);
            }
            Wake::Connected(Err(error)) => {
                self.link = Link::None;
                self.session.handle(now, Input::Closed { code: None, why: causes(&error) });
            }
            Wake::Incoming(Incoming::Text(text)) => self.session.handle(now, Input::Text(text)),
            Wake::Incoming(Incoming::Closed { code, why }) => {
                self.link = Link::None;
                self.session.handle(now, Input::Closed { code, why });
            }
            Wake::Token(token) => {
                self.fetching = None;
                self.session.handle(now, Input::Token(token));
            }
            Wake::Taken => self.report_taken(),
            Wake::Deadline => self.session.handle(now, Input::Tick),
            Wake::Emitted => {}
            Wake::StreamDropped => {
                self.has_stream = false;
                self.report_taken();
                self.session.handle(now, Input::Unheard);
            }
        }
    }

    /// Closes the session, after reporting the events taken so far so that they are acked.
    fn close(&mut self) {
        self.report_taken();
        self.session.handle(self.clock.now(), Input::Close);
    }

    fn report_taken(&mut self) {
        let count = *self.taken.borrow_and_update();
        let more = count - self.taken_reported;
        self.taken_reported = count;
        self.session.handle(self.clock.now(), Input::Taken { count: more });
    }

    pub(super) fn request(&mut self, request: Request) {
        let now = self.clock.now();
        let id = self.next_request;
        self.next_request += 1;
        match request {
            Request::Send { to, body, re, accepted, reply } => {
                self.accepted.insert(id, accepted);
                self.sent.insert(id, reply);
                self.session.handle(now, Input::Send { request: id, to, body, re });
            }
            Request::Query { command, reply } => {
                self.answers.insert(id, reply);
                self.session.handle(now, Input::Query { request: id, command });
            }
            Request::Write { command, reply } => {
                self.answers.insert(id, reply);
                self.session.handle(now, Input::Write { request: id, command });
            }
            Request::Signal { conversation, data } => self.session.handle(now, Input::Signal { conversation, data }),
            Request::Typing { conversation } => self.session.handle(now, Input::Typing { conversation }),
            Request::NewMid { reply: sender } => {
                if sender.send(self.session.new_mid(now)).is_err() {
                    tracing::trace!("the caller stopped waiting for a new message id");
                }
            }
            Request::Features { reply } => {
                if reply.send(self.session.features().to_vec()).is_err() {
                    tracing::trace!("the caller stopped waiting for the features");
                }
            }
            Request::Gateway { reply } => {
                if reply.send(self.gateway.clone()).is_err() {
                    tracing::trace!("the caller stopped waiting for the gateway's address");
                }
            }
            Request::Close { done } => {
                self.closed.push(done);
                self.close();
            }
        }
    }
}

/// Formats an error with its chain of causes.
pub(super) fn causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(error) = source {
        text = format!("{text}: {error}");
        source = error.source();
    }
    text
}
