//! The server API's operations on one conversation, at the leader of its home cell.

mod app;
mod groups;

use cell_api::op::AppOp;
use cell_types::PushChoice;
use std::sync::Arc;

use cell_api::op::{ConversationOp, HistoryPage, Json, NewMessage};
use cell_api::{Outcome, model};
use cell_core::record::{AmendKind, Author, BackendCommand, MarkRead, Post, Recipient, SendMessage};
use cell_core::view::{self, Description};
use cell_core::{Command, Reply, State};
use cell_protocol::{ErrorCode, Failure};
use cell_types::{ConversationId, Cseq, FileId, Tag, Ttl, UserId};

use crate::chat::home::convert;
use crate::chat::home::pipeline::HISTORY_BYTES_MAX;
use crate::chat::home::service::Home;
use crate::common::render;

/// The reads of one page of all conversations. Each covers a range, or a thousand users and conversations.
const LIST_STEPS_MAX: usize = 64;

impl Home {
    pub(crate) async fn serve_conversation(self: &Arc<Self>, id: ConversationId, op: ConversationOp) -> Outcome {
        if adds_data(&op) {
            self.check_space()?;
        }
        match op {
            ConversationOp::Send(message) => {
                self.send_for_backend(id, message, Vec::new(), false, PushChoice::Usual).await
            }
            ConversationOp::App(op) => self.serve_app(id, op).await,
            ConversationOp::OpenDirect(one, other) => self.perform(BackendCommand::OpenDirect(one, other)).await,
            ConversationOp::CreateGroup(group) => self.create_group(id, group, None).await,
            ConversationOp::CreateGroupWith(group, attributes) => self.create_group(id, group, Some(attributes)).await,
            ConversationOp::Describe => {
                Ok(Json::of(&render_description(id, self.read_confirmed(|state| state.describe(id)).await?)))
            }
            ConversationOp::Update { mid, name, data } => {
                self.perform(BackendCommand::UpdateGroup(groups::update(id, mid, name, data))).await
            }
            ConversationOp::UpdateWith { mid, name, data, attributes } => {
                self.perform(BackendCommand::UpdateWith(groups::update(id, mid, name, data), attributes)).await
            }
            ConversationOp::Receipts { cseq, cursor, limit } => self.list_receipts(id, cseq, cursor, limit).await,
            ConversationOp::List { tag, limit } => self.list_conversations(id, tag, limit as usize).await,
            ConversationOp::Delete(mid) => self.perform(BackendCommand::DeleteGroup { conversation: id, mid }).await,
            ConversationOp::Members { cursor, limit } => self.list_members(id, cursor, limit).await,
            ConversationOp::ChangeMembers { mid, change, users, role } => {
                self.change_members_for_backend(id, mid, change, users, role).await
            }
            ConversationOp::History { page, limit } => self.list_messages(id, page, limit).await,
            ConversationOp::Message(cseq) => {
                let read = |state: &State| match state.retained_message(id, cseq)? {
                    Ok(message) => Ok(Ok((state.reply_counts(id, std::slice::from_ref(&message))?, message))),
                    Err(rejection) => Ok(Err(rejection)),
                };
                let (replies, message) = self.read_confirmed(read).await?;
                Ok(Json::of(&render::counted_message(id, &message, &replies)))
            }
            ConversationOp::Edit { cseq, mid, body } => {
                self.perform(amend(id, cseq, None, AmendKind::Edit { mid, body })).await
            }
            ConversationOp::DeleteMessage(cseq) => self.perform(amend(id, cseq, None, AmendKind::Delete)).await,
            ConversationOp::React { cseq, user, reaction, on } => {
                self.perform(amend(id, cseq, Some(user), AmendKind::React { reaction, on })).await
            }
            ConversationOp::Pin { cseq, on } => self.perform(BackendCommand::Pin { conversation: id, cseq, on }).await,
            ConversationOp::Pins => {
                Ok(Json::of(&model::Pins { pins: self.read_confirmed(|state| state.all_pins(id)).await? }))
            }
            ConversationOp::Read { user, upto } => {
                self.perform(Command::MarkRead(MarkRead { reader: user, conversation: id, upto })).await
            }
            ConversationOp::Restrict { frozen, silenced } => {
                self.perform(BackendCommand::Restrict { conversation: id, frozen, silenced }).await
            }
            ConversationOp::Search(search) => self.search_for_backend(id, search).await,
            ConversationOp::SearchAs(step) => self.search_step(id, step).await,
        }
    }

    /// Commits any command except a send, and renders its reply.
    async fn perform(&self, command: impl Into<Command>) -> Outcome {
        Ok(match self.commit(command.into()).await? {
            Reply::Created { conversation } => Json::of(&model::Created { conv: conversation }),
            Reply::Amended { revision } => Json::of(&model::Revision { rev: revision }),
            _ => Json::EMPTY,
        })
    }

    pub(in crate::chat::home) async fn send_for_backend(
        &self,
        id: ConversationId,
        message: NewMessage,
        files: Vec<FileId>,
        is_stream: bool,
        push: PushChoice,
    ) -> Outcome {
        let NewMessage { from, to_user, mid, body, re, system } = message;
        let to = to_user.map_or(Recipient::Conversation(id), Recipient::User);
        let send = SendMessage { sender: from, to, mid, body, after: None, re };
        let author = if system { Author::System } else { Author::Backend };
        let post = Post { author, files, is_stream, push, ..Post::new(send) };
        self.pacing.take_message(id)?;
        let reply = self.commit(post.into()).await;
        if !matches!(reply, Ok(Reply::Sent { again: false, .. })) {
            self.pacing.refund_message(id);
        }
        match reply? {
            Reply::Sent { conversation, cseq, ts, again } => {
                Ok(Json::of(&model::Sent { conv: conversation, cseq, ts, mid, dup: again }))
            }
            other => Err(Failure::new(ErrorCode::Unavailable, format!("the cell answered a send with {other:?}"))),
        }
    }

    async fn list_messages(&self, id: ConversationId, page: HistoryPage, limit: u32) -> Outcome {
        let page = match page {
            HistoryPage::Newest => view::HistoryPage::Newest,
            HistoryPage::Before(cseq) => view::HistoryPage::Before(cseq),
            HistoryPage::After(cseq) => view::HistoryPage::After(cseq),
            HistoryPage::Around(cseq) => view::HistoryPage::Around(cseq),
            HistoryPage::Since(eseq) => view::HistoryPage::Since(eseq),
        };
        let history = self.read_confirmed(|state| state.retained_history(id, page, limit as usize, HISTORY_BYTES_MAX));
        Ok(Json::of(&convert::history_json(id, page, history.await?)))
    }

    /// Continues for as long as this cell has the next conversations, so that few pages are short.
    async fn list_conversations(&self, from: ConversationId, tag: Option<Tag>, limit: usize) -> Outcome {
        let (mut convs, mut next) = (Vec::new(), Some(from));
        for step in 0..LIST_STEPS_MAX {
            let Some(from) = next.filter(|_| convs.len() < limit) else { break };
            let page = match self.read_confirmed(|state| state.directory(tag.as_ref(), from, limit - convs.len())).await
            {
                // The next request begins here, and reaches the owner.
                Err(failure) if failure.is_misrouted && step > 0 => break,
                page => page?,
            };
            convs.extend(page.conversations.into_iter().map(|(id, description)| render_description(id, description)));
            next = page.next;
        }
        Ok(Json::of(&model::Conversations { convs, next: next.map(|next| next.to_string()) }))
    }
}

/// Whether a cell with a full disk refuses the operation. Reading, deleting, leaving and moderating stay possible.
fn adds_data(op: &ConversationOp) -> bool {
    use cell_types::MemberChange::{Add, Role};
    matches!(
        op,
        ConversationOp::Send(_)
            | ConversationOp::OpenDirect(..)
            | ConversationOp::App(
                AppOp::OpenDirect { .. } | AppOp::Send { .. } | AppOp::Annotate { meta: Some(_), .. }
            )
            | ConversationOp::CreateGroup(_)
            | ConversationOp::Update { .. }
            | ConversationOp::UpdateWith { .. }
            | ConversationOp::CreateGroupWith(..)
            | ConversationOp::ChangeMembers { change: Add | Role, .. }
            | ConversationOp::Edit { .. }
            | ConversationOp::React { on: true, .. }
            | ConversationOp::Pin { on: true, .. }
    )
}

fn amend(conversation: ConversationId, cseq: Cseq, user: Option<UserId>, change: AmendKind) -> BackendCommand {
    BackendCommand::Amend { conversation, cseq, user, change }
}

fn render_description(conv: ConversationId, description: Description) -> model::Conversation {
    let Description { head, eseq, ttl, users, name, key, data, members, tags, rules, frozen, silenced } = description;
    let (kind, data, ttl_ms) = (conv.kind(), data.as_ref().map(model::raw), ttl.map(Ttl::as_millis));
    model::Conversation {
        conv,
        kind,
        head,
        eseq,
        name,
        key,
        data,
        members,
        users,
        ttl_ms,
        tags,
        rules: rules.shown(),
        frozen,
        silenced,
    }
}
