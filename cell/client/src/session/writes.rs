//! The life of a write other than a send: it is stored with a `mid`, and leaves the store with its final answer.

use cell_protocol::{Answer, Command, ErrorCode};
use cell_types::ConversationId;

use super::Session;
use super::io::{Now, Output, RequestId, Turn};
use super::queries::{QUERY_TIME_MAX, Query, WRITES_MAX, lane};
use crate::error::{Error, SendFailure};
use crate::store::{Content, Record, SavedWrite};
use crate::update::Update;

impl Session {
    pub(super) fn queue_write(&mut self, now: Now, request: RequestId, mut command: Command) {
        let is_full = self.queries.writes() >= WRITES_MAX || self.feed.outcomes() >= super::OUTBOX_LEN_MAX;
        if let Some(error) = self.stopped().or(is_full.then_some(Error::OutboxFull)) {
            return self.outputs.push(Output::Answer { request, result: Err(error) });
        }
        let id = self.new_mid(now);
        if let Some(mid) = command.optional_mid() {
            mid.get_or_insert(id);
        }
        // The store has the sends and the writes in one order.
        self.save_sends();
        self.copies.queued(&command);
        self.records.push(Record::Write(SavedWrite { id, content: Content::Command(Box::new(command.clone())) }));
        let turn = self.next_turn();
        self.queries.push(turn, Query::new(command, Some((request, now.elapsed + QUERY_TIME_MAX)), Some(id)));
    }

    /// Reports the final answer to a query or a write.
    pub(super) fn answer_query(&mut self, turn: Turn, result: Result<Answer, Error>) {
        let Some(Query { command, caller, write, .. }) = self.queries.complete(turn) else { return };
        if let Some(id) = write {
            if let Err(error) = &result {
                self.fail_write(turn, &command, error, caller.is_none());
            }
            // After the sends that depend on it, which a crash in between would otherwise release.
            self.records.push(Record::Done(id));
        }
        self.outputs.extend(caller.map(|(request, _)| Output::Answer { request, result }));
    }

    fn fail_write(&mut self, turn: Turn, command: &Command, error: &Error, is_unheard: bool) {
        let (code, name, message) = match error {
            Error::Refused(refusal) => (refusal.code, refusal.name.to_string(), refusal.message.clone()),
            other => (ErrorCode::TooLarge, ErrorCode::TooLarge.name().to_owned(), other.to_string()),
        };
        let conversation = self.user.as_ref().and_then(|user| lane(command, user));
        let guard = match command {
            Command::SetTimer { .. } => Some("the change of the timer"),
            Command::RemoveMembers { .. } => Some("the removal of a member"),
            _ => None,
        };
        if let Some((guard, conversation)) = guard.zip(conversation) {
            let why = SendFailure::Refused { code, name: name.clone(), message: format!("{guard} failed: {message}") };
            self.fail_sends_after(turn, conversation, &why);
        }
        if is_unheard {
            let command = command.operation().name();
            self.feed.push_outcome(Update::WriteFailed { command, conversation, code, message });
        }
    }

    /// Those messages would be kept for longer, or read by more users, than their sender meant.
    fn fail_sends_after(&mut self, turn: Turn, conversation: ConversationId, why: &SendFailure) {
        let Some(user) = &self.user else { return };
        for entry in self.sends.remove_after(turn, |to| to.is(conversation, user)) {
            self.fail(entry, why.clone());
        }
    }
}
