//! `POST /v1/imports` at the conversation's leader.

use std::collections::{BTreeMap, BTreeSet};

use cell_api::op::{self, Json};
use cell_api::{Outcome, model};
use cell_core::record::{FileCommand, Import, ImportOutcome, ImportedMessage, Violation};
use cell_core::{Command, Reply};
use cell_protocol::{ErrorCode, Failure};
use cell_types::{Cseq, FileId, Timestamp, UserId};
use futures_util::{StreamExt, TryStreamExt, stream};

use crate::chat::home::service::Home;

const QUERIES_AT_ONCE: usize = 64;

impl Home {
    /// `files` has a list for each message, or is empty.
    pub(crate) async fn serve_import(&self, import: op::Import, mut files: Vec<Vec<FileId>>) -> Outcome {
        if !files.is_empty() {
            self.store()?;
        }
        let op::Import { conversation: conv, users, after, messages } = import;
        let Some(first) = messages.first() else {
            return Err(Failure::new(ErrorCode::BadRequest, "msgs must have at least one message"));
        };
        self.check_space()?;
        let erased_before = self.erased_before(&messages).await?;
        // A batch counts as one message for `conversationRate`, because the members receive one event for it.
        let cost = self.pacing.cost(first.from.key(), Some(conv), 0, 0);
        self.pacing.take(cost, self.replica.time())?;
        let mut messages: Vec<_> = messages.into_iter().map(record).collect();
        let erased = strip_erased(&erased_before, &mut messages, &mut files);
        let import = Import { conversation: conv, users, after, messages };
        let command = if !erased.is_empty() {
            cell_core::record::ErasureCommand::Import(import, files, erased).into()
        } else if files.is_empty() {
            Command::Import(import)
        } else {
            FileCommand::Import(import, files).into()
        };
        let reply = self.commit(command).await;
        if !matches!(reply, Ok(Reply::Import(ImportOutcome::Appended { .. }))) {
            self.pacing.refund(cost);
        }
        let Reply::Import(outcome) = reply? else { unreachable!("an import is answered with its outcome") };
        match outcome {
            ImportOutcome::Appended { head } => Ok(Json::of(&model::Imported { conv, head, dup: false })),
            ImportOutcome::Repeated { head } => Ok(Json::of(&model::Imported { conv, head, dup: true })),
            ImportOutcome::Misplaced { head } => {
                Err(conflict(head, format!("after is {after}, but the conversation's head is {head}")))
            }
            ImportOutcome::Live { head } => Err(conflict(head, "the conversation has messages that were not imported")),
            ImportOutcome::Invalid { index, violation } => {
                let is_size = violation == Violation::TooManyReactions;
                let code = if is_size { ErrorCode::TooLarge } else { ErrorCode::BadRequest };
                Err(Failure::new(code, format!("msgs[{index}].{violation}")))
            }
        }
    }

    /// Queries the home cells of all users who sent a message or a reaction.
    async fn erased_before(&self, messages: &[op::ImportedMessage]) -> Result<BTreeMap<UserId, Timestamp>, Failure> {
        let users: BTreeSet<UserId> =
            messages.iter().flat_map(|it| it.reactions.iter().map(|(by, _)| by).chain([&it.from])).cloned().collect();
        let query = |user: UserId| async move {
            let before = self.router.call_record(&user, op::RecordOp::ErasedBefore).await;
            before.map(|before| (user, before))
        };
        stream::iter(users).map(query).buffer_unordered(QUERIES_AT_ONCE).try_collect().await
    }
}

/// Removes erased content, so that it never enters the log. Returns the indexes of the messages that have lost their
/// body.
fn strip_erased(
    erased_before: &BTreeMap<UserId, Timestamp>,
    messages: &mut [ImportedMessage],
    files: &mut [Vec<FileId>],
) -> Vec<usize> {
    let mut erased = Vec::new();
    for (index, message) in messages.iter_mut().enumerate() {
        let is_erased = |user: &UserId| erased_before.get(user).is_some_and(|before| message.ts < *before);
        message.reactions.retain(|(by, _)| !is_erased(by));
        if is_erased(&message.sender) {
            message.body = cell_types::Body::from_checked("0".into());
            files.get_mut(index).into_iter().for_each(Vec::clear);
            erased.push(index);
        }
    }
    erased
}

fn record(message: op::ImportedMessage) -> ImportedMessage {
    let op::ImportedMessage { from, ts, body, re, reactions } = message;
    ImportedMessage { sender: from, ts, body, re, reactions }
}

fn conflict(head: Cseq, detail: impl Into<String>) -> Failure {
    Failure { head: Some(head), ..Failure::new(ErrorCode::Conflict, detail) }
}
