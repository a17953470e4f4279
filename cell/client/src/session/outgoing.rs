//! Builds outgoing frames (queries, pulls, sends, acks and keepalives) and batches them into messages.

use cell_protocol::limits::HISTORY_LIMIT_MAX;
use cell_protocol::{ClientFrame, ClientMessage, Command, Page, write_client};
use cell_types::Useq;

use super::changes::Changes;
use super::io::{Now, Output};
use super::link::{ACK_BATCH_LEN, ACK_DELAY_MAX, Link, PendingCommand, Phase};
use super::{Session, State, attached};
use crate::error::{Error, SendFailure};
use crate::store::Record;
use crate::target::SendTarget;

/// The size limit of a message that batches several frames: a few segments at most, and far below every frame limit.
const MESSAGE_LEN: usize = 16 * 1024;

/// Room for `"a":<u64>` in a frame.
const ACK_FIELD_LEN: usize = 32;

impl Session {
    /// Returns everything that can be sent now, as text messages. What must be persisted first is added to `records`.
    pub(super) fn flush(&mut self, now: Now) -> Vec<String> {
        let mut frames = Vec::new();
        self.flush_typing(&mut frames);
        self.flush_queries(now, &mut frames);
        self.flush_pulls(now, &mut frames);
        self.flush_checks(now, &mut frames);
        self.flush_sends(now, &mut frames);
        self.flush_ping(now, &mut frames);
        self.save_sends();
        self.flush_ack(now, &mut frames);
        // A snapshot and a `hello` count as acks: none follows them.
        let follows_ack = matches!(&self.state, State::Open(link) if link.ack_due.is_some());
        let is_acked = frames.iter().any(|frame| frame.ack.is_some());
        self.save_cursor(is_acked || (self.position.is_unsaved() && !follows_ack));
        match &mut self.state {
            State::Open(link) if !frames.is_empty() => {
                link.last_sent_at = now.elapsed;
                Self::join(&frames, MESSAGE_LEN.min(frame_limit(link)))
            }
            _ => Vec::new(),
        }
    }

    fn flush_queries(&mut self, now: Now, frames: &mut Vec<ClientFrame>) {
        while let (State::Open(link), Some(user)) = (&mut self.state, &self.user)
            && link.is_welcomed()
            && link.capacity() > 0
        {
            let changes = Changes::pending_in(&self.queries, user);
            let waits = |turn, command: &Command| changes.hold_query(turn, command, &self.sends);
            let Some(turn) = self.queries.next(user, now.elapsed, waits) else { return };
            let Some(command) = self.queries.dispatch(turn) else { return };
            match frame_for(link, PendingCommand::Query(turn), command, now) {
                Some(frame) => frames.push(frame),
                None => self.answer_query(turn, Err(Error::TooLarge)),
            }
        }
    }

    /// Pulls the announced messages of large groups, no faster than the application takes them.
    fn flush_pulls(&mut self, now: Now, frames: &mut Vec<ClientFrame>) {
        let State::Open(link) = &mut self.state else { return };
        // Before the snapshot, the client does not know what is missing.
        let is_open = matches!(link.phase, Phase::Replaying | Phase::Live);
        while is_open && link.capacity() > 0 && self.feed.wants_pages() {
            let Some((conversation, since)) = self.pulls.next(now.elapsed) else { return };
            let id = link.register(PendingCommand::Pull(conversation), now.elapsed);
            let (page, limit) = (Page::Since(since), Some(HISTORY_LIMIT_MAX));
            let command = Command::History { conversation: Ok(conversation), page, limit };
            frames.push(ClientFrame { ack: None, message: ClientMessage::Command { id, command } });
            // A server that announces no features does not know `inline`.
            if !link.has_requested_inline && link.capacity() > 0 && !self.features.is_empty() {
                link.has_requested_inline = true;
                let id = link.register(PendingCommand::Inline, now.elapsed);
                frames
                    .push(ClientFrame { ack: None, message: ClientMessage::Command { id, command: Command::Inline } });
            }
        }
    }

    fn flush_sends(&mut self, now: Now, frames: &mut Vec<ClientFrame>) {
        let (mut too_large, suspect) = (Vec::new(), self.suspect_conversations());
        match (&mut self.state, &self.user) {
            // Sends wait for `live`, so that unacknowledged ones are sent first.
            (State::Open(link), Some(user)) if link.phase == Phase::Live => {
                let changes = Changes::pending_in(&self.queries, user);
                let is_suspect = |to: &SendTarget| suspect.iter().any(|conversation| to.is(*conversation, user));
                let waits = |turn, to: &SendTarget| changes.hold_send(turn, to) || is_suspect(to);
                for outgoing in self.sends.next_batch(now, link.send_capacity(), waits, &mut self.records) {
                    let mid = outgoing.send.mid;
                    let command = attached::command(outgoing.send, outgoing.after);
                    match frame_for(link, PendingCommand::Send(mid), command, now) {
                        Some(frame) => frames.push(frame),
                        None => too_large.push(mid),
                    }
                }
            }
            _ => return,
        }
        for mid in too_large {
            if let Some(entry) = self.sends.remove(mid) {
                self.fail(entry, SendFailure::TooLarge);
            }
        }
    }

    /// Typing notifications precede the message that was being typed. They are never kept for a later connection, where
    /// they would be stale.
    fn flush_typing(&mut self, frames: &mut Vec<ClientFrame>) {
        let typing = std::mem::take(&mut self.typing).into_iter();
        let signals = std::mem::take(&mut self.signals).into_iter();
        if matches!(&self.state, State::Open(link) if link.is_welcomed()) {
            let frame = |id| ClientFrame { ack: None, message: ClientMessage::Typing { conversation: Ok(id) } };
            frames.extend(typing.map(frame));
            frames.extend(signals.map(|(id, data)| ClientFrame {
                ack: None,
                message: ClientMessage::Signal { conversation: Ok(id), data },
            }));
        }
    }

    /// Pings a server that is not responding.
    fn flush_ping(&mut self, now: Now, frames: &mut Vec<ClientFrame>) {
        let State::Open(link) = &mut self.state else { return };
        if link.ping_at().is_some_and(|at| at <= now.elapsed) {
            let id = link.ping(now.elapsed);
            frames.push(ClientFrame { ack: None, message: ClientMessage::Command { id, command: Command::Ping } });
        }
    }

    /// Persists new sends. Those that are being transmitted now already carry the time of that first attempt.
    pub(super) fn save_sends(&mut self) {
        let unsaved = self.sends.unsaved();
        let mut in_outbox = Vec::new();
        for (send, request) in unsaved {
            in_outbox.extend(request.map(|request| Output::InOutbox { request, mid: send.mid }));
            self.records.push(Record::Send(send));
        }
        // `InOutbox` must precede any result of the same send.
        self.outputs.splice(..0, in_outbox);
    }

    /// Piggybacks the ack on another frame. An ack is sent alone only when many events are due, or after its delay.
    fn flush_ack(&mut self, now: Now, frames: &mut Vec<ClientFrame>) {
        let cursor = self.position.resume().map(|cursor| cursor.useq);
        let State::Open(link) = &mut self.state else { return };
        if !link.is_welcomed() {
            return;
        }
        let ack = due_ack(link, cursor);
        let is_keepalive_due = link.keepalive_at() <= now.elapsed;
        if ack.is_none() {
            link.ack_due = None;
        }
        if let Some(ack) = ack {
            let due = *link.ack_due.get_or_insert(now.elapsed + ACK_DELAY_MAX);
            if frames.is_empty() && (due <= now.elapsed || ack.get() - link.acked.get() >= ACK_BATCH_LEN) {
                frames.push(ClientFrame { ack: None, message: ClientMessage::Ack });
            }
        }
        if frames.is_empty() && is_keepalive_due {
            frames.push(ClientFrame { ack: None, message: ClientMessage::KeepAlive });
        }
        if let (Some(ack), Some(frame)) = (ack, frames.first_mut()) {
            frame.ack = Some(ack);
            (link.acked, link.ack_due) = (ack, None);
        }
    }

    /// The ack that is due when the application closes the session.
    pub(super) fn final_ack(&mut self, now: Now) -> Option<String> {
        self.save_cursor(true);
        let cursor = self.position.resume().map(|cursor| cursor.useq);
        let State::Open(link) = &mut self.state else { return None };
        let ack = due_ack(link, cursor).filter(|_| link.is_welcomed())?;
        (link.acked, link.last_sent_at) = (ack, now.elapsed);
        Some(Self::write(&ClientFrame { ack: Some(ack), message: ClientMessage::Ack }))
    }

    /// Persists the cursor before the ack lets the server trim the entries below it.
    fn save_cursor(&mut self, is_acked: bool) {
        if !self.config.keep_cursor || !(is_acked || self.group_positions.is_due()) {
            return;
        }
        let groups = self.group_positions.unsaved();
        if !groups.is_empty() {
            // Group positions come first: one that is ahead of the cursor is harmless, but one that is behind it causes
            // duplicates.
            self.records.push(Record::Groups(groups));
        }
        if is_acked && let Some(taken) = self.position.unsaved() {
            self.records.push(Record::Cursor(taken));
        }
    }

    pub(super) fn write(frame: &ClientFrame) -> String {
        let mut line = Vec::new();
        write_client(frame, &mut line);
        String::from_utf8(line).expect("frames are JSON, which is UTF-8")
    }

    fn join(frames: &[ClientFrame], len_max: usize) -> Vec<String> {
        let mut messages: Vec<String> = Vec::new();
        for frame in frames {
            let line = Self::write(frame);
            match messages.last_mut() {
                Some(message) if message.len() + 1 + line.len() <= len_max => {
                    message.push('\n');
                    message.push_str(&line);
                }
                _ => messages.push(line),
            }
        }
        messages
    }
}

/// The position to ack: taken, not acked yet, and received on this connection.
fn due_ack(link: &Link, cursor: Option<Useq>) -> Option<Useq> {
    // Entries of an earlier connection count only once this one has sent them again.
    cursor.map(|cursor| cursor.min(link.received)).filter(|ack| *ack > link.acked)
}

/// Registers a command and returns its frame. Returns `None`, and registers nothing, if the frame is so large that the
/// server would close the connection permanently.
fn frame_for(link: &mut Link, kind: PendingCommand, command: Command, now: Now) -> Option<ClientFrame> {
    let id = link.register(kind, now.elapsed);
    let frame = ClientFrame { ack: None, message: ClientMessage::Command { id, command } };
    if Session::write(&frame).len() + ACK_FIELD_LEN > frame_limit(link) {
        link.complete(id);
        return None;
    }
    Some(frame)
}

fn frame_limit(link: &Link) -> usize {
    usize::try_from(link.limits.frame).unwrap_or(usize::MAX)
}
