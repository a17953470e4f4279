//! A device: the real client session, driven over the simulated network by a simulated user.

use std::collections::BTreeMap;
use std::future::pending;
use std::ops::Range;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use cell_client::session::{Config, Input, Now, Output, RequestId, Session};
use cell_client::store::Saved;
use cell_client::{ErrorCode, MemberChange, SendFailure, SendTarget, StopReason, Update};
use cell_core::Rejection;
use cell_protocol::{ClientMessage, Command, parse_client, split_lines, write_client};
use cell_raft::seams::Clock;
use cell_types::{ConversationId, ConversationKind, Cseq, DeviceId, UserId};
use rand::rngs::{SmallRng, StdRng};
use rand::{RngExt, SeedableRng};
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use super::habits::Habits;
use super::link::{Incoming, Link};
use super::tap::Tap;
use super::{Mood, State};
use crate::backend::is_rejected;
use crate::check::{Checks, Who};
use crate::machine::{Seed, WallClock};
use crate::network::{Host, Network};
use crate::story;

/// The scheme of a gateway's URL. The host name follows it.
const SCHEME: &str = "ws://";

/// The configuration of a device.
pub struct Setup {
    pub host: Host,
    pub user: UserId,
    pub device: DeviceId,
    /// Whether another app instance uses the same device ID.
    pub has_twin: bool,
    pub friends: Vec<UserId>,
    /// The hosts that it can connect to.
    pub gateways: Vec<Host>,
    pub habits: Habits,
    /// A period in which the user does nothing, not even disconnect.
    pub lull: Option<Range<Instant>>,
    pub token: Arc<dyn Fn(&UserId) -> String + Send + Sync>,
    pub clock: WallClock,
    pub network: Network,
    pub checks: Checks,
    pub seed: Seed,
}

/// One device of one user, including the state that survives restarts of its app.
pub struct Device {
    pub(super) setup: Setup,
    pub(super) random: SmallRng,
    pub(super) saved: Saved,
    began: Instant,
    /// How often the app was started. Each start has its own random numbers.
    starts: u64,
    pub(super) session: Session,
    way: Way,
    tap: Option<Tap>,
    /// The newest known `cseq` of each conversation.
    pub(super) heads: BTreeMap<ConversationId, Cseq>,
    pub(super) last_request: RequestId,
    pub(super) is_live: bool,
    /// The number of events that the app has received but not consumed yet.
    in_hand: u64,
    takes_at: Option<Instant>,
    state: watch::Sender<State>,
}

enum Way {
    None,
    Connecting(Pin<Box<dyn Future<Output = Result<Link, String>> + Send>>),
    Open(Box<Link>),
}

enum Wake {
    Connected(Result<Link, String>),
    Incoming(Incoming),
    Deadline,
    Takes,
    Acts,
    Mood,
}

impl Device {
    pub fn new(setup: Setup, state: watch::Sender<State>) -> Self {
        let saved = Saved::default();
        let session = session(&setup, &saved, 0);
        Self {
            random: setup.seed.fork("habits", 0).numbers(),
            setup,
            saved,
            began: Instant::now(),
            starts: 0,
            session,
            way: Way::None,
            tap: None,
            heads: BTreeMap::new(),
            last_request: 0,
            is_live: false,
            in_hand: 0,
            takes_at: None,
            state,
        }
    }

    /// Runs the device until the simulation ends.
    pub async fn run(mut self, mut mood: watch::Receiver<Mood>) {
        loop {
            let leaves_at = self.after(self.setup.habits.online_ms);
            let is_replaced = self.use_it(leaves_at, &mut mood).await;
            self.leave();
            let now = *mood.borrow_and_update();
            let is_calm = now != Mood::Lively;
            if (is_calm && is_replaced && self.setup.has_twin) || now == Mood::Farewell {
                // Either its twin continues, or the user has left permanently.
                self.tell(|state| state.is_gone = true);
                self.heads.clear();
                self.shows_what_is_newest();
                return;
            }
            let back_at = self.after(self.setup.habits.offline_ms);
            tokio::select! {
                () = sleep_until(back_at) => {}
                _ = mood.changed(), if !is_calm => {}
            }
            self.starts += 1;
            if !self.setup.habits.keeps_cursor {
                self.heads.clear();
            }
            self.session = session(&self.setup, &self.saved, self.starts);
            story::tell(|| format!("{} starts again", self.name()));
        }
    }

    /// Runs the app until the user leaves or the session stops. Returns whether another connection replaced it.
    async fn use_it(&mut self, leaves_at: Instant, mood: &mut watch::Receiver<Mood>) -> bool {
        let mut acts_at = self.after(self.setup.habits.sends_ms);
        let mut looks_at = self.after(self.setup.habits.looks_ms);
        self.session.handle(self.now(), Input::Tick);
        let mut before = Mood::Lively;
        loop {
            self.perform_all();
            if let Some(why) = self.hand_over() {
                return why == StopReason::Replaced;
            }
            let now = *mood.borrow_and_update();
            if now != before {
                if self.turns(now) {
                    return false;
                }
                self.perform_all();
                before = now;
            }
            let is_calm = now != Mood::Lively;
            if is_calm {
                self.shows_what_is_newest();
                self.takes_at = self.takes_at.map(|at| at.min(Instant::now()));
            } else if Instant::now() >= leaves_at {
                return false;
            }
            match self.wait(acts_at.min(looks_at).min(leaves_at), !is_calm, mood).await {
                Wake::Connected(Ok(link)) => {
                    self.way = Way::Open(Box::new(link));
                    let who = self.who();
                    self.tap = Some(Tap::new(who, self.setup.checks.clone()));
                    self.session.handle(self.now(), Input::Connected);
                }
                Wake::Connected(Err(why)) => self.closed(None, why),
                Wake::Incoming(Incoming::Text(text)) => {
                    if let Some(tap) = &mut self.tap {
                        tap.hears(&text);
                    }
                    self.session.handle(self.now(), Input::Text(text));
                }
                Wake::Incoming(Incoming::Closed { code, why }) => self.closed(code, why),
                Wake::Deadline => self.session.handle(self.now(), Input::Tick),
                Wake::Takes => self.takes(),
                Wake::Acts if Instant::now() >= acts_at => {
                    self.write();
                    acts_at = self.after(self.setup.habits.sends_ms);
                }
                Wake::Acts if Instant::now() >= looks_at => {
                    self.look();
                    looks_at = self.after(self.setup.habits.looks_ms);
                }
                Wake::Acts | Wake::Mood => {}
            }
        }
    }

    async fn wait(&mut self, acts_at: Instant, acts: bool, mood: &mut watch::Receiver<Mood>) -> Wake {
        let deadline = self.session.deadline().map(|elapsed| self.began + elapsed);
        let (reads, takes_at) = (self.session.wants_text(), self.takes_at);
        let at = async |at: Option<Instant>| match at {
            Some(at) => sleep_until(at).await,
            None => pending().await,
        };
        let way = &mut self.way;
        tokio::select! {
            biased;
            wake = async {
                match way {
                    Way::None => pending().await,
                    Way::Connecting(connecting) => Wake::Connected(connecting.await),
                    Way::Open(link) => Wake::Incoming(link.next(reads).await),
                }
            } => wake,
            () = at(takes_at) => Wake::Takes,
            () = at(deadline) => Wake::Deadline,
            () = sleep_until(acts_at), if acts => Wake::Acts,
            Ok(()) = mood.changed() => Wake::Mood,
        }
    }

    fn perform_all(&mut self) {
        loop {
            let outputs = self.session.take_outputs(self.now());
            if outputs.is_empty() {
                // This cannot be read from the saved state, because a device without a cursor saves nothing about
                // groups.
                let owed = self.session.groups_behind();
                if owed < self.state.borrow().owed {
                    // Acks that were waiting for this group's page can now produce receipts.
                    self.setup.checks.note_event();
                }
                return self.tell(|state| state.owed = owed);
            }
            outputs.into_iter().for_each(|output| self.perform(output));
        }
    }

    fn perform(&mut self, output: Output) {
        match output {
            Output::Persist { records, .. } => {
                records.iter().for_each(|record| self.saved.apply(record));
                let unanswered = self.saved.sends.len();
                self.tell(|state| state.unanswered = unanswered);
            }
            Output::FetchToken => {
                let token = (self.setup.token)(&self.setup.user);
                self.session.handle(self.now(), Input::Token(Ok(token)));
            }
            Output::Connect { url } => {
                self.disconnect(None);
                let to = self.setup.gateways.iter().find(|host| url == format!("{SCHEME}{host}"));
                let to = *to.expect("the client dials only the addresses that it was given");
                self.way = Way::Connecting(Box::pin(Link::connect(self.setup.network.clone(), self.setup.host, to)));
            }
            Output::Transmit(text) => {
                if let Way::Open(link) = &mut self.way {
                    let text = if self.setup.habits.says_after { text } else { without_after(&text) };
                    if let Some(tap) = &mut self.tap {
                        tap.sends(&text);
                    }
                    link.push(text);
                }
            }
            Output::Disconnect => self.disconnect(None),
            // The tap has already observed the frames that caused these.
            Output::InOutbox { .. } | Output::Sent { .. } | Output::Answer { .. } => {}
        }
    }

    /// Passes pending updates to the app. Returns the reason if the session has stopped.
    fn hand_over(&mut self) -> Option<StopReason> {
        while let Some(event) = self.session.next_update() {
            self.in_hand += 1;
            if let Some(stopped) = self.shows(event) {
                return Some(stopped);
            }
        }
        if self.in_hand > 0 && self.takes_at.is_none() {
            self.takes_at = Some(Instant::now() + Duration::from_millis(self.setup.habits.takes_ms));
        }
        None
    }

    fn shows(&mut self, event: Update) -> Option<StopReason> {
        match event {
            Update::Live => {
                self.is_live = true;
                self.tell(|state| state.is_live = true);
                self.subscribes();
                story::tell(|| format!("{} is live", self.name()));
            }
            Update::Message(message) => drop(self.heads.insert(message.conversation, message.cseq)),
            Update::Conversation(view) if view.id.kind() == ConversationKind::Group => {
                let shown = self.heads.entry(view.id).or_default();
                *shown = view.head.max(*shown);
            }
            Update::Member { conversation, user, change, .. } if user == self.setup.user => {
                if matches!(change, MemberChange::Remove | MemberChange::Leave) {
                    self.heads.remove(&conversation);
                }
            }
            Update::Reset { conversations, .. } => {
                self.heads = conversations.iter().map(|known| (known.id, known.head)).collect();
            }
            // The checkers verify whether the sender is blocked.
            Update::SendFailed { why: SendFailure::Refused { code: ErrorCode::Blocked, .. }, .. } => {}
            // The sender may have left the group. The final check verifies that.
            Update::SendFailed {
                to: SendTarget::Conversation(_),
                why: SendFailure::Refused { code: ErrorCode::NotFound, .. },
                ..
            } => {}
            // Only a deliberate bad reply names a missing message. A missing conversation is still a violation.
            Update::SendFailed { why: SendFailure::Refused { code: ErrorCode::NotFound, message, .. }, .. }
                if self.setup.habits.customs.misquotes && message == Rejection::NoSuchMessage.to_string() => {}
            Update::SendFailed { mid, why: SendFailure::Refused { code: ErrorCode::Denied, message, .. }, .. }
                if is_rejected(mid) && message.contains("rejected") => {}
            Update::SendFailed { mid, why, .. } => {
                let what = format!("{} gave {mid} up: {why}", self.name());
                self.setup.checks.found("sends arrive", what);
            }
            Update::Replaced => return Some(StopReason::Replaced),
            Update::Stopped { why, .. } => {
                self.setup.checks.found("clients go on", format!("{} stopped: {why}", self.name()));
                return Some(why);
            }
            _ => {}
        }
        None
    }

    fn takes(&mut self) {
        let count = std::mem::take(&mut self.in_hand);
        self.takes_at = None;
        self.session.handle(self.now(), Input::Taken { count });
    }

    fn closed(&mut self, code: Option<u16>, why: String) {
        story::tell(|| format!("{} lost its connection ({code:?}): {why}", self.name()));
        self.disconnect(code);
        self.session.handle(self.now(), Input::Closed { code, why });
    }

    fn disconnect(&mut self, code: Option<u16>) {
        self.way = Way::None;
        self.is_live = false;
        self.tell(|state| state.is_live = false);
        if let Some(mut tap) = self.tap.take() {
            tap.closes(code);
        }
    }

    /// Exits the app without notifying the server, as phones do.
    fn leave(&mut self) {
        self.disconnect(None);
        (self.in_hand, self.takes_at) = (0, None);
    }

    fn shows_what_is_newest(&self) {
        self.setup.checks.shows(self.setup.host.number(), &self.setup.user, &self.heads);
    }

    fn tell(&self, change: impl FnOnce(&mut State)) {
        self.state.send_modify(change);
    }

    fn who(&self) -> Who {
        let connection = self.setup.checks.next_connection();
        Who {
            user: self.setup.user.clone(),
            device: self.setup.device.clone(),
            app: self.setup.host.number(),
            says_after: self.setup.habits.says_after,
            connection,
        }
    }

    pub(super) fn name(&self) -> String {
        format!("{}'s {}", self.setup.user, self.setup.device)
    }

    pub(super) fn now(&self) -> Now {
        Now { elapsed: self.began.elapsed(), unix: self.setup.clock.now() }
    }

    /// Returns a random time that is on average `mean_ms` from now, not counting the idle period.
    fn after(&mut self, mean_ms: u64) -> Instant {
        let now = Instant::now();
        let at = now + Duration::from_millis(self.random.random_range(0..=mean_ms * 2));
        match &self.setup.lull {
            Some(lull) if now < lull.end && at >= lull.start => at + (lull.end - lull.start.max(now)),
            _ => at,
        }
    }
}

/// Removes `after` from sends, to imitate a client that does not use it.
fn without_after(text: &str) -> String {
    let lines = split_lines(text).map(|line| {
        let mut frame = parse_client(line).expect("our client's frames are well-formed");
        if let ClientMessage::Command { command: Command::Send { after, .. }, .. } = &mut frame.message {
            *after = None;
        }
        let mut line = Vec::new();
        write_client(&frame, &mut line);
        String::from_utf8(line).expect("JSON is UTF-8")
    });
    lines.collect::<Vec<_>>().join("\n")
}

fn session(setup: &Setup, saved: &Saved, start: u64) -> Session {
    let config = Config {
        device: setup.device.clone(),
        urls: setup.gateways.iter().map(|host| format!("{SCHEME}{host}")).collect(),
        user: Some(setup.user.clone()),
        keep_cursor: setup.habits.keeps_cursor,
        has_one_token: false,
    };
    Session::start(config, saved.clone(), StdRng::seed_from_u64(setup.seed.fork("session", start).0))
}
