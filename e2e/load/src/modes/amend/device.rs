//! One device. It retries each command through server failures until it has a response, and records the events that it
//! receives.

use std::time::Duration;

use cell_protocol::{Answer, Command, ErrorFrame, EventKind, Message, Page, PageMore, Resume};
use cell_types::{ConversationId, Useq};
use tokio::time::{Instant, sleep, timeout};

use super::Config;
use super::state::ConversationState;
use crate::mix::Prng;
use crate::net::session::{Error, SessionOptions};
use crate::net::{Backoff, Session};

/// The longest delay between attempts.
const BACKOFF_MAX_MS: u64 = 1_000;

/// The interval between checks of whether everything has arrived.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Why the device stopped retrying.
#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    #[error("refused for good: {} {}", .0.code.name(), .0.message)]
    Refused(ErrorFrame),
    #[error("no answer within {} s; the last failure: {last}", limit.as_secs())]
    Unanswered { limit: Duration, last: Error },
    #[error("the server broke its word: {0}")]
    Broken(Error),
}

#[derive(Debug)]
pub(super) struct Device<'a> {
    config: &'a Config,
    pub(super) user: String,
    name: &'static str,
    url: usize,
    session: Option<Session>,
    /// The position up to which the mailbox was read.
    cursor: Option<Resume>,
    pub(super) state: ConversationState,
    /// The messages that arrived as events, for the user who responds to them.
    pub(super) inbox: Vec<Message>,
    /// The number of connections after the first.
    pub(super) reconnects: u64,
    backoff: Backoff,
    rng: Prng,
}

impl<'a> Device<'a> {
    pub(super) fn new(config: &'a Config, user: String, name: &'static str, seed: u64) -> Self {
        Self {
            config,
            user,
            name,
            url: seed as usize,
            session: None,
            cursor: None,
            state: ConversationState::default(),
            inbox: Vec::new(),
            reconnects: 0,
            backoff: Backoff::new(BACKOFF_MAX_MS),
            rng: Prng::new(config.seed ^ seed),
        }
    }

    /// Retries a command until it has a response.
    pub(super) async fn request(&mut self, command: Command) -> Result<Answer, Failure> {
        let limit = Duration::from_millis(self.config.tail_limit_ms);
        let deadline = Instant::now() + limit;
        loop {
            let last = match self.session().await {
                Ok(session) => {
                    let answer = session.request(command.clone()).await;
                    self.apply_events();
                    match answer {
                        Ok(answer) => return Ok(answer),
                        Err(Error::Refused(refusal)) if !refusal.code.is_temporary() => {
                            return Err(Failure::Refused(refusal));
                        }
                        Err(error) => error,
                    }
                }
                Err(error) => error,
            };
            self.back_off(last, deadline, limit).await?;
        }
    }

    /// Receives events for this long.
    pub(super) async fn listen(&mut self, time: Duration) -> Result<(), Failure> {
        let limit = Duration::from_millis(self.config.tail_limit_ms);
        let until = Instant::now() + time;
        while Instant::now() < until {
            let left = until.saturating_duration_since(Instant::now());
            let failed = match self.session().await {
                Ok(session) => {
                    let receive = async {
                        session.events().await?;
                        session.acknowledge().await
                    };
                    let result = timeout(left, receive).await;
                    self.apply_events();
                    result.ok().and_then(Result::err)
                }
                Err(error) => Some(error),
            };
            if let Some(error) = failed {
                self.back_off(error, Instant::now() + limit, limit).await?;
            }
        }
        Ok(())
    }

    /// Reads the whole conversation from its history pages.
    pub(super) async fn read(&mut self, conversation: ConversationId) -> Result<ConversationState, Failure> {
        let mut pages = ConversationState::default();
        loop {
            let page = Page::After(pages.last());
            let command = Command::History { conversation: Ok(conversation), page, limit: Some(100) };
            match self.request(command).await? {
                Answer::Page { messages, more: PageMore::OneWay(more), .. } => {
                    let is_last = !more || messages.is_empty();
                    pages.page(messages);
                    if is_last {
                        break;
                    }
                }
                other => return Err(Failure::Broken(Error::OutOfPlace(format!("{other:?}")))),
            }
        }
        // This is the user's only conversation.
        match self.request(Command::Conversations { cursor: None, limit: Some(1), filter: Default::default() }).await? {
            Answer::Conversations { conversations, .. } => {
                pages.own = conversations.first().map(|view| view.own).unwrap_or_default();
                Ok(pages)
            }
            other => Err(Failure::Broken(Error::OutOfPlace(format!("{other:?}")))),
        }
    }

    async fn session(&mut self) -> Result<&mut Session, Error> {
        if self.session.is_none() {
            let urls = &self.config.target.urls;
            self.url += 1;
            let opening = SessionOptions {
                url: &urls[self.url % urls.len()],
                device: self.name,
                token: self.config.target.token(&self.user),
                resume: self.cursor.clone(),
                limit: Duration::from_millis(self.config.answer_limit_ms),
            };
            let (session, opened) = Session::open_recording(opening).await?;
            if let Some(why) = opened.fresh.filter(|_| self.cursor.is_some()) {
                return Err(Error::OutOfPlace(format!("a cursor was not honoured: {why:?}")));
            }
            self.reconnects += u64::from(self.cursor.is_some());
            self.cursor = Some(Resume { ep: opened.ep, useq: Useq::new(opened.useq) });
            self.session = Some(session);
            self.backoff.reset();
            self.apply_events();
        }
        Ok(self.session.as_mut().expect("it was just opened"))
    }

    /// Applies the events that the session has received.
    fn apply_events(&mut self) {
        let (Some(session), Some(cursor)) = (&mut self.session, &mut self.cursor) else { return };
        for event in session.take_recorded() {
            cursor.useq = event.useq;
            if let EventKind::Message(message) = &event.kind {
                self.inbox.push(message.clone());
            }
            self.state.event(event.kind);
        }
    }

    /// Backs off before the next attempt, and drops the connection if it has failed.
    async fn back_off(&mut self, error: Error, deadline: Instant, limit: Duration) -> Result<(), Failure> {
        if !error.is_temporary() {
            return Err(Failure::Broken(error));
        }
        if Instant::now() >= deadline {
            return Err(Failure::Unanswered { limit, last: error });
        }
        if !matches!(error, Error::Refused(_)) {
            self.session = None;
        }
        sleep(self.backoff.next(&mut self.rng)).await;
        Ok(())
    }

    /// Waits until the device's state satisfies `is_complete`. Returns false on a timeout.
    pub(super) async fn settle(&mut self, is_complete: impl Fn(&ConversationState) -> bool) -> Result<bool, Failure> {
        let until = Instant::now() + Duration::from_millis(self.config.tail_limit_ms);
        while !is_complete(&self.state) && Instant::now() < until {
            self.listen(POLL_INTERVAL).await?;
        }
        Ok(is_complete(&self.state))
    }

    /// The device's name for reports.
    pub(super) fn location(&self) -> String {
        format!("{}/{}", self.user, self.name)
    }
}
