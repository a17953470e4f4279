//! Handles the frames that a server sends.

use cell_protocol::{
    Answer, Conversation, ErrorCode, ErrorFrame, Event, EventKind, Message, PageMore, ServerFrame, Snapshot, Welcome,
    WhyFresh, parse_server, split_lines,
};
use cell_types::{ConversationId, ConversationKind, Eseq, MessageId, Timestamp, Useq};

use super::copies::Source;
use super::feed::MailboxOffset;
use super::group_positions::Until;
use super::io::{Now, Output, Sent};
use super::link::{Link, PendingCommand, Phase};
use super::position::Arrival;
use super::sends::Entry;
use super::{Session, State};
use crate::error::{Error, SendFailure, StopReason};

use crate::store::Record;
use crate::update::Update;

/// A snapshot is read before the welcome is written, and cells' clocks differ slightly.
const SNAPSHOT_AGE_MAX_MS: u64 = 2_000;

/// Only a revocation or an erasure has this text.
const REVOKED: &str = "the token was revoked";

impl Session {
    pub(super) fn text(&mut self, now: Now, text: &str) {
        for line in split_lines(text) {
            // A frame may close the connection. The frames after it are then ignored.
            let State::Open(link) = &mut self.state else { return };
            link.record_received(now.elapsed);
            match parse_server(line) {
                Ok(frame) => self.frame(now, frame),
                Err(error) => {
                    tracing::warn!(%error, "the server sent an invalid frame");
                    self.disconnect(now, "the server sent an invalid frame");
                }
            }
        }
        if matches!(&self.state, State::Open(link) if link.phase == Phase::Live) {
            self.copies.heard();
        }
    }

    fn frame(&mut self, now: Now, frame: ServerFrame) {
        match frame {
            ServerFrame::KeepAlive | ServerFrame::Unknown => {}
            ServerFrame::Welcome(welcome) => self.welcome(now, welcome),
            ServerFrame::Snapshot(snapshot) => self.snapshot(now, snapshot),
            ServerFrame::Event(event) => self.event(now, event),
            ServerFrame::Live { head } => self.live(now, head),
            ServerFrame::Answer { id, answer } => self.answer(now, id, answer),
            ServerFrame::Error(error) => self.error(now, error),
            ServerFrame::Typing { conversation, from } => {
                self.feed.push_status(Update::Typing { conversation, from });
            }
            ServerFrame::Transient { conversation, frame } => {
                self.feed.push_status(Update::Transient { conversation, frame })
            }
            ServerFrame::Presence { users } => self.feed.push_status(Update::Presence { users }),
            ServerFrame::GoAway { after_ms, url, why: _ } => {
                if let Some(link) = self.link() {
                    link.reconnect_at = Some(now.elapsed.saturating_add(std::time::Duration::from_millis(after_ms)));
                }
                if let Some(url) = url {
                    self.addresses.hint(url);
                }
            }
        }
    }

    fn link(&mut self) -> Option<&mut Link> {
        match &mut self.state {
            State::Open(link) => Some(link),
            _ => None,
        }
    }

    fn welcome(&mut self, now: Now, welcome: Welcome) {
        let Some(link) = self.link() else { return };
        let is_resumed = welcome.fresh.is_none();
        let is_same = link.resume.as_ref().is_some_and(|resume| resume.ep == welcome.ep);
        if link.is_welcomed() || (is_resumed && !is_same) {
            return self.disconnect(now, "the server's welcome does not match the hello");
        }
        link.welcome(&welcome);
        let expected = self.config.user.as_ref().or(self.user.as_ref());
        if let Some(expected) = expected.filter(|expected| **expected != welcome.user).cloned() {
            return self.stop(StopReason::WrongUser { expected, got: welcome.user });
        }
        if self.user.is_none() {
            self.records.push(Record::User(welcome.user.clone()));
            self.user = Some(welcome.user.clone());
        }
        self.features = welcome.features.unwrap_or_default();
        self.tokens.set_resume(welcome.resume_token);
        self.feed.push_status(Update::Connected { user: welcome.user });
    }

    fn snapshot(&mut self, now: Now, snapshot: Snapshot) {
        let Some(link) = self.link() else { return };
        let Phase::Resetting { ep, why, at } = std::mem::replace(&mut link.phase, Phase::Replaying) else {
            return self.disconnect(now, "the server sent an unexpected snapshot");
        };
        (link.received, link.acked, link.ack_due) = (snapshot.at, snapshot.at, None);
        self.copies.snapshot(&ep);
        let (offset, why) = self.position.start_from(ep, snapshot.at, why);
        if why == WhyFresh::Epoch {
            // History was rewritten, so sequence numbers may have been reused.
            self.pulls.forget_groups();
            self.group_positions.forget();
            self.persist_groups([Record::NoGroups]);
        }
        let since = at.as_millis().saturating_sub(SNAPSHOT_AGE_MAX_MS);
        let records = self.pulls.reset(snapshot.next.as_ref().map(|_| Timestamp::from_millis(since)));
        self.persist_groups(records);
        self.group_positions.reset();
        snapshot.conversations.iter().for_each(|view| self.register_conversation(view, offset));
        let conversations = snapshot.conversations;
        for message in conversations.iter().flat_map(|conversation| &conversation.last) {
            self.complete_own_send(message, Source::Page);
        }
        let (at, next, shown_to) = (snapshot.at, snapshot.next, snapshot.shown_to);
        self.reset(Update::Reset { why, at, conversations, next, shown_to }, offset);
    }

    fn event(&mut self, now: Now, event: Event) {
        let Some(link) = self.link() else { return };
        if !matches!(link.phase, Phase::Replaying | Phase::Live) {
            return self.disconnect(now, "the server sent an event before the snapshot");
        }
        link.received = link.received.max(event.useq);
        match self.position.arrive(&event) {
            Arrival::Duplicate => {}
            Arrival::Gap => self.disconnect(now, "an event is missing"),
            Arrival::Next(offset) => self.deliver(event.kind, offset),
        }
    }

    fn deliver(&mut self, kind: EventKind, offset: MailboxOffset) {
        self.copies.observe(&kind, self.user.as_ref());
        let event = match kind {
            EventKind::Message(message) => {
                let is_emitted = self.pulls.may_emit(&message, offset);

                self.complete_own_send(&message, Source::Event);
                if is_emitted && message.conversation.kind() == ConversationKind::Group {
                    let position = self.pulls.emitted(message.conversation);
                    self.group_positions.push(message.conversation, position, Until::Mailbox(offset));
                } else if !is_emitted {
                    self.record_owed(message.conversation);
                }
                is_emitted.then_some(Update::Message(message))
            }
            EventKind::Read { conversation, user, upto } => Some(Update::Read { conversation, user, upto }),
            EventKind::Delivered { conversation, user, upto } => Some(Update::Delivered { conversation, user, upto }),
            EventKind::Conversation(conversation) => {
                self.register_conversation(&conversation, offset);
                Some(Update::Conversation(conversation))
            }
            EventKind::Member { conversation, user, change, role, by, ts } => {
                Some(Update::Member { conversation, user, change, role, by, ts })
            }
            EventKind::InlineHead { conversation, cseq, eseq, since, mut messages } => {
                self.deliver(EventKind::Head { conversation, cseq, eseq }, offset);
                if self.feed.wants_pages() && self.pulls.accepts_inline(conversation, since, offset) {
                    // A page may already have delivered the first ones.
                    let emitted = self.pulls.emitted(conversation).cseq;
                    messages.retain(|message| message.cseq > emitted);
                    self.emit_page(conversation, messages, eseq, false);
                }
                return;
            }
            EventKind::Head { conversation, cseq, eseq } => {
                if !self.feed.is_stream_dropped() {
                    self.pulls.head(conversation, (cseq, eseq), offset);
                    self.record_owed(conversation);
                }
                Some(Update::Head { conversation, cseq })
            }
            EventKind::Edited { conversation, cseq, rev, body, ts } => {
                Some(Update::Edited { conversation, cseq, rev, body, ts })
            }
            EventKind::Deleted { conversation, cseq, rev, ts } => Some(Update::Deleted { conversation, cseq, rev, ts }),
            EventKind::Reacted { conversation, cseq, user, reaction, on } => {
                Some(Update::Reacted { conversation, cseq, user, reaction, on })
            }
            EventKind::Unknown => None,
            EventKind::Annotated { conversation, cseq, meta } => Some(Update::Annotated { conversation, cseq, meta }),
            EventKind::State(conversation) => Some(Update::State(conversation)),
            EventKind::Blocked { user, on } => Some(Update::Blocked { user, on }),
            EventKind::Hidden { conversation, cseq } => Some(Update::Hidden { conversation, cseq }),
            EventKind::Arranged { conversation, mute_until, archived, marked, notify } => {
                Some(Update::Arranged { conversation, mute_until, archived, marked, notify })
            }
            EventKind::Timer { conversation, ttl, by, ts } => Some(Update::Timer { conversation, ttl, by, ts }),
            EventKind::Shown { to } => Some(Update::Shown { to }),
            EventKind::Notice(notice) => Some(Update::Notice(notice)),
        };
        self.feed.push_mailbox(event, offset);
        self.advance_cursor();
    }

    /// Registers a conversation of the user. For a group, only messages after its current head count as new.
    fn register_conversation(&mut self, conversation: &Conversation, offset: MailboxOffset) {
        if let Some(position) = self.pulls.register(conversation) {
            self.group_positions.push(conversation.id, position, Until::Mailbox(offset));
        }
    }

    /// The user's own message in the mailbox completes its send, even if the `ok` was lost.
    fn complete_own_send(&mut self, message: &Message, source: Source) {
        if self.user.as_ref() != Some(&message.from) {
            return;
        }
        if let Some(mid) = message.mid {
            self.sent(Sent { mid, conversation: message.conversation, cseq: message.cseq, ts: message.ts });
        }
        self.copies.seen(message, source);
    }

    fn live(&mut self, now: Now, head: Useq) {
        let seen = self.position.received();
        let Some(link) = self.link() else { return };
        match link.phase {
            Phase::Replaying if seen >= head => {}
            Phase::Live => return,
            _ => return self.disconnect(now, "the server reported the session as live before sending all events"),
        }
        link.phase = Phase::Live;
        self.backoff.reset();
        self.feed.push_status(Update::Live);
    }

    fn answer(&mut self, now: Now, id: u32, answer: Answer) {
        match self.link().and_then(|link| link.complete(id)) {
            Some(PendingCommand::Send(mid)) => match answer {
                Answer::Sent { conversation, cseq, ts, again: _ } => self.sent(Sent { mid, conversation, cseq, ts }),
                _ => tracing::warn!(%mid, "the server sent an unexpected response to a send"),
            },

            Some(PendingCommand::Query(turn)) => self.answer_query(turn, Ok(answer)),
            Some(PendingCommand::Pull(conversation)) => self.handle_page(now, conversation, answer),
            Some(PendingCommand::Check(conversation)) => self.checked(now, conversation, Ok(answer)),
            Some(PendingCommand::Ping | PendingCommand::Inline) => {}
            // The query has timed out.
            None => {}
        }
    }

    /// Handles a page that was pulled after a large group's `head`.
    fn handle_page(&mut self, now: Now, conversation: ConversationId, answer: Answer) {
        let Answer::Page { messages, more: PageMore::Since { more, eseq }, .. } = answer else {
            tracing::warn!(%conversation, "the server sent an unexpected response to a pull");
            return self.handle_failed_pull(now, conversation, None);
        };
        if self.pulls.rewinds(conversation, &messages) {
            return;
        }
        self.emit_page(conversation, messages, eseq, more);
        if more && !self.pulls.continue_paging(conversation) {
            tracing::warn!(%conversation, "the server reported more events but returned none");
            self.handle_failed_pull(now, conversation, None);
        }
    }

    /// Passes a large group's messages to the application. They cover the events up to `eseq`.
    fn emit_page(&mut self, conversation: ConversationId, messages: Vec<Message>, eseq: Eseq, more: bool) {
        for event in self.pulls.page(conversation, messages, eseq) {
            if let Update::Message(message) | Update::Changed(message) = &event {
                self.complete_own_send(message, Source::Page);
            }
            self.feed.push_pulled(event);
        }
        if !(more && self.pulls.is_in_history(conversation)) {
            let until = self.pulls.until(conversation, self.feed.pulled());
            self.group_positions.push(conversation, self.pulls.emitted(conversation), until);
        }
        if !more {
            self.pulls.finish(conversation, self.feed.pulled());
            self.advance_cursor();
        }
    }

    fn handle_failed_pull(&mut self, now: Now, conversation: ConversationId, error: Option<&ErrorFrame>) {
        let owed = self.pulls.refused(conversation, error, now.elapsed, &mut self.rng);
        self.persist_groups(owed);
        self.advance_cursor();
    }

    /// Records that a group in backoff still has messages to pull, so that no ack waits for it.
    fn record_owed(&mut self, group: ConversationId) {
        let owed = self.pulls.record_owed(group);
        self.persist_groups(owed);
    }

    /// Persists group records only with a cursor. Without one, the next run starts from a snapshot and does not need
    /// them.
    fn persist_groups(&mut self, records: impl IntoIterator<Item = Record>) {
        if self.config.keep_cursor {
            self.records.extend(records);
        }
    }

    fn error(&mut self, now: Now, error: ErrorFrame) {
        let Some(id) = error.id else {
            if error.code == ErrorCode::Token && error.message.starts_with(REVOKED) {
                self.forget_copies();
            }
            if matches!(error.code, ErrorCode::Token | ErrorCode::Banned)
                && let Some(link) = self.link()
            {
                let is_banned = error.code == ErrorCode::Banned;
                link.token_refused = Some(if is_banned {
                    StopReason::Banned
                } else {
                    StopReason::TokenRefused { message: error.message }
                });
            } else {
                tracing::warn!(code = error.code.name(), message = error.message, "the server rejected a frame");
            }
            return;
        };
        match self.link().and_then(|link| link.complete(id)) {
            Some(PendingCommand::Send(mid)) if error.code.is_temporary() => {
                self.sends.refused_temporarily(mid, &error, now, &mut self.rng);
                self.expire_old_sends(now);
            }
            Some(PendingCommand::Send(mid)) => self.refused(mid, error),
            Some(PendingCommand::Query(turn)) => {
                if !self.queries.retry(turn, &error, now.elapsed, &mut self.rng) {
                    self.answer_query(turn, Err(Error::Refused(error)));
                }
            }
            Some(PendingCommand::Pull(conversation)) => self.handle_failed_pull(now, conversation, Some(&error)),
            Some(PendingCommand::Check(conversation)) => self.checked(now, conversation, Err(error)),
            Some(PendingCommand::Ping | PendingCommand::Inline) | None => {}
        }
    }

    /// Completes a send that is durable on a quorum.
    fn sent(&mut self, sent: Sent) {
        let Some(entry) = self.sends.accepted(sent.mid) else { return };
        self.copies.keep(&entry.send, sent);
        self.records.push(Record::Done(sent.mid));
        match entry.request {
            Some(request) => self.outputs.push(Output::Sent { request, result: Ok(sent) }),
            None => self.feed.push_outcome(Update::Sent(sent)),
        }
    }

    fn refused(&mut self, mid: MessageId, error: ErrorFrame) {
        if let Some(entry) = self.sends.remove(mid) {
            self.fail(
                entry,
                SendFailure::Refused { code: error.code, name: error.name.into_owned(), message: error.message },
            );
        }
    }

    /// Reports a send that was refused or has expired, both to the waiting caller and as an event.
    pub(super) fn fail(&mut self, entry: Entry, why: SendFailure) {
        let Entry { send, request, .. } = entry;
        // If a restore had lost it, its copy stays until the application has taken the failure.
        self.copies.forbid(send.mid);
        self.records.push(Record::Done(send.mid));
        if let Some(request) = request {
            self.outputs.push(Output::Sent { request, result: Err(Error::Send(why.clone())) });
        }
        self.feed.push_outcome(Update::SendFailed { mid: send.mid, to: send.to, why });
    }
}
