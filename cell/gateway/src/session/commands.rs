//! Handles commands: answers some in the gateway, and forwards the rest to their homes.

use cell_protocol::limits::INFLIGHT_MAX;
use cell_protocol::{Answer, Command, ErrorCode, ErrorFrame, Failure, Operation, ServerFrame};
use cell_types::planted::{Planted, is_planted};
use cell_types::{DeviceId, Level};

use super::limits::{COMMAND_TIMEOUT_MS, INFLIGHT_RETRY_MS, PAGE_BACKLOG_MAX, UNAVAILABLE_RETRY_MS};
use super::pending::NewCommand;
use super::transport::Transport;
use super::{Session, Turn};
use crate::counters::CommandKind;
use crate::home::{HomeCommand, RequestId, ToHome, TraceId};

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
            return self.send_frame(turn, ServerFrame::Answer { id, answer });
        }
        if self.pending.len() >= INFLIGHT_MAX {
            let message = format!("too many commands in flight: the limit is {INFLIGHT_MAX}");
            return self.refuse(turn, id, kind, ErrorCode::SlowDown, Some(INFLIGHT_RETRY_MS), message);
        }
        let (needed, level) = (command.level(), &turn.environment.level);
        if needed > Level::OLDEST && needed > level() {
            let message = format!(
                "this needs feature level {needed}, which the cluster has not activated yet; finalize its upgrade"
            );
            return self.refuse(turn, id, kind, ErrorCode::Unavailable, None, message);
        }
        if operation == Operation::Inline && matches!(self.transport, Transport::WebSocket) {
            self.is_inline = true;
            self.send_inline(turn);
            turn.counters().command(kind, None);
            return self.send_frame(turn, ServerFrame::Answer { id, answer: Answer::Done });
        }
        match command {
            Command::View { conversation, on: false } => {
                conversation.into_iter().for_each(|room| self.end_view(turn, room));
                turn.counters().command(kind, None);
                return self.send_frame(turn, ServerFrame::Answer { id, answer: Answer::Done });
            }
            Command::View { conversation: Ok(room), .. } => {
                if let Err(error) = self.begin_view(turn, room) {
                    return self.refuse(turn, id, kind, error.code, None, error.message);
                }
            }
            _ => {}
        }
        let Some(peer) = &self.peer else { return };
        let routed = command.decided_by(peer.user()).map_err(Failure::from);
        match routed.and_then(|conversation| Ok((conversation, self.as_viewer(for_home(command, &peer.device)?)))) {
            Err(error) => self.refuse(turn, id, kind, error.code, None, error.message),
            Ok((conversation, command)) => {
                let pending = self.pending.push(
                    peer.user(),
                    NewCommand { id, kind, weight, conversation, command },
                    turn.ms() + COMMAND_TIMEOUT_MS,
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
                request: pending.wire_id(),
                user: peer.user().clone(), issued_at: (!command.is_query()).then_some(peer.bearer.issued_at), command };
            turn.home(pending.home(), message);
        });
    }

    pub(super) fn on_response(&mut self, turn: &mut Turn<'_>, request: RequestId, result: Result<Answer, Failure>) {
        let result = result.map_err(|failure| Failure { code: failure.code.for_clients(), ..failure });
        let Some(request) = self.pending.request_for(request) else { return };
        if result.as_ref().is_err_and(|error| error.is_misrouted) {
            return self.pending.retry_misrouted(request, turn.ms());
        }
        self.pending.record_served(request);
        let is_early = result.as_ref().is_err_and(|error| error.code == ErrorCode::OutOfOrder);
        if is_early && !is_planted(Planted::EarlySendRefused) && self.pending.refuse_as_early(request, turn.ms()) {
            return self.dispatch(turn);
        }
        if self.pending.recheck_membership(request, &result, turn.ms()) {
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
            return self.on_admission(turn, result);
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
            Ok(answer @ Answer::Viewing { .. }) => {
                self.send_frame(turn, ServerFrame::Answer { id, answer: answer.clone() });
                self.confirm_view(turn, &answer);
            }
            Ok(answer) => self.send_frame(turn, ServerFrame::Answer { id, answer: done.for_client(answer) }),
            Err(Failure { code, retry_ms, message, .. }) => {
                self.send_frame(turn, ServerFrame::Error(ErrorFrame::new(Some(id), code, retry_ms, message)));
                self.end_refused_views(turn);
            }
        }
        self.dispatch(turn);
    }

    /// Resends the rejected commands, because the same home may be serving a frozen range again. That home has lost
    /// nothing, so the other commands are not resent.
    pub fn retry_misrouted(&mut self, turn: &mut Turn<'_>) {
        self.pending.skip_retry_delays();
        self.dispatch(turn);
    }

    /// Fails the commands that were not answered in time.
    pub(super) fn expire_commands(&mut self, turn: &mut Turn<'_>) {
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
        for pending in self.pending.take_stranded(turn.ms(), self.transport.stranded_max(), &*turn.environment.outage) {
            if matches!(pending.command, HomeCommand::Admit { .. }) {
                return self.unavailable(turn);
            }
            if let (Some(rates), Some(peer)) = (&turn.environment.user_rates, &self.peer) {
                rates.refund(peer.user(), pending.weight);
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
        self.end_refused_views(turn);
        self.send_frame(turn, ServerFrame::Error(ErrorFrame::new(Some(id), code, retry_ms, message)));
    }
}

/// The command as a home takes it, or the error that answers it.
fn for_home(command: Command, device: &DeviceId) -> Result<HomeCommand, Failure> {
    let register = |registration| Ok(HomeCommand::RegisterPush { device: device.clone(), registration });
    match command {
        Command::RegisterPush(registration) => register(Some(registration)),
        Command::UnregisterPush => register(None),
        Command::Inline => Err(Failure::new(ErrorCode::BadRequest, "`inline` needs a WebSocket")),
        Command::Conversations { ref cursor, .. }
        | Command::Members { ref cursor, .. }
        | Command::Receipts { ref cursor, .. } => {
            crate::home::parse_cursor(cursor.as_deref())?;
            Ok(HomeCommand::Client(command))
        }
        command => Ok(HomeCommand::Client(command)),
    }
}
