//! Tests of the session as data: arrange, apply one input, and assert the exact outputs. Each file covers one part of
//! the protocol.

mod acks;
mod bounds;
mod calls;
mod commands;
mod frames;
mod groups;
mod homes;
mod opening;
mod order;
mod stranded;
mod time;
mod traces;
mod user_settings;
mod watching;

use std::sync::Arc;
use std::time::Duration;

use cell_protocol::{Answer, CloseCode, ErrorCode, Event, EventKind, Failure, Snapshot, WhyFresh};
use cell_types::{ConversationId, Cseq, HistoryEpoch, PlacementKey, Timestamp, Useq, UserId};
use serde_json::{Value, json};

use super::*;
use crate::counters::Counters;
use crate::home::{HomeCommand, Open, OpenFrom, Opened, RequestId, SubscriptionKind};
use crate::test_support::{START, TOKEN_LIFE_MS, dated_jwt, hello, jwt, keyring, send, valid_jwt, verifier};
use crate::token::{GRACE_DEFAULT, Keyring};

const ID: SessionId = SessionId(1);

fn user(id: &str) -> UserId {
    id.parse().unwrap()
}

fn key(id: &str) -> PlacementKey {
    user(id).placement()
}

/// The conversation between alice, who owns the session, and bob.
fn with_bob() -> ConversationId {
    ConversationId::direct(&user("alice"), &user("bob"))
}

fn valid_token() -> String {
    valid_jwt("alice")
}

fn environment(keyring: Keyring) -> Environment {
    Environment {
        verifier: verifier(keyring),
        entropy: Arc::new(|| 7),
        outage: Arc::new(|_| None),
        level: Arc::new(|| cell_types::Level::NEWEST),
        counters: Counters::default(),
        admitted: Default::default(),
        vapid: None,
        has_files: false,
        user_rates: None,
        watch_rates: crate::Rates::new(crate::session::limits::WATCHED_PER_S),
        tracer: None,
        rooms: Default::default(),
        vapids: Default::default(),
    }
}

/// A session whose whole environment the test controls.
struct Fixture {
    session: Session,
    environment: Environment,
    outputs: Outputs,
    now_ms: u64,
}

impl Fixture {
    /// A connection on which nothing was sent.
    fn connected() -> Self {
        Self {
            session: Session::new(ID, Now { monotonic_ms: 0, wall: START }),
            environment: environment(keyring()),
            outputs: Outputs::default(),
            now_ms: 0,
        }
    }

    /// A session of alice's phone that awaits its home's response.
    fn opening() -> Self {
        let mut fixture = Self::connected();
        fixture.text(&hello(&valid_token(), None));
        assert!(matches!(&fixture.home_messages()[..], [(_, ToHome::Open(_))]));
        fixture
    }

    /// A session of alice's phone, live, that was sent everything up to `useq`.
    fn live_at(useq: u64) -> Self {
        let mut fixture = Self::opening();
        fixture.home(fresh(1, useq, useq));
        assert_eq!(fixture.frames(), ["welcome fresh=new", &format!("snap {useq}"), &format!("live {useq}")]);
        fixture
    }

    fn now(&self) -> Now {
        let wall = START.plus(Duration::from_millis(self.now_ms));
        Now { monotonic_ms: self.now_ms, wall }
    }

    fn act(&mut self, input: impl FnOnce(&mut Session, &mut Turn<'_>)) {
        let now = self.now();
        input(&mut self.session, &mut Turn { now, environment: &self.environment, out: &mut self.outputs });
    }

    fn text(&mut self, message: &str) {
        self.act(|session, turn| session.text(turn, message));
    }

    fn home(&mut self, message: FromHome) {
        self.act(|session, turn| session.from_home(turn, message));
    }

    fn reset(&mut self, affected: &[PlacementKey]) {
        self.act(|session, turn| session.reset(turn, &|key| affected.contains(&key)));
    }

    /// Advances time, and wakes the session whenever it has asked for it.
    fn advance(&mut self, ms: u64) {
        let end = self.now_ms + ms;
        while let Some(next) = self.session.next_wake_ms(self.now()).filter(|next| *next <= end) {
            self.now_ms = next.max(self.now_ms);
            self.act(Session::wake);
            let next = self.session.next_wake_ms(self.now());
            assert!(next.is_none_or(|next| next > self.now_ms), "a session that is woken at once again spins");
        }
        self.now_ms = end;
    }

    /// Summaries of the frames sent to the client since the last call.
    fn frames(&mut self) -> Vec<String> {
        self.raw_frames().iter().map(short).collect()
    }

    fn raw_frames(&mut self) -> Vec<Value> {
        let bytes = std::mem::take(&mut self.outputs.frames);
        let text = String::from_utf8(bytes).unwrap();
        text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    fn home_messages(&mut self) -> Vec<(PlacementKey, ToHome)> {
        std::mem::take(&mut self.outputs.to_home)
    }

    /// The request IDs of the commands sent to homes since the last call.
    fn requests(&mut self) -> Vec<u64> {
        let commands = self.home_messages().into_iter().filter_map(|(_, message)| match message {
            ToHome::Command { request, .. } => Some(request.0),
            _ => None,
        });
        commands.collect()
    }

    fn closed(&self) -> Option<CloseCode> {
        assert_eq!(self.outputs.close.is_some(), self.session.is_closed());
        self.outputs.close
    }

    #[track_caller]
    fn assert_open(&self) {
        assert_eq!(self.closed(), None);
    }
}

fn short(frame: &Value) -> String {
    let number = |name: &str| frame[name].to_string();
    match frame["t"].as_str() {
        None => "{}".into(),
        Some("welcome") if frame["resumed"] == true => "welcome resumed".into(),
        Some("welcome") => format!("welcome fresh={}", frame["why"].as_str().unwrap()),
        Some("snap") => format!("snap {}", number("at")),
        Some("ev") if frame["n"].is_null() => format!("ev {}", number("u")),
        Some("ev") => format!("ev {} n={}", number("u"), number("n")),
        Some("live") => format!("live {}", number("u")),
        Some("err") => format!("err {} {}", number("id"), frame["name"].as_str().unwrap()),
        Some("goaway") => format!("goaway {}", number("after_ms")),
        Some(t) => format!("{t} {}", number("id")),
    }
}

fn history(id: u32) -> String {
    json!({"t": "hist", "id": id, "conv": with_bob().to_string()}).to_string()
}

fn opened(attempt: u32, head: u64, fresh: Option<(WhyFresh, Snapshot)>) -> FromHome {
    let (ep, head) = (HistoryEpoch::new(1), Useq::new(head));
    FromHome::Opened(Opened { session: ID, attempt, ep, head, fresh })
}

fn resumed(attempt: u32, head: u64) -> FromHome {
    opened(attempt, head, None)
}

fn fresh(attempt: u32, at: u64, head: u64) -> FromHome {
    let snapshot = Snapshot {
        at: Useq::new(at),
        conversations: Vec::new(),
        next: None,
        shown_to: Default::default(),
        unread: None,
    };
    opened(attempt, head, Some((WhyFresh::New, snapshot)))
}

fn event(useq: u64, covers: u64) -> Event {
    let kind = EventKind::Read { conversation: with_bob(), user: user("alice"), upto: Cseq::new(useq) };
    Event { useq: Useq::new(useq), covers, kind }
}

fn events(numbers: impl IntoIterator<Item = u64>) -> FromHome {
    FromHome::Events { session: ID, events: numbers.into_iter().map(|useq| event(useq, 1)).collect() }
}

fn done(request: u64) -> FromHome {
    FromHome::Response { session: ID, request: RequestId(request), result: Ok(Answer::Done) }
}

fn failed(request: u64, code: ErrorCode, is_misrouted: bool) -> FromHome {
    let error = Failure { code, retry_ms: Some(40), message: "because".into(), head: None, is_misrouted };
    FromHome::Response { session: ID, request: RequestId(request), result: Err(error) }
}
