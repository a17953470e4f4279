//! The server API's reads of one conversation, and what passes through its home without being stored.

use cell_api::op::{ConversationOp, HistoryPage, Json, Tail};
use cell_api::{Outcome, model};
use cell_core::messages::Description;
use cell_core::{Rejection, ReportView, State};
use cell_protocol::server::PageMore;
use cell_types::{ConversationId, Cseq, Tag, Ttl};

use crate::chat::home::Home;
use crate::chat::home::caller::HISTORY_BYTES_MAX;
use crate::chat::home::convert::{self, parse_position};
use crate::chat::home::leader::Leader;
use crate::chat::home::refusal::refusal;
use crate::common::render;

/// The reads of one page of all conversations. Each covers a range, or a thousand users and conversations.
const LIST_STEPS_MAX: usize = 64;

pub(super) async fn serve(home: &Home, id: ConversationId, op: ConversationOp) -> Outcome {
    let leader = &*home.leader;
    match op {
        ConversationOp::Describe => {
            Ok(Json::of(&render_description(id, leader.read_confirmed(|state| state.describe(id)).await?)))
        }
        ConversationOp::Receipts { cseq, cursor, limit } => list_receipts(leader, id, cseq, cursor, limit).await,
        ConversationOp::List { tag, limit } => list_conversations(leader, id, tag, limit as usize).await,
        ConversationOp::Members { cursor, limit } => list_members(leader, id, cursor, limit).await,
        ConversationOp::History { page, limit } => list_messages(leader, id, page, limit).await,
        ConversationOp::Message(cseq) => {
            let read = |state: &State| match state.retained_message(id, cseq)? {
                Ok(message) => Ok(Ok((state.reply_counts(id, std::slice::from_ref(&message))?, message))),
                Err(rejection) => Ok(Err(rejection)),
            };
            let (replies, message) = leader.read_confirmed(read).await?;
            Ok(Json::of(&render::counted_message(id, &message, &replies)))
        }
        ConversationOp::Pins => {
            Ok(Json::of(&model::Pins { pins: leader.read_confirmed(|state| state.all_pins(id)).await? }))
        }
        ConversationOp::Search(search) => home.searcher.search_for_backend(id, search).await,
        ConversationOp::SearchAs(step) => home.searcher.search_step(id, step).await,
        ConversationOp::Delta { cseq, at, text } => {
            Ok(Json::of(&model::Streamed { at: home.streams.send_delta((id, cseq), at, text).await? }))
        }
        ConversationOp::Signal { from, data } => {
            home.signals.send_for_backend(from, id, data).await.map(|()| Json::EMPTY)
        }
        ConversationOp::Evidence { report, file } => {
            let ReportView { files, .. } = leader.read_confirmed(|state| state.report(id, report)).await?;
            let (_, info) = files.iter().find(|(id, _)| *id == file).ok_or_else(|| refusal(Rejection::NoSuchFile))?;
            Ok(Json::of(info))
        }
        ConversationOp::Stored(cseq) => {
            Ok(Json::pack(&leader.read_confirmed(|state| state.retained_message(id, cseq)).await?))
        }
    }
}

/// The response is a `page` frame.
pub(super) async fn serve_tail(leader: &Leader, Tail { conversation, readers, after, upto }: Tail) -> Outcome {
    let messages = leader.read_confirmed(|state| state.tail(conversation, &readers, after, upto)).await?;
    Ok(Json(convert::frame(convert::page(conversation, messages, PageMore::OneWay(false))).into()))
}

async fn list_members(leader: &Leader, id: ConversationId, cursor: Option<String>, limit: u32) -> Outcome {
    let after = parse_position(cursor)?;
    let page = leader.read_confirmed(|state| state.all_members(id, after, limit as usize)).await?;
    let members = page.items.into_iter().map(|(user, role)| model::Member { user, role }).collect();
    Ok(Json::of(&model::Members { members, next: page.next.map(|next| next.to_string()) }))
}

async fn list_receipts(
    leader: &Leader,
    conv: ConversationId,
    cseq: Cseq,
    cursor: Option<String>,
    limit: u32,
) -> Outcome {
    let after = parse_position(cursor)?;
    let page = leader.read_confirmed(|state| state.all_receipts(conv, cseq, after, limit as usize)).await?;
    let receipts = page.items.into_iter().map(|one| model::Receipt { user: one.user, read: one.read, dlvd: one.read });
    Ok(Json::of(&model::Receipts { conv, receipts: receipts.collect(), next: page.next.map(|next| next.to_string()) }))
}

async fn list_messages(leader: &Leader, id: ConversationId, page: HistoryPage, limit: u32) -> Outcome {
    let page = match page {
        HistoryPage::Newest => cell_core::messages::HistoryPage::Newest,
        HistoryPage::Before(cseq) => cell_core::messages::HistoryPage::Before(cseq),
        HistoryPage::After(cseq) => cell_core::messages::HistoryPage::After(cseq),
        HistoryPage::Around(cseq) => cell_core::messages::HistoryPage::Around(cseq),
        HistoryPage::Since(eseq) => cell_core::messages::HistoryPage::Since(eseq),
    };
    let history = leader.read_confirmed(|state| state.retained_history(id, page, limit as usize, HISTORY_BYTES_MAX));
    Ok(Json::of(&convert::history_json(id, page, history.await?)))
}

/// Continues for as long as this cell has the next conversations, so that few pages are short.
async fn list_conversations(leader: &Leader, from: ConversationId, tag: Option<Tag>, limit: usize) -> Outcome {
    let (mut convs, mut next) = (Vec::new(), Some(from));
    for step in 0..LIST_STEPS_MAX {
        let Some(from) = next.filter(|_| convs.len() < limit) else { break };
        let page = match leader.read_confirmed(|state| state.directory(tag.as_ref(), from, limit - convs.len())).await {
            // The next request begins here, and reaches the owner.
            Err(failure) if failure.is_misrouted && step > 0 => break,
            page => page?,
        };
        convs.extend(page.conversations.into_iter().map(|(id, description)| render_description(id, description)));
        next = page.next;
    }
    Ok(Json::of(&model::Conversations { convs, next: next.map(|next| next.to_string()) }))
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
