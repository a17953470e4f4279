//! The backend's calls to the server API. Its users have no devices, so the client checkers do not see them.

use std::sync::Arc;
use std::time::Duration;

use cell_core::record::{
    Action, Actor, Amend, AmendKind, Change, ChangeMembers, DataChange, DeleteGroup, Import, ImportedMessage,
    MakeGroup, Pin, Recipient, SendMessage, Update,
};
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
            let creates = matches!(op.action, Action::MakeGroup(_));
            if matches!(op.action, Action::DeleteGroup(_)) && self.history == History::Complete {
                self.keep_last_log(id).await;
            }
            match self.call(op.clone().into()).await {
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
            match self.call(Change::new(Actor::Backend(None), batch.clone()).into()).await {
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
            sender: users.0.clone(),
            ts: IMPORTED_AT,
            body: body(after.get() + number),
            re: None,
            reactions: Vec::new(),
        };
        // The length follows from the position, so that starting over makes the same batches.
        let messages = (1..=1 + after.get() * 7 % 40).map(message).collect();
        Import::new(conversation, Some(users), after, messages)
    }

    async fn pause(&self, ms_max: u64) {
        let ms = self.lock().random.random_range(0..ms_max);
        sleep(Duration::from_millis(ms)).await;
    }
}

fn draw(random: &mut SmallRng) -> (ConversationId, Change) {
    let key = format!("order-{}", random.random_range(0..GROUPS));
    let (mid, member) = (MessageId::from_u128(random.random()), user(random.random_range(0..USERS)));
    let (cseq, on, body) = (Cseq::new(random.random_range(1..4)), random.random_bool(0.7), body(random.random()));
    let id = ConversationId::group_with_key(&key);
    let (by, action): (_, Action) = match random.random_range(0..100) {
        0..25 => {
            let make = MakeGroup::new(mid, key.clone(), GroupHistory::Join, (0..3).map(user).collect());
            (None, MakeGroup { key: Some(key), ..make }.into())
        }
        25..65 => (
            Some(member),
            SendMessage { is_system: !on, ..SendMessage::new(Recipient::Conversation(id), mid, body) }.into(),
        ),
        65..75 => {
            let change = if on { MemberChange::Add } else { MemberChange::Remove };
            (None, ChangeMembers::new(id, Some(mid), change, vec![member]).into())
        }
        75..80 => (None, Amend::new(id, cseq, AmendKind::Edit { mid, body }).into()),
        80..83 => (None, Amend::new(id, cseq, AmendKind::Delete).into()),
        83..88 => (
            Some(member),
            Amend::new(id, cseq, AmendKind::React { reaction: "+1".parse().expect("a reaction"), on }).into(),
        ),
        88..93 => (None, Pin::new(id, cseq, on).into()),
        93..98 => (None, Update { data: DataChange::Set(body), ..Update::new(id, mid) }.into()),
        _ => (None, DeleteGroup::new(id, mid).into()),
    };
    (id, Change::new(Actor::Backend(by), action))
}

fn user(number: u32) -> UserId {
    format!("customer{number}").parse().expect("a name is a user id")
}

pub(super) fn body(number: u64) -> Body {
    Body::from_checked(number.to_string().into())
}
