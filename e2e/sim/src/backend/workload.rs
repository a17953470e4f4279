//! The backend's calls to the server API. Its users have no devices, so the client checkers do not see them.

use std::sync::Arc;
use std::time::Duration;

use cell_api::op::{ConversationOp, Import, ImportedMessage, NewGroup, NewMessage, Request};
use cell_protocol::ErrorCode;
use cell_types::{Body, ConversationId, Cseq, GroupHistory, MemberChange, MessageId, Timestamp, UserId};
use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use tokio::sync::watch;
use tokio::time::sleep;

use super::guarantees::IMPORTS;
use super::{Backend, History};
use crate::client::RunPhase;
use crate::machine::EPOCH_MS;

const USERS: u32 = 5;
const GROUPS: u32 = 8;

/// Imported messages are from a day before the run.
const IMPORTED_AT: Timestamp = Timestamp::from_millis(EPOCH_MS - 86_400_000);

impl Backend {
    pub(super) async fn manage_groups(self: Arc<Self>, run_phase: watch::Receiver<RunPhase>) {
        while *run_phase.borrow() == RunPhase::Active {
            let (id, op) = draw(&mut self.lock().random);
            let creates = matches!(op, ConversationOp::CreateGroup(_));
            if matches!(op, ConversationOp::Delete(_)) && self.history == History::Complete {
                self.keep_last_log(id).await;
            }
            match self.call(Request::Conversation(id, op.clone())).await {
                Ok(_) if creates => self.lock().created.push(id),
                Ok(_) => {}
                // The operation is drawn without regard to what exists.
                Err(failure) if matches!(failure.code, ErrorCode::Conflict | ErrorCode::NotFound) => {}
                Err(failure) => return self.checks.report("the API serves", format!("{op:?} failed: {failure:?}")),
            }
            self.pause(300).await;
        }
    }

    /// Imports direct conversations in batches, and repeats earlier batches.
    pub(super) async fn import(self: Arc<Self>, run_phase: watch::Receiver<RunPhase>) {
        let mut batches: Vec<Import> = Vec::new();
        while *run_phase.borrow() == RunPhase::Active {
            let batch = self.next_batch(&batches);
            let end = Cseq::new(batch.after.get() + batch.messages.len() as u64);
            match self.call(Request::Import(batch.clone())).await {
                Ok(_) => {
                    let mut inner = self.lock();
                    let head = inner.imported.entry(batch.conversation).or_insert(end);
                    *head = end.max(*head);
                    batches.push(batch);
                }
                // A restore has lost batches, so the importer starts over.
                Err(failure)
                    if self.history == History::Restored && failure.head.is_some_and(|head| head < batch.after) =>
                {
                    batches.retain(|known| known.conversation != batch.conversation);
                    self.lock().imported.remove(&batch.conversation);
                }
                Err(failure) => return self.checks.report(IMPORTS, format!("{batch:?} failed: {failure:?}")),
            }
            self.pause(1_000).await;
        }
    }

    fn next_batch(&self, batches: &[Import]) -> Import {
        let inner = &mut *self.lock();
        if let Some(repeated) = batches.choose(&mut inner.random).filter(|_| inner.random.random_bool(0.4)) {
            return repeated.clone();
        }
        let users = (user(inner.random.random_range(0..USERS)), "importer".parse::<UserId>().expect("a user id"));
        let conversation = ConversationId::direct(&users.0, &users.1);
        let after = inner.imported.get(&conversation).copied().unwrap_or(Cseq::ZERO);
        let message = |number: u64| ImportedMessage {
            from: users.0.clone(),
            ts: IMPORTED_AT,
            body: body(after.get() + number),
            re: None,
            reactions: Vec::new(),
        };
        // The length follows from the position, so that starting over makes the same batches.
        let messages = (1..=1 + after.get() * 7 % 40).map(message).collect();
        Import { conversation, users: Some(users), after, messages }
    }

    async fn pause(&self, ms_max: u64) {
        let ms = self.lock().random.random_range(0..ms_max);
        sleep(Duration::from_millis(ms)).await;
    }
}

fn draw(random: &mut SmallRng) -> (ConversationId, ConversationOp) {
    let key = format!("order-{}", random.random_range(0..GROUPS));
    let (mid, member) = (MessageId::from_u128(random.random()), user(random.random_range(0..USERS)));
    let (cseq, on, body) = (Cseq::new(random.random_range(1..4)), random.random_bool(0.7), body(random.random()));
    let id = ConversationId::group_with_key(&key);
    let op = match random.random_range(0..100) {
        0..25 => {
            let (name, users, history) = (key.clone(), (0..3).map(user).collect(), GroupHistory::Join);
            ConversationOp::CreateGroup(NewGroup { mid, name, users, owner: None, key: Some(key), data: None, history })
        }
        25..65 => ConversationOp::Send(NewMessage { from: member, to_user: None, mid, body, re: None, system: !on }),
        65..75 => {
            let change = if on { MemberChange::Add } else { MemberChange::Remove };
            ConversationOp::ChangeMembers { mid, change, users: vec![member], role: None }
        }
        75..80 => ConversationOp::Edit { cseq, mid, body },
        80..83 => ConversationOp::DeleteMessage(cseq),
        83..88 => ConversationOp::React { cseq, user: member, reaction: "+1".parse().expect("a reaction"), on },
        88..93 => ConversationOp::Pin { cseq, on },
        93..98 => ConversationOp::Update { mid, name: None, data: Some(body) },
        _ => ConversationOp::Delete(mid),
    };
    (id, op)
}

fn user(number: u32) -> UserId {
    format!("customer{number}").parse().expect("a name is a user id")
}

pub(super) fn body(number: u64) -> Body {
    Body::from_checked(number.to_string().into())
}
