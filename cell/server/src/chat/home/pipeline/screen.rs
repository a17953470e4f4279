//! Enforces permissions and the before-send hook at the conversation's leader.
//!
//! 1. The command is *screened* against the state. A repeat needs no call, and neither does a command that would fail anyway.
//! 2. The hook is called. Calls run concurrently (`call`).
//! 3. The command waits for the sender's earlier commands in that conversation (`lanes`).
//! 4. An allowed command enters the log with its verdict. A refused one never does: it is screened once more on a confirmed state,
//!    because an earlier attempt may have been accepted in the meantime.
//!
//! **Invariant:** a command that the hook has not allowed is submitted only with [`Verdict::Refuse`], which stores nothing. A stale
//! screening therefore cannot let a command through.

mod call;
mod lanes;
mod verdicts;

use std::sync::Arc;
use std::time::Duration;

use cell_core::cold::faulted;
use cell_core::mailboxes::Labels;
use cell_core::record::{Action, Change, Verdict};
use cell_core::{Rejection, Screening};
use cell_gateway::session::limits::COMMAND_TIMEOUT_MS;
use cell_protocol::{ErrorCode, Failure};
use cell_types::backend::{HookType, OnFailure, Permissions};
use cell_types::planted::{Planted, is_planted};
use cell_types::{ConversationId, UserId};
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, timeout};

use self::call::{Call, Decision, Ruling};
use self::lanes::{Lanes, Ticket};
use self::verdicts::Verdicts;
use crate::chat::home::caller::{Caller, Respond};
use crate::chat::home::leader::Leader;
use crate::chat::home::refusal::{OVERLOADED_RETRY_MS, electing, rejected, stopped, too_fast, unavailable};
use crate::common::application::Hook;
use crate::common::log_limit::LogLimiter;
use crate::common::meters::HookOutcome;

/// Commands that wait for the hook or behind one that does. Each holds a body and a connection to the backend.
const WAITING_MAX: usize = 1_024;

/// A command is not submitted after its gateway has stopped waiting for the answer.
const WAIT_MAX: Duration = Duration::from_millis(COMMAND_TIMEOUT_MS);

/// Long enough not to add to the load of a backend that is failing.
const FAILURE_RETRY_MS: u64 = 1_000;

pub(in crate::chat::home) struct Screen {
    leader: Arc<Leader>,
    waiting: Arc<Semaphore>,
    shares: crate::common::shares::Shares,
    lanes: Lanes,
    verdicts: Verdicts,
    failures: LogLimiter,
}

/// How a held change may be submitted.
enum Cleared {
    Unchecked,
    Repeat,
    By(call::Id, Ruling),
}

/// A change that waits for the hook, or behind one that does.
pub(super) struct Held {
    ticket: Ticket,
    /// Absent if the change only keeps its place in the lane.
    check: Option<(HookType, Screening)>,
    term: Option<u64>,
    /// Counts the change as waiting until it is dropped.
    waiting: Box<dyn Send>,
}

impl Screen {
    pub(in crate::chat::home) fn new(leader: Arc<Leader>) -> Arc<Self> {
        let (shares, lanes, verdicts, failures) = Default::default();
        Arc::new(Self { leader, waiting: Arc::new(Semaphore::new(WAITING_MAX)), shares, lanes, verdicts, failures })
    }

    /// `None` if the change may be submitted now. Otherwise it goes to [`Self::release`].
    pub(super) fn check(&self, user: &UserId, change: &mut Change) -> Result<Option<Held>, Failure> {
        let (permissions, has_hook) = (self.leader.application.permissions, self.leader.application.hook.is_some());
        if !has_hook && permissions == Permissions::default() {
            return Ok(None);
        }
        let Some(id) = change.conversation() else { return Ok(None) };
        let kind = change.action.hook_type();
        let kind = kind.filter(|kind| self.hook_for(*kind).is_some() || forbids(permissions, *kind).is_some());
        if (kind.is_some() || change.must_exist) && !self.leader.is_leader() {
            return Err(electing());
        }
        let is_busy = || self.lanes.is_busy(id, user);
        let Some(kind) = kind else { return is_busy().then(|| self.hold(user, id, None)).transpose() };
        match self.leader.replica.query(|state| faulted(state.screen(change))).ok_or_else(stopped)? {
            // An edit that changes nothing counts as a repeat, and may change something after the commands before it.
            Ok(Screening::Repeat) if kind != HookType::Edit || !is_busy() => {
                change.verdict = Verdict::Refuse;
                Ok(None)
            }
            // It concerns a sealed message. A held repeat is screened again, and that fetches the message.
            screening => self.hold(user, id, Some((kind, screening.unwrap_or(Screening::Repeat)))).map(Some),
        }
    }

    /// Puts a change into its lane.
    fn hold(&self, user: &UserId, id: ConversationId, check: Option<(HookType, Screening)>) -> Result<Held, Failure> {
        let share = self.shares.take(user.placement(), 1, self.waiting.available_permits() as u64);
        let Some(permit) = share.zip(self.waiting.clone().try_acquire_owned().ok()) else {
            self.leader.meters.hook_overflowed();
            return Err(too_fast(
                OVERLOADED_RETRY_MS,
                "too many commands are waiting for the before-send hook; retry later",
            ));
        };
        let (waiting, term) = (
            Box::new((permit, self.leader.meters.start_hook_wait())),
            self.leader.replica.status().borrow().term_led(),
        );
        Ok(Held { ticket: self.lanes.enter(id, user), check, term, waiting })
    }

    /// Passes a held change to the `next` step once it is cleared, or answers it. Returns when its lane may move on.
    pub(super) async fn release(
        &self,
        Held { mut ticket, check, term, waiting }: Held,
        caller: &Caller,
        change: Change,
        respond: Respond,
        next: impl FnOnce(Change, Respond),
    ) {
        let cleared =
            caller.with_keepalive(&self.leader, timeout(WAIT_MAX, self.clear(&mut ticket, &change, check))).await;
        drop(waiting);
        respond(match cleared {
            // Another leader may have refused a repeat of it since.
            _ if self.leader.replica.status().borrow().term_led() != term => Err(electing()),
            Ok(Ok(cleared)) => self.submit(change, cleared, &mut ticket, next).await,
            Ok(Err(refusal)) => Err(refusal),
            Err(_) => Err(temporary("the command timed out behind earlier ones; retry later")),
        });
        ticket.earlier_answered().await;
    }

    /// Returns when the change is next in its lane.
    async fn clear(
        &self,
        ticket: &mut Ticket,
        change: &Change,
        check: Option<(HookType, Screening)>,
    ) -> Result<Cleared, Failure> {
        let Some((kind, screening)) = check else {
            ticket.turn().await;
            return Ok(Cleared::Unchecked);
        };
        let refusal = match screening {
            Screening::Permitted { users } => match self.evaluate(kind, change, users.as_deref()).await {
                Ok(cleared) => {
                    ticket.turn().await;
                    return Ok(cleared);
                }
                Err(refusal) => Some(refusal),
            },
            Screening::Repeat | Screening::Refused(_) => None,
        };
        ticket.earlier_answered().await;
        self.leader.confirm().await.map_err(|error| unavailable(&error))?;
        match (self.leader.cold.query(|state| state.screen(change)).await?, refusal) {
            (Screening::Repeat, _) => Ok(Cleared::Repeat),
            (Screening::Refused(rejection), _) => Err(rejected(rejection)),
            (Screening::Permitted { .. }, Some(refusal)) => Err(refusal),
            (Screening::Permitted { users }, None) => self.evaluate(kind, change, users.as_deref()).await,
        }
    }

    /// The ruling of the permissions and the hook on a change that the state permits.
    async fn evaluate(&self, kind: HookType, change: &Change, users: Option<&[UserId]>) -> Result<Cleared, Failure> {
        if let Some(why) = forbids(self.leader.application.permissions, kind) {
            return Err(rejected(Rejection::Denied(why)));
        }
        let Some((hook, id)) = self.hook_for(kind).zip(change.conversation()) else { return Ok(Cleared::Unchecked) };
        let call = Call::new(kind, change, users, &self.labels(id)?);
        let ruling = match self.verdicts.get(call.id) {
            Some(ruling) => ruling,
            None => self.call_hook(hook, &call).await?,
        };
        Ok(Cleared::By(call.id, ruling))
    }

    /// The hook, if it gets this kind of command.
    pub(in crate::chat::home) fn hook_for(&self, kind: HookType) -> Option<&Hook> {
        self.leader.application.hook.as_ref().filter(|hook| hook.types.contains(&kind))
    }

    fn labels(&self, id: ConversationId) -> Result<Labels, Failure> {
        self.leader.replica.query(|state| state.labels(id)).ok_or_else(stopped)
    }

    /// A signal for which there is no room among the waiting commands is dropped.
    pub(in crate::chat::home) async fn allows_signal(
        &self,
        from: &UserId,
        id: ConversationId,
        data: &cell_types::Body,
    ) -> bool {
        let Some(hook) = self.hook_for(HookType::Signal) else { return true };
        let Self { waiting, shares, .. } = self;
        let room = shares.take(from.placement(), 1, waiting.available_permits() as u64).zip(waiting.try_acquire().ok());
        let (Some(_room), Ok(labels)) = (room, self.labels(id)) else { return false };
        self.call_hook(hook, &Call::of_signal(from, id, data, &labels, self.leader.replica.time())).await.is_ok()
    }

    async fn call_hook(&self, hook: &Hook, call: &Call) -> Result<Ruling, Failure> {
        let began = Instant::now();
        let (outcome, verdict) = match call.post(hook).await {
            Ok(Decision::Allow(ruling)) => {
                (if ruling.replacement.is_some() { HookOutcome::Replace } else { HookOutcome::Allow }, Ok(ruling))
            }
            Ok(Decision::Reject(_)) if is_planted(Planted::RejectedMessageStored) => {
                (HookOutcome::Reject, Ok(Ruling::default()))
            }
            Ok(Decision::Reject(reason)) => (HookOutcome::Reject, Err(Failure::new(ErrorCode::Rejected, reason))),
            Err(error) => {
                if let Some(left_out) = self.failures.admit() {
                    tracing::warn!(%error, on_failure = ?hook.on_failure, left_out, "the before-send hook failed");
                }
                let verdict = match hook.on_failure {
                    OnFailure::Allow => Ok(Ruling::default()),
                    OnFailure::Deny => Err(temporary("the application's before-send hook failed; retry later")),
                };
                (HookOutcome::Failure, verdict)
            }
        };
        self.leader.meters.hook_called(outcome, began.elapsed());
        verdict
    }

    async fn submit(
        &self,
        mut change: Change,
        cleared: Cleared,
        ticket: &mut Ticket,
        next: impl FnOnce(Change, Respond),
    ) -> Result<cell_protocol::Answer, Failure> {
        match &cleared {
            Cleared::Unchecked => {}
            Cleared::Repeat => change.verdict = Verdict::Refuse,
            Cleared::By(_, Ruling { replacement, push }) => {
                change.verdict = replacement.clone().map_or(Verdict::Allow, Verdict::Replace);
                if let Action::Send(send) = &mut change.action {
                    send.push = push.clone();
                }
            }
        }
        let (is_send, (sender, answered)) = (matches!(change.action, Action::Send(_)), oneshot::channel());
        next(change, Box::new(move |result| drop(sender.send(result))));
        // A send enters the log in the scheduler's order. Other commands may take several steps.
        if is_send {
            ticket.pass();
        }
        let result = answered.await.unwrap_or_else(|_| Err(stopped()));
        if let (Cleared::By(call, ruling), Err(Failure { code: ErrorCode::OutOfOrder, .. })) = (cleared, &result) {
            self.verdicts.insert(call, ruling);
        }
        result
    }
}

/// The state machine checks `start_direct`, because that depends on what is stored.
const fn forbids(permissions: Permissions, kind: HookType) -> Option<&'static str> {
    match kind {
        HookType::Mk if !permissions.create_groups => Some("only the application can create groups"),
        HookType::Add if !permissions.add_members => Some("only the application can add members"),
        _ => None,
    }
}

fn temporary(message: &str) -> Failure {
    Failure::new(ErrorCode::Unavailable, message).retry_after(FAILURE_RETRY_MS)
}
