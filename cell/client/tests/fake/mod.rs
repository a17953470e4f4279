//! A scripted server with one user, on a loopback WebSocket. It keeps the protocol's guarantees about `mid`, `after`
//! and the mailbox, and injects every fault that the protocol allows.

mod connection;
mod content;
mod files;
mod groups;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use cell_client::{Body, ConversationId, Cseq, Message, MessageId, Notice, Timestamp, Useq, UserId};
use cell_protocol::{Command, Event, EventKind};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::net::TcpListener;
use tokio::sync::watch;

/// The faults to inject.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Faults {
    /// The number of connections that drop after a random number of frames. Later connections stay open.
    pub drops: u32,
    /// One in this many sends is refused with 503. 0 disables it.
    pub refuse_one_in: u32,
    /// One in this many events is sent twice. 0 disables it.
    pub repeat_one_in: u32,
    /// Bob replies to one in this many of Alice's messages. 0 disables it.
    pub bob_replies_one_in: u64,
}

/// The state of the fake server.
#[derive(Debug)]
pub(crate) struct ServerState {
    pub mailbox: Vec<Event>,
    /// The messages of the only conversation.
    pub messages: Vec<Message>,
    pub groups: groups::Groups,
    pub files: files::Files,
    /// Every command other than a send without files, in order of arrival.
    pub commands: Vec<Command>,
    by_mid: BTreeMap<MessageId, Cseq>,
    pub hellos: u32,
    pub acked: Useq,
    /// Close code for each connection once it is live.
    pub close_live_with: Option<u16>,
    /// The client's violations of the protocol.
    pub violations: Vec<String>,
    drops_left: u32,
    from_alice: u64,
    rng: StdRng,
}

/// A handle on the running server.
#[derive(Clone)]
pub(crate) struct Fake {
    pub url: String,
    state: Arc<Mutex<ServerState>>,
    faults: Faults,
    changed: watch::Sender<()>,
}

impl Fake {
    pub(crate) async fn start(seed: u64, faults: Faults) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("ws://{}/v1/ws", listener.local_addr().unwrap());
        let state = ServerState {
            mailbox: Vec::new(),
            messages: Vec::new(),
            groups: groups::Groups::default(),
            files: files::Files::default(),
            commands: Vec::new(),
            by_mid: BTreeMap::new(),
            hellos: 0,
            acked: Useq::ZERO,
            close_live_with: None,
            violations: Vec::new(),
            drops_left: faults.drops,
            from_alice: 0,
            rng: StdRng::seed_from_u64(seed),
        };
        let fake = Self { url, state: Arc::new(Mutex::new(state)), faults, changed: watch::Sender::new(()) };
        let server = fake.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let server = server.clone();
                tokio::spawn(async move {
                    if files::is_transfer(&stream).await {
                        files::serve(server, stream).await;
                    } else {
                        connection::serve(server, stream).await;
                    }
                });
            }
        });
        fake
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, ServerState> {
        self.state.lock().unwrap()
    }

    /// Stores a message from Bob.
    pub(crate) fn send_from_bob(&self, text: &str) {
        self.state().store("bob", MessageId::from_u128(rand::random()), cell_client::to_body(text).unwrap());
        self.changed.send_replace(());
    }

    /// Appends a notice to the mailbox.
    pub(crate) fn notify(&self, notice: Notice) {
        self.state().append(EventKind::Notice(notice));
        self.changed.send_replace(());
    }

    /// Waits until the server's state satisfies `condition`.
    pub(crate) async fn until(&self, condition: impl Fn(&ServerState) -> bool) {
        let mut changed = self.changed.subscribe();
        while !condition(&self.state()) {
            changed.changed().await.unwrap();
        }
    }
}

impl ServerState {
    fn store(&mut self, from: &str, mid: MessageId, body: Body) -> Cseq {
        let cseq = Cseq::new(self.messages.len() as u64 + 1);
        let message = Message::new(conversation(), cseq, user(from), Timestamp::from_millis(cseq.get()), Some(body))
            .with(|it| it.mid = Some(mid));
        self.messages.push(message.clone());
        self.by_mid.insert(mid, cseq);
        self.append(EventKind::Message(message));
        cseq
    }

    fn append(&mut self, kind: EventKind) {
        let useq = Useq::new(self.mailbox.len() as u64 + 1);
        self.mailbox.push(Event { useq, covers: 1, kind });
    }

    fn reply_from_bob(&mut self, one_in: u64) {
        self.from_alice += 1;
        if one_in > 0 && self.from_alice.is_multiple_of(one_in) {
            let answer = cell_client::to_body(&format!("bob {}", self.from_alice)).unwrap();
            self.store("bob", MessageId::from_u128(u128::from(self.from_alice)), answer);
        }
    }

    fn one_in(&mut self, many: u32) -> bool {
        many > 0 && self.rng.random_range(0..many) == 0
    }
}

pub(crate) fn user(id: &str) -> UserId {
    id.parse().unwrap()
}

pub(crate) fn conversation() -> ConversationId {
    ConversationId::direct(&user("alice"), &user("bob"))
}
