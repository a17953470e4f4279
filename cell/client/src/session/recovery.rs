//! Finds the confirmed messages that a restore has lost, and sends them again or reports them as failed.
//!
//! `docs/reference/protocol.md` has the rule, under "Messages that a restore lost". A restore loses the end of a
//! conversation, so each is checked from its newest suspect back to the first that has survived. Its sends wait
//! meanwhile, which keeps their order.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_protocol::{Answer, ClientFrame, ClientMessage, Command, ErrorCode, ErrorFrame, Message, Page, Target};
use cell_types::{Body, ConversationId, Cseq, MessageId};

use super::backoff::Backoff;
use super::copies::{SentCopy, Stage};
use super::io::Now;
use super::link::{PendingCommand, Phase};
use super::{Session, State};
use crate::error::SendFailure;
use crate::update::Update;

/// The `name` in the [`SendFailure::Refused`] of a message that a restore has lost, and that was not sent again.
pub const LOST: &str = "lost";

/// The checks in flight. Beyond four for a cell that is down, gateways refuse immediately.
const CHECKS_IN_FLIGHT_MAX: usize = 4;

/// No message has this number, so the server never stores a reply to it.
const NO_MESSAGE: Cseq = Cseq::new((1 << 53) - 1);

/// Whether the command only asks if the server knows a `mid`.
pub fn is_probe(command: &Command) -> bool {
    matches!(command, Command::Send { re, .. } if *re == Some(NO_MESSAGE))
}

/// The conversations that wait for an answer, or for the end of a backoff.
#[derive(Debug, Default)]
pub(super) struct Checks(BTreeMap<ConversationId, Check>);

#[derive(Debug, Default)]
struct Check {
    /// The suspect that the command in flight is about.
    asked: Option<MessageId>,
    due: Duration,
    backoff: Backoff,
}

impl Checks {
    pub(super) fn connection_lost(&mut self) {
        self.0.clear();
    }

    /// The next end of a backoff after `waited_at`.
    pub(super) fn deadline(&self, waited_at: Duration) -> Option<Duration> {
        self.0.values().map(|check| check.due).filter(|due| *due > waited_at).min()
    }

    fn may_ask(&self, conversation: ConversationId, now: Duration) -> bool {
        self.0.values().filter(|check| check.asked.is_some()).count() < CHECKS_IN_FLIGHT_MAX
            && self.0.get(&conversation).is_none_or(|check| check.asked.is_none() && check.due <= now)
    }
}

impl Session {
    pub(super) fn flush_checks(&mut self, now: Now, frames: &mut Vec<ClientFrame>) {
        if self.is_stopped() {
            return;
        }
        self.copies.expire();
        if self.feed.outcomes() == 0 {
            self.copies.forget_reported();
        }
        if !matches!(&self.state, State::Open(link) if link.phase == Phase::Live) {
            return;
        }
        self.copies.suspect_overdue();
        for conversation in self.suspect_conversations() {
            if self.checks.may_ask(conversation, now.elapsed) {
                self.check(now, conversation, frames);
            }
        }
    }

    /// Sends to these wait.
    pub(super) fn suspect_conversations(&self) -> BTreeSet<ConversationId> {
        self.copies.suspects().map(|copy| copy.conversation).collect()
    }

    /// Puts lost messages before all other sends, and reports those that must not be sent again.
    pub(super) fn return_lost(&mut self, lost: Vec<SentCopy>) {
        let mut sends = Vec::new();
        for copy in lost {
            match copy.to_send() {
                Some(send) => sends.push(send),
                None => {
                    let message = "the message was lost in a restore".to_owned();
                    let why = SendFailure::Refused { code: ErrorCode::NotFound, name: LOST.to_owned(), message };
                    self.feed.push_outcome(Update::SendFailed { mid: copy.mid, to: copy.to, why });
                }
            }
        }
        self.sends.prepend(sends);
    }

    /// The user may have been erased, and a later token must not bring their messages back.
    pub(super) fn forget_copies(&mut self) {
        for copy in self.copies.returned() {
            self.sends.remove(copy.mid);
        }
        self.copies.clear();
    }

    pub(super) fn checked(&mut self, now: Now, conversation: ConversationId, result: Result<Answer, ErrorFrame>) {
        let Some(mut check) = self.checks.0.remove(&conversation) else { return };
        let asked = check.asked.take().and_then(|mid| self.copies.get(mid));
        let Some(copy) = asked.cloned() else { return };
        match result {
            Err(error) if error.code.is_temporary() => {
                let at_least = Duration::from_millis(error.retry_ms.unwrap_or(0));
                check.due = now.elapsed.saturating_add(check.backoff.next(&mut self.rng).max(at_least));
                self.checks.0.insert(conversation, check);
            }
            result if copy.stage == Stage::LostReply => {
                // A message that is younger than its reply has taken the number of a lost one.
                let is_target = |it: &Message| Some(it.cseq) == copy.re && it.ts <= copy.ts && !it.deleted;
                if !matches!(&result, Ok(Answer::Page { messages, .. }) if messages.iter().any(is_target)) {
                    self.copies.forbid(copy.mid);
                }
                self.copies.set_stage(copy.mid, Stage::Lost);
            }
            // Only an erased message matches every body.
            Ok(_) => self.copies.erased(&copy),
            Err(error) if error.code == ErrorCode::MidReuse => self.copies.survived(&copy),
            Err(_) if copy.re.is_some() && copy.body.is_some() => self.copies.set_stage(copy.mid, Stage::LostReply),
            Err(_) => self.copies.set_stage(copy.mid, Stage::Lost),
        }
    }

    fn check(&mut self, now: Now, conversation: ConversationId, frames: &mut Vec<ClientFrame>) {
        let open = self.copies.suspects().filter(|copy| copy.conversation == conversation && copy.stage != Stage::Lost);
        let next = open.max_by_key(|copy| copy.cseq).map(|copy| (copy.mid, question(copy)));
        let Some((mid, command)) = next else {
            let lost = self.copies.take_lost(conversation);
            return self.return_lost(lost);
        };
        if let State::Open(link) = &mut self.state
            && link.capacity() > 0
        {
            let id = link.register(PendingCommand::Check(conversation), now.elapsed);
            self.checks.0.entry(conversation).or_default().asked = Some(mid);
            frames.push(ClientFrame { ack: None, message: ClientMessage::Command { id, command } });
        }
    }
}

/// Asks for the message that a lost one replies to, or else whether the server knows the `mid`.
fn question(copy: &SentCopy) -> Command {
    match copy.re {
        Some(re) if copy.stage == Stage::LostReply => {
            Command::History { conversation: Ok(copy.conversation), page: Page::Before(re.next()), limit: Some(1) }
        }
        _ => Command::Send {
            to: Target::Conversation(Ok(copy.conversation)),
            mid: copy.mid,
            body: Body::copy_checked(b"0"),
            after: None,
            re: Some(NO_MESSAGE),
            files: Vec::new(),
        },
    }
}
