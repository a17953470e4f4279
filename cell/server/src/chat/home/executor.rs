//! Executes every [`Change`], whoever asks for it and whichever transport carried it.
//!
//! 1. *Admit:* the disk and the attachment store must have room for it.
//! 2. *Complete:* some changes need facts from other cells, which `apply` cannot read (`lookups`).
//! 3. *Charge:* rate limits and quotas take its cost, and refund it if it stores nothing.
//! 4. *Write:* it enters the log, again if it needs sealed history or several entries.
//!
//! **Invariant:** a change without lookups reaches the log before [`Executor::submit`] returns, so a connection's sends keep their order.

mod lookups;

use std::sync::Arc;
use std::time::Duration;

use cell_core::record::{Action, Change, ImportOutcome, Recipient};
use cell_core::{ACCEPTED_FOR_MS, INLINE_MEMBERS_MAX, Reply};
use cell_protocol::limits::BODY_LEN_MAX;
use cell_protocol::{ErrorCode, Failure};
use cell_raft::runtime::spawn;
use cell_types::{ConversationId, Cseq, Space, UserId};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

use self::lookups::Lookups;
use super::files::Attachments;
use super::leader::Leader;
use super::pacing::{Cost, Limits, Pacing};
use super::refusal::{OVERLOADED_RETRY_MS, disk_full, refusal, rejected, stopped, unavailable};
use crate::chat::delivery::Dispatcher;
use crate::common::shares::Shares;
use crate::durability::cold;

/// Called once. The reply is never [`Reply::Rejected`].
type Done = Box<dyn FnOnce(Result<Reply, Failure>) + Send>;

pub(crate) struct Executor {
    leader: Arc<Leader>,
    attachments: Arc<Attachments>,
    lookups: Lookups,
    pacing: Pacing,
    /// The bytes that each user has added to the volume through this process.
    disk: Shares,
}

impl Executor {
    pub(super) fn new(
        leader: Arc<Leader>,
        attachments: Arc<Attachments>,
        dispatcher: Arc<Dispatcher>,
        limits: Limits,
    ) -> Arc<Self> {
        let lookups = Lookups { leader: leader.clone(), dispatcher };
        Arc::new(Self { leader, attachments, lookups, pacing: Pacing::new(limits), disk: Shares::default() })
    }

    /// Returns once the change is durable and applied. It continues if the caller stops waiting.
    pub(crate) async fn run(self: &Arc<Self>, change: Change) -> Result<Reply, Failure> {
        let (sender, outcome) = oneshot::channel();
        self.submit(change, Box::new(move |outcome| drop(sender.send(outcome))));
        outcome.await.unwrap_or_else(|_| Err(stopped()))
    }

    /// Never blocks.
    pub(super) fn submit(self: &Arc<Self>, mut change: Change, done: Done) {
        if let Err(refusal) = self.admit(&change) {
            return done(Err(refusal));
        }
        if !lookups::are_needed(&change) {
            return self.charge_and_write(change, done);
        }
        // Until the answer, bodies for a growing group are charged as for the largest group.
        let (executor, growing) = (self.clone(), self.growing_group(&change).map(|id| self.pacing.mark_growing(id)));
        spawn(async move {
            let done: Done = Box::new(move |outcome| {
                drop(growing);
                done(outcome);
            });
            match executor.lookups.complete(&mut change).await {
                Ok(None) => executor.charge_and_write(change, done),
                Ok(Some(reply)) => done(Ok(reply)),
                Err(failure) => done(Err(failure)),
            }
        });
    }

    fn admit(&self, Change { action, .. }: &Change) -> Result<(), Failure> {
        self.attachments.admit(action)?;
        if action.adds_data() && self.leader.replica.is_full() {
            return Err(if self.leader.is_leader() { disk_full() } else { stopped() });
        }
        Ok(())
    }

    /// A non-member must not mark a group as growing, because that would throttle its members.
    fn growing_group(&self, change: &Change) -> Option<ConversationId> {
        let id = change.conversation().filter(|_| lookups::adds_members(&change.action))?;
        let is_member = |user| self.leader.replica.query(|state| state.mailboxes_for(user, id)).flatten().is_some();
        let is_new = matches!(change.action, Action::MakeGroup(_));
        (is_new || self.pacing.is_growing(id) || change.actor.client().is_none_or(is_member)).then_some(id)
    }

    fn charge_and_write(self: &Arc<Self>, change: Change, done: Done) {
        let Some(cost) = self.cost(&change) else { return self.write(change, None, done) };
        let replica = &self.leader.replica;
        // The last space on a nearly full volume goes to the users who have added little.
        let free_bytes = replica.space().filter(|space| space.is_nearly_full()).map_or(u64::MAX, Space::room_bytes);
        let share = match cost.stored().map(|(writer, bytes)| self.disk.take(writer, bytes, free_bytes)) {
            Some(None) => return done(Err(disk_full())),
            share => share.flatten(),
        };
        if let Err(too_fast) = self.pacing.take(cost, replica.time()) {
            return done(Err(too_fast));
        }
        let executor = self.clone();
        let settle = move |outcome: Result<Reply, Failure>| {
            match (outcome.as_ref().is_ok_and(has_stored), share) {
                // Without a refund, the automatic retries of gateways and clients would use up the rate.
                (false, _) => executor.pacing.refund(cost),
                (true, Some(share)) => share.keep(),
                (true, None) => {}
            }
            done(outcome);
        };
        self.write(change, None, Box::new(settle));
    }

    /// Nearly all changes are free. The backend pays only a conversation's rate, once for a whole import.
    fn cost(&self, change: &Change) -> Option<Cost> {
        match (&change.action, change.actor.client()) {
            (Action::Send(_) | Action::Import(_), None) => change.conversation().map(Pacing::cost_of_backend),
            (Action::Send(send), Some(user)) => {
                self.cost_of_body(user, &send.to, change.stored_body()?.as_bytes().len(), true)
            }
            (Action::Amend(edit), Some(user)) => {
                let to = Recipient::Conversation(edit.conversation);
                self.cost_of_body(user, &to, change.stored_body()?.as_bytes().len(), false)
            }
            (Action::Report(report), Some(user)) => {
                let len = self.evidence_len(report.conversation, report.cseq)
                    + report.comment.as_ref().map_or(0, String::len);
                Some(Pacing::cost_of_bytes(user.key(), len as u64))
            }
            // It counts whether the file is uploaded or not.
            (Action::ReserveFile(file), Some(user)) => Some(Pacing::cost_of_file(user.key(), file.size)),
            _ => None,
        }
    }

    fn cost_of_body(&self, from: &UserId, to: &Recipient, len: usize, is_new: bool) -> Option<Cost> {
        let counts = is_new && self.pacing.counts_messages();
        if !counts && self.pacing.is_free(len) {
            return None;
        }
        let conversation = to.conversation(from);
        // Checked before the state is read, because the growth may be applied in between.
        let is_growing = self.pacing.is_growing(conversation);
        let applied = match to {
            Recipient::User(_) => Some(2),
            Recipient::Conversation(_) => self.leader.replica.query(|state| state.mailboxes_for(from, conversation))?,
        };
        let mailboxes = if is_growing && applied != Some(0) { INLINE_MEMBERS_MAX } else { applied? };
        // A non-member's refused sends must not use up the conversation's rate.
        Some(self.pacing.cost(from.key(), applied.filter(|_| counts).map(|_| conversation), len, mailboxes))
    }

    /// The bytes that a report of this message stores.
    pub(super) fn evidence_len(&self, id: ConversationId, cseq: Cseq) -> usize {
        self.leader.replica.query(|state| state.evidence_len(id, cseq, BODY_LEN_MAX)).unwrap_or(0)
    }

    /// `began` is when the first part of a change of members was applied.
    fn write(self: &Arc<Self>, change: Change, began: Option<Instant>, done: Done) {
        let has_steps = matches!(change.action, Action::ChangeMembers(_) | Action::ReadAll(_) | Action::EraseUser(_));
        let kept = (has_steps || self.leader.cold.is_enabled()).then(|| (self.clone(), change.clone()));
        let (is_client, commit) = (change.actor.is_client(), self.leader.meters.start_commit());
        self.leader.replica.submit(change.into(), move |outcome| {
            commit.finish();
            match (outcome.map_err(|error| unavailable(&error)), kept) {
                (Ok(Reply::Sealed(span)), Some((executor, change))) => drop(spawn(async move {
                    let Self { leader, pacing, .. } = &*executor;
                    let charge = |user: &UserId, bytes| {
                        pacing.take(Pacing::cost_of_bytes(user.key(), bytes), leader.replica.time())
                    };
                    let outcome = leader.cold.repeat_thawed(change.clone().into(), span, &charge).await;
                    executor.advance(change, began, accepted(outcome.map_err(Failure::from), is_client), done);
                })),
                (outcome, Some((executor, change))) => {
                    executor.advance(change, began, accepted(outcome, is_client), done)
                }
                (outcome, None) => done(accepted(outcome, is_client)),
            }
        });
    }

    /// Writes the next step of a change, or ends it.
    fn advance(self: Arc<Self>, change: Change, began: Option<Instant>, outcome: Result<Reply, Failure>, done: Done) {
        let is_accepted = || began.is_some_and(|began| began.elapsed() < Duration::from_millis(ACCEPTED_FOR_MS));
        match (outcome, &change.action) {
            (Ok(Reply::InProgress), _) => self.write(change, began, done),
            (Ok(_), Action::ChangeMembers(members)) if let Some(next) = members.next_part() => {
                self.write(Change { action: next.into(), ..change }, began.or_else(|| Some(Instant::now())), done);
            }
            // The change has begun, and its client may have disconnected. A repeat would have to get every part through
            // the queue again.
            (Err(Failure { code: ErrorCode::SlowDown, .. }), _) if is_accepted() => drop(spawn(async move {
                sleep(Duration::from_millis(OVERLOADED_RETRY_MS)).await;
                self.write(change, began, done);
            })),
            (outcome, _) => done(outcome),
        }
    }
}

fn accepted(outcome: Result<Reply, Failure>, is_client: bool) -> Result<Reply, Failure> {
    match outcome? {
        Reply::Rejected(rejection) => Err(if is_client { rejected(rejection) } else { refusal(rejection) }),
        Reply::Sealed(_) => Err(cold::Error::Off.into()),
        reply => Ok(reply),
    }
}

const fn has_stored(reply: &Reply) -> bool {
    match reply {
        Reply::Sent { again, .. } | Reply::Reserved { again } => !*again,
        Reply::Import(outcome) => matches!(outcome, ImportOutcome::Appended { .. }),
        _ => true,
    }
}
