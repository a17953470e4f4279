//! Handles commands: answers some in the gateway, and forwards the rest to their homes.

use cell_protocol::limits::{
    CONVERSATIONS_LIMIT_DEFAULT, CONVERSATIONS_LIMIT_MAX, HISTORY_LIMIT_DEFAULT, HISTORY_LIMIT_MAX, INFLIGHT_MAX,
};
use cell_protocol::{Answer, Command, ConversationRef, ErrorCode, ErrorFrame, Operation, Page, ServerFrame, Target};
use cell_types::planted::{Planted, is_planted};
use cell_types::{ConversationId, DeviceId, Level, Useq};

use super::limits::{ANSWER_MS, INFLIGHT_RETRY_MS, PAGE_BACKLOG_MAX, UNAVAILABLE_RETRY_MS};
use super::manner::Manner;
use super::pending::Accepted;
use super::{Session, Turn};
use crate::counters::CommandKind;
use crate::home::{
    HomeCommand, HomeError, HomePage, HomeTarget, RequestId, ToHome, TraceId, parse_conversations_cursor,
};

const NO_SUCH_CONVERSATION: (ErrorCode, &str) = (ErrorCode::NotFound, "no such conversation");

impl Session {
    pub(super) fn command(&mut self, turn: &mut Turn<'_>, id: u32, command: Command) {
        let (operation, weight) = (command.operation(), command.weight());
        let kind = CommandKind::Client(operation);
        if let (Some(rates), Some(peer)) = (&turn.environment.user_rates, &self.peer)
            && let Err(wait_ms) = rates.take_many(peer.user().clone(), weight, turn.ms())
        {
            let message = "per-user command rate limit exceeded; retry later".to_owned();
            return self.refuse(turn, id, kind, ErrorCode::SlowDown, Some(wait_ms), message);
        }
        if let Command::Watch { users } = command {
            if let Some(peer) = &self.peer
                && let Err(wait_ms) =
                    turn.environment.watch_rates.take_many(peer.user().clone(), self.unwatched(&users), turn.ms())
            {
                let message = "the watch list is changing too often; retry later".to_owned();
                return self.refuse(turn, id, kind, ErrorCode::SlowDown, Some(wait_ms), message);
            }
            turn.counters().command(kind, None);
            return self.watch(turn, id, users);
        }
        if operation == Operation::Ping {
            turn.counters().command(kind, None);
            let answer = Answer::Pong { now: turn.now.wall };
            return self.say(turn, ServerFrame::Answer { id, answer });
        }
        if self.pending.len() >= INFLIGHT_MAX {
            let message = format!("too many commands in flight: the limit is {INFLIGHT_MAX}");
            return self.refuse(turn, id, kind, ErrorCode::SlowDown, Some(INFLIGHT_RETRY_MS), message);
        }
        let Some(peer) = &self.peer else { return };
        let (needed, level) = (command.level(), &turn.environment.level);
        if needed > Level::FIRST && needed > level() {
            let message = format!(
                "this needs feature level {needed}, which the cluster has not activated yet; finalize its upgrade"
            );
            return self.refuse(turn, id, kind, ErrorCode::Unavailable, None, message);
        }
        if operation == Operation::Inline && matches!(self.manner, Manner::Talks) {
            self.is_inline = true;
            self.tell_inline(turn);
            turn.counters().command(kind, None);
            return self.say(turn, ServerFrame::Answer { id, answer: Answer::Done });
        }
        let routed = command.decided_by(peer.user()).map_err(|_| NO_SUCH_CONVERSATION);
        match routed.and_then(|conversation| Ok((conversation, for_home(command, &peer.device)?))) {
            Err((code, message)) => self.refuse(turn, id, kind, code, None, message.to_owned()),
            Ok((conversation, command)) => {
                let pending = self.pending.push(
                    peer.user(),
                    Accepted { id, kind, weight, conversation, command },
                    turn.ms() + ANSWER_MS,
                    turn.now.wall,
                );
                if let Some(tracer) = &turn.environment.tracer {
                    pending.span = tracer.begin(TraceId(peer.hello_nonce, pending.request), operation);
                }
                self.refuse_stranded(turn);
                self.dispatch(turn);
            }
        }
    }

    /// Adds the issue time of this session's token to a write.
    pub(crate) fn dated(&self, message: ToHome, environment: &super::Environment) -> ToHome {
        let is_write = matches!(&message, ToHome::Command { command, .. } if !command.is_query());
        match self.peer.as_ref().filter(|_| is_write && (environment.level)() >= cell_types::Level::SEVENTH) {
            Some(peer) => ToHome::Dated { issued_at: peer.bearer.issued_at, command: Box::new(message) },
            None => message,
        }
    }

    /// Sends all commands that are ready to their homes.
    pub(super) fn dispatch(&mut self, turn: &mut Turn<'_>) {
        if self.is_deferred {
            return;
        }
        let may_page = self.backlog(turn) <= PAGE_BACKLOG_MAX;
        if !may_page {
            self.refuse_pages(turn);
        }
        let Some(peer) = &self.peer else { return };
        self.pending.dispatch(turn.ms(), may_page, |pending, command| {
            let trace = TraceId(peer.hello_nonce, pending.request);
            tracing::debug!(%trace, session = self.id.0, id = pending.id, kind = ?pending.kind, "command forwarded to its home cell");
            let message = ToHome::Command {
                session: self.id,
                trace,
                request: pending.asked_as(),
                user: peer.user().clone(),
                command,
            };
            turn.home(pending.home(), message);
        });
    }

    pub(super) fn answered(&mut self, turn: &mut Turn<'_>, request: RequestId, result: Result<Answer, HomeError>) {
        let Some(request) = self.pending.answered_by(request) else { return };
        if result.as_ref().is_err_and(|error| error.elsewhere) {
            return self.pending.turn_away(request, turn.ms());
        }
        self.pending.note_served(request);
        let is_early = result.as_ref().is_err_and(|error| error.code == ErrorCode::OutOfOrder);
        if is_early && !is_planted(Planted::EarlySendRefused) && self.pending.refuse_as_early(request, turn.ms()) {
            return self.dispatch(turn);
        }
        if self.pending.doubt(request, &result, turn.ms()) {
            return self.dispatch(turn);
        }
        if let Some(peer) = &self.peer {
            let trace = TraceId(peer.hello_nonce, request);
            tracing::debug!(%trace, session = self.id.0, is_ok = result.is_ok(), "command answered");
        }
        // The response is late if its command is not pending: the client has already received an error.
        let Some(mut done) = self.pending.take(request) else { return };
        if let Some(span) = done.span.take() {
            span.end(result.as_ref().err().map(|error| error.code));
        }
        if matches!(done.command, HomeCommand::Admit { .. }) {
            return self.admitted(turn, result);
        }
        // The `watch` command was already counted on arrival.
        if !matches!(done.command, HomeCommand::WatchAs { .. }) {
            turn.counters().command(done.kind, result.as_ref().err().map(|error| error.code));
        }
        if matches!(result, Ok(Answer::Sent { again: false, .. })) {
            while let Some(overtaken) = self.pending.take_overtaken(&done) {
                let message =
                    "the home cell could not accept this command but accepted a later one; resend it".to_owned();
                let retry_ms = Some(UNAVAILABLE_RETRY_MS);
                self.refuse(turn, overtaken.id, overtaken.kind, ErrorCode::Unavailable, retry_ms, message);
            }
        }
        let id = done.id;
        match result {
            Ok(answer) => self.say(turn, ServerFrame::Answer { id, answer: done.for_client(answer) }),
            Err(HomeError { code, retry_ms, message, .. }) => {
                self.say(turn, ServerFrame::Error(ErrorFrame { id: Some(id), code, retry_ms, message }));
            }
        }
        self.dispatch(turn);
    }

    /// Resends the rejected commands, because the same home may be serving a frozen range again. That home has lost
    /// nothing, so the other commands are not resent.
    pub fn ask_again(&mut self, turn: &mut Turn<'_>) {
        self.pending.end_pauses();
        self.dispatch(turn);
    }

    /// Fails the commands that were not answered in time.
    pub(super) fn give_up(&mut self, turn: &mut Turn<'_>) {
        while let Some(pending) = self.pending.expired(turn.ms()) {
            if matches!(pending.command, HomeCommand::Admit { .. }) {
                return self.unavailable(turn);
            }
            let message = "the command timed out; its outcome is unknown".to_owned();
            let retry_ms = Some(UNAVAILABLE_RETRY_MS);
            self.refuse(turn, pending.id, pending.kind, ErrorCode::Unavailable, retry_ms, message);
        }
    }

    /// Fails excess commands for cells that are down, so that they do not use up the limits of a client that also
    /// writes to other cells (ADR 0001).
    pub(super) fn refuse_stranded(&mut self, turn: &mut Turn<'_>) {
        for pending in self.pending.take_stranded(turn.ms(), self.manner.stranded_max(), &*turn.environment.outage) {
            if matches!(pending.command, HomeCommand::Admit { .. }) {
                return self.unavailable(turn);
            }
            if let (Some(rates), Some(peer)) = (&turn.environment.user_rates, &self.peer) {
                rates.give_back(peer.user(), pending.weight);
            }
            let message = "the home cell is not responding; the command's outcome is unknown".to_owned();
            self.refuse(turn, pending.id, pending.kind, ErrorCode::Unavailable, Some(UNAVAILABLE_RETRY_MS), message);
        }
    }

    pub(super) fn refuse(
        &mut self,
        turn: &mut Turn<'_>,
        id: u32,
        kind: CommandKind,
        code: ErrorCode,
        retry_ms: Option<u64>,
        message: String,
    ) {
        turn.counters().command(kind, Some(code));
        self.say(turn, ServerFrame::Error(ErrorFrame { id: Some(id), code, retry_ms, message }));
    }
}

/// Converts a command to the form that a home accepts, or returns its error. The operations of release 0.1.0 keep their
/// dedicated variants, and all later ones are forwarded unchanged.
fn for_home(command: Command, device: &DeviceId) -> Result<HomeCommand, (ErrorCode, &'static str)> {
    match command {
        Command::Send { to: Target::User(user), mid, body, after, re } => {
            Ok(HomeCommand::Send { to: HomeTarget::User(user), mid, body, after, re })
        }
        Command::Send { to: Target::Conversation(conversation), mid, body, after, re } => {
            Ok(HomeCommand::Send { to: HomeTarget::Conversation(known(conversation)?), mid, body, after, re })
        }
        Command::SendFiles { to, mid, body, after, re, files } => {
            let to = match to {
                Target::User(user) => HomeTarget::User(user),
                Target::Conversation(conversation) => HomeTarget::Conversation(known(conversation)?),
            };
            Ok(HomeCommand::SendFiles { to, mid, body, after, re, files })
        }
        Command::Edit { mid, conversation, cseq, body } => {
            Ok(HomeCommand::Edit { conversation: known(conversation)?, cseq, mid, body })
        }
        Command::Delete { conversation, cseq } => Ok(HomeCommand::Delete { conversation: known(conversation)?, cseq }),
        Command::React { conversation, cseq, reaction, on } => {
            Ok(HomeCommand::React { conversation: known(conversation)?, cseq, reaction, on })
        }
        Command::History { conversation, page, limit } => Ok(HomeCommand::History {
            conversation: known(conversation)?,
            page: home_page(page),
            limit: clamp(limit, HISTORY_LIMIT_DEFAULT, HISTORY_LIMIT_MAX),
        }),
        Command::Conversations { cursor, limit } => Ok(HomeCommand::Conversations {
            after: place(cursor)?,
            limit: clamp(limit, CONVERSATIONS_LIMIT_DEFAULT, CONVERSATIONS_LIMIT_MAX),
        }),
        Command::Read { conversation, upto } => Ok(HomeCommand::Read { conversation: known(conversation)?, upto }),
        Command::MakeGroup { mid, name, users, history } => Ok(HomeCommand::MakeGroup { mid, name, users, history }),
        Command::AddMembers { mid, conversation, users } => {
            Ok(HomeCommand::AddMembers { conversation: known(conversation)?, mid, users })
        }
        Command::RemoveMembers { mid, conversation, users } => {
            Ok(HomeCommand::RemoveMembers { conversation: known(conversation)?, mid, users })
        }
        Command::Leave { mid, conversation } => Ok(HomeCommand::Leave { conversation: known(conversation)?, mid }),
        Command::ChangeRole { mid, conversation, user, role } => {
            Ok(HomeCommand::ChangeRole { conversation: known(conversation)?, mid, user, role })
        }
        Command::Members { conversation, cursor } => {
            Ok(HomeCommand::Members { conversation: known(conversation)?, after: place(cursor)?.map(Useq::get) })
        }
        Command::Receipts { conversation, cseq, cursor } => {
            Ok(HomeCommand::Receipts { conversation: known(conversation)?, cseq, after: place(cursor)?.map(Useq::get) })
        }
        Command::RegisterPush(registration) => {
            Ok(HomeCommand::RegisterPush { device: device.clone(), registration: Some(registration) })
        }
        Command::UnregisterPush => Ok(HomeCommand::RegisterPush { device: device.clone(), registration: None }),
        Command::Block { user, on } => Ok(HomeCommand::Block { user, on }),
        Command::Hide { conversation, cseq } => Ok(HomeCommand::Hide { conversation: known(conversation)?, cseq }),
        Command::Arrange { conversation, mute_until, archived } => {
            Ok(HomeCommand::Arrange { conversation: known(conversation)?, mute_until, archived })
        }
        Command::SetTimer { conversation, ttl } => {
            Ok(HomeCommand::SetTimer { conversation: known(conversation)?, ttl })
        }
        Command::ShowPresence { to } => Ok(HomeCommand::ShowPresence { to }),
        Command::Inline => Err((ErrorCode::BadRequest, "`inline` needs a WebSocket")),
        Command::Ping | Command::Watch { .. } => Err((ErrorCode::BadRequest, "this command is handled by the gateway")),
        later => Ok(HomeCommand::Operation(later)),
    }
}

fn known(conversation: ConversationRef) -> Result<ConversationId, (ErrorCode, &'static str)> {
    conversation.map_err(|_| NO_SUCH_CONVERSATION)
}

/// Parses a cursor into the position where the last page ended.
fn place(cursor: Option<String>) -> Result<Option<Useq>, (ErrorCode, &'static str)> {
    let Some(text) = cursor else { return Ok(None) };
    let place = parse_conversations_cursor(&text);
    place.map(Some).ok_or((ErrorCode::BadRequest, "invalid cursor: use one returned by the server"))
}

fn home_page(page: Page) -> HomePage {
    match page {
        Page::Newest => HomePage::Newest,
        Page::Before(cseq) => HomePage::Before(cseq),
        Page::After(cseq) => HomePage::After(cseq),
        Page::Around(cseq) => HomePage::Around(cseq),
        Page::Since(eseq) => HomePage::Since(eseq),
    }
}

fn clamp(limit: Option<u64>, default: u64, max: u64) -> u32 {
    u32::try_from(limit.unwrap_or(default).clamp(1, max)).expect("limits of pages are small")
}
