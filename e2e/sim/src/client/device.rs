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

use super::link::{Incoming, Link};
use super::profile::Profile;
use super::tap::Tap;
use super::{RunPhase, State};
use crate::backend::is_rejected;
use crate::check::{Checks, ClientInfo};
use crate::machine::{Seed, WallClock};
use crate::network::{Host, Network};
use crate::trace;

/// The scheme of a gateway's URL. The host name follows it.
const SCHEME: &str = "ws://";

/// The configuration of a device.
pub struct Setup {
    pub host: Host,
    pub user: UserId,
    pub device: DeviceId,
    /// Whether another app instance uses the same device ID.
    pub has_twin: bool,
    pub contacts: Vec<UserId>,
    /// The hosts that it can connect to.
    pub gateways: Vec<Host>,
    pub profile: Profile,
    /// A period in which the user does nothing, not even disconnect.
    pub idle_period: Option<Range<Instant>>,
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
    connection_state: ConnectionState,
    tap: Option<Tap>,
    /// The newest known `cseq` of each conversation.
    pub(super) heads: BTreeMap<ConversationId, Cseq>,
    pub(super) last_request: RequestId,
    pub(super) is_live: bool,
    /// The number of events that the app has received but not consumed yet.
    unconsumed: u64,
    consume_at: Option<Instant>,
    state: watch::Sender<State>,
}

enum ConnectionState {
    None,
    Connecting(Pin<Box<dyn Future<Output = Result<Link, String>> + Send>>),
    Open(Box<Link>),
}

enum Wake {
    Connected(Result<Link, String>),
    Incoming(Incoming),
    Deadline,
    Consume,
    Act,
    PhaseChanged,
}

impl Device {
    pub fn new(setup: Setup, state: watch::Sender<State>) -> Self {
        let saved = Saved::default();
        let session = session(&setup, &saved, 0);
        Self {
            random: setup.seed.fork("habits", 0).rng(),
            setup,
            saved,
            began: Instant::now(),
            starts: 0,
            session,
            connection_state: ConnectionState::None,
            tap: None,
            heads: BTreeMap::new(),
            last_request: 0,
            is_live: false,
            unconsumed: 0,
            consume_at: None,
            state,
        }
    }

    /// Runs the device until the simulation ends.
    pub async fn run(mut self, mut run_phase: watch::Receiver<RunPhase>) {
        loop {
            let leaves_at = self.after(self.setup.profile.online_ms);
            let is_replaced = self.run_app(leaves_at, &mut run_phase).await;
            self.leave();
            let now = *run_phase.borrow_and_update();
            let is_quiet = now != RunPhase::Active;
            if (is_quiet && is_replaced && self.setup.has_twin) || now == RunPhase::Departure {
                // Either its twin continues, or the user has left permanently.
                self.update_state(|state| state.has_stopped = true);
                self.heads.clear();
                self.report_heads();
                return;
            }
            let back_at = self.after(self.setup.profile.offline_ms);
            tokio::select! {
                () = sleep_until(back_at) => {}
                _ = run_phase.changed(), if !is_quiet => {}
            }
            self.starts += 1;
            if !self.setup.profile.keeps_cursor {
                self.heads.clear();
            }
            self.session = session(&self.setup, &self.saved, self.starts);
            trace::log(|| format!("{} starts again", self.name()));
        }
    }

    /// Runs the app until the user leaves or the session stops. Returns whether another connection replaced it.
    async fn run_app(&mut self, leaves_at: Instant, run_phase: &mut watch::Receiver<RunPhase>) -> bool {
        let mut acts_at = self.after(self.setup.profile.sends_ms);
        let mut browses_at = self.after(self.setup.profile.browses_ms);
        self.session.handle(self.now(), Input::Tick);
        let mut before = RunPhase::Active;
        loop {
            self.perform_all();
            if let Some(why) = self.dispatch_updates() {
                return why == StopReason::Replaced;
            }
            let now = *run_phase.borrow_and_update();
            if now != before {
                if self.enter_phase(now) {
                    return false;
                }
                self.perform_all();
                before = now;
            }
            let is_quiet = now != RunPhase::Active;
            if is_quiet {
                self.report_heads();
                self.consume_at = self.consume_at.map(|at| at.min(Instant::now()));
            } else if Instant::now() >= leaves_at {
                return false;
            }
            match self.wait(acts_at.min(browses_at).min(leaves_at), !is_quiet, run_phase).await {
                Wake::Connected(Ok(link)) => {
                    self.connection_state = ConnectionState::Open(Box::new(link));
                    let client = self.client_info();
                    self.tap = Some(Tap::new(client, self.setup.checks.clone()));
                    self.session.handle(self.now(), Input::Connected);
                }
                Wake::Connected(Err(why)) => self.closed(None, why),
                Wake::Incoming(Incoming::Text(text)) => {
                    if let Some(tap) = &mut self.tap {
                        tap.on_received(&text);
                    }
                    self.session.handle(self.now(), Input::Text(text));
                }
                Wake::Incoming(Incoming::Closed { code, why }) => self.closed(code, why),
                Wake::Deadline => self.session.handle(self.now(), Input::Tick),
                Wake::Consume => self.consume(),
                Wake::Act if Instant::now() >= acts_at => {
                    self.write();
                    acts_at = self.after(self.setup.profile.sends_ms);
                }
                Wake::Act if Instant::now() >= browses_at => {
                    self.browse();
                    browses_at = self.after(self.setup.profile.browses_ms);
                }
                Wake::Act | Wake::PhaseChanged => {}
            }
        }
    }

    async fn wait(&mut self, acts_at: Instant, acts: bool, run_phase: &mut watch::Receiver<RunPhase>) -> Wake {
        let deadline = self.session.deadline().map(|elapsed| self.began + elapsed);
        let (reads, consume_at) = (self.session.wants_text(), self.consume_at);
        let at = async |at: Option<Instant>| match at {
            Some(at) => sleep_until(at).await,
            None => pending().await,
        };
        let connection_state = &mut self.connection_state;
        tokio::select! {
            biased;
            wake = async {
                match connection_state {
                    ConnectionState::None => pending().await,
                    ConnectionState::Connecting(connecting) => Wake::Connected(connecting.await),
                    ConnectionState::Open(link) => Wake::Incoming(link.next(reads).await),
                }
            } => wake,
            () = at(consume_at) => Wake::Consume,
            () = at(deadline) => Wake::Deadline,
            () = sleep_until(acts_at), if acts => Wake::Act,
            Ok(()) = run_phase.changed() => Wake::PhaseChanged,
        }
    }

    fn perform_all(&mut self) {
        loop {
            let outputs = self.session.take_outputs(self.now());
            if outputs.is_empty() {
                // This cannot be read from the saved state, because a device without a cursor saves nothing about
                // groups.
                let groups_behind = self.session.groups_behind();
                if groups_behind < self.state.borrow().groups_behind {
                    // Acks that were waiting for this group's page can now produce receipts.
                    self.setup.checks.note_event();
                }
                return self.update_state(|state| state.groups_behind = groups_behind);
            }
            outputs.into_iter().for_each(|output| self.perform(output));
        }
    }

    fn perform(&mut self, output: Output) {
        match output {
            Output::Persist { records, .. } => {
                records.iter().for_each(|record| self.saved.apply(record));
                let unanswered = self.saved.sends.len();
                self.update_state(|state| state.unanswered = unanswered);
            }
            Output::FetchToken => {
                let token = (self.setup.token)(&self.setup.user);
                self.session.handle(self.now(), Input::Token(Ok(token)));
            }
            Output::Connect { url } => {
                self.disconnect(None);
                let to = self.setup.gateways.iter().find(|host| url == format!("{SCHEME}{host}"));
                let to = *to.expect("the client dials only the addresses that it was given");
                self.connection_state = ConnectionState::Connecting(Box::pin(Link::connect(
                    self.setup.network.clone(),
                    self.setup.host,
                    to,
                )));
            }
            Output::Transmit(text) => {
                if let ConnectionState::Open(link) = &mut self.connection_state {
                    let text = if self.setup.profile.sets_after { text } else { without_after(&text) };
                    if let Some(tap) = &mut self.tap {
                        tap.on_sent(&text);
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
    fn dispatch_updates(&mut self) -> Option<StopReason> {
        while let Some(event) = self.session.next_update() {
            self.unconsumed += 1;
            if let Some(stopped) = self.apply_update(event) {
                return Some(stopped);
            }
        }
        if self.unconsumed > 0 && self.consume_at.is_none() {
            self.consume_at = Some(Instant::now() + Duration::from_millis(self.setup.profile.consume_ms));
        }
        None
    }

    fn apply_update(&mut self, event: Update) -> Option<StopReason> {
        match event {
            Update::Live => {
                self.is_live = true;
                self.update_state(|state| state.is_live = true);
                self.subscribe();
                trace::log(|| format!("{} is live", self.name()));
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
            Update::SendFailed { why: SendFailure::Refused { name, .. }, .. } if name == cell_client::session::LOST => {
            }
            // The sender may have left the group. The final check verifies that.
            Update::SendFailed {
                to: SendTarget::Conversation(_),
                why: SendFailure::Refused { code: ErrorCode::NotFound, .. },
                ..
            } => {}
            // Only a deliberate bad reply names a missing message. A missing conversation is still a violation.
            Update::SendFailed { why: SendFailure::Refused { code: ErrorCode::NotFound, message, .. }, .. }
                if self.setup.profile.behaviors.replies_to_missing
                    && message == Rejection::NoSuchMessage.to_string() => {}
            Update::SendFailed { mid, why: SendFailure::Refused { code: ErrorCode::Rejected, .. }, .. }
                if is_rejected(mid) => {}
            Update::SendFailed { mid, why, .. } => {
                let what = format!("{} gave {mid} up: {why}", self.name());
                self.setup.checks.report("sends arrive", what);
            }
            Update::Replaced => return Some(StopReason::Replaced),
            Update::Stopped { why, .. } => {
                self.setup.checks.report("clients go on", format!("{} stopped: {why}", self.name()));
                return Some(why);
            }
            _ => {}
        }
        None
    }

    fn consume(&mut self) {
        let count = std::mem::take(&mut self.unconsumed);
        self.consume_at = None;
        self.session.handle(self.now(), Input::Taken { count });
    }

    fn closed(&mut self, code: Option<u16>, why: String) {
        trace::log(|| format!("{} lost its connection ({code:?}): {why}", self.name()));
        self.disconnect(code);
        self.session.handle(self.now(), Input::Closed { code, why });
    }

    fn disconnect(&mut self, code: Option<u16>) {
        self.connection_state = ConnectionState::None;
        self.is_live = false;
        self.update_state(|state| state.is_live = false);
        if let Some(mut tap) = self.tap.take() {
            tap.on_closed(code);
        }
    }

    /// Exits the app without notifying the server, as phones do.
    fn leave(&mut self) {
        self.disconnect(None);
        (self.unconsumed, self.consume_at) = (0, None);
    }

    fn report_heads(&self) {
        self.setup.checks.record_shown(self.setup.host.number(), &self.setup.user, &self.heads);
    }

    fn update_state(&self, change: impl FnOnce(&mut State)) {
        self.state.send_modify(change);
    }

    fn client_info(&self) -> ClientInfo {
        let connection = self.setup.checks.next_connection();
        ClientInfo {
            user: self.setup.user.clone(),
            device: self.setup.device.clone(),
            app: self.setup.host.number(),
            sets_after: self.setup.profile.sets_after,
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
        match &self.setup.idle_period {
            Some(idle_period) if now < idle_period.end && at >= idle_period.start => {
                at + (idle_period.end - idle_period.start.max(now))
            }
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
        keep_cursor: setup.profile.keeps_cursor,
        has_one_token: false,
    };
    Session::start(config, saved.clone(), StdRng::seed_from_u64(setup.seed.fork("session", start).0))
}
