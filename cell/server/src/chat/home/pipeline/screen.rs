//! Step 2: enforces permissions and the before-send hook at the conversation's leader.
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

use crate::chat::home::files::Upload;
use cell_core::record::{Amend, AmendKind, Identified, Requester, ReserveFile, Write};
use cell_core::stored::Labels;
use cell_types::backend::HookType;
use std::sync::Arc;
use std::time::Duration;

use cell_core::Rejection;
use cell_core::cold::faulted;
use cell_core::record::{Screened, Screening, Verdict};
use cell_gateway::home::HomeCommand;
use cell_gateway::session::limits::COMMAND_TIMEOUT_MS;
use cell_protocol::{Command, ErrorCode, Failure, Target};
use cell_types::backend::{OnFailure, Permissions};
use cell_types::planted::{Planted, is_planted};
use cell_types::{ConversationId, MemberChange, UserId};
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, timeout};

use self::call::{Action, Call};
use self::lanes::{Lanes, Ticket};
use self::verdicts::Verdicts;
use super::propose::{Change, change};
use super::{Job, STOPPED};
use crate::chat::home::refusal::{OVERLOADED_RETRY_MS, rejected, too_fast, unavailable};
use crate::chat::home::service::Home;
use crate::common::application::Hook;
use crate::common::log_limit::LogLimiter;
use crate::common::meters::HookOutcome;

/// Commands that wait for the hook or behind one that does. Each holds a body and a connection to the backend.
const WAITING_MAX: usize = 1_024;

/// A command is not submitted after its gateway has stopped waiting for the answer.
const WAIT_MAX: Duration = Duration::from_millis(COMMAND_TIMEOUT_MS);

/// Long enough not to add to the load of a backend that is failing.
const FAILURE_RETRY_MS: u64 = 1_000;

const NOT_LEADING: &str = "the cell is electing a leader";

/// The state of this module in one process.
pub(in crate::chat::home) struct Moderation {
    waiting: Arc<Semaphore>,
    shares: crate::common::shares::Shares,
    lanes: Lanes,
    verdicts: Verdicts,
    failures: LogLimiter,
}

impl Default for Moderation {
    fn default() -> Self {
        let waiting = Arc::new(Semaphore::new(WAITING_MAX));
        Self {
            waiting,
            shares: crate::common::shares::Shares::default(),
            lanes: Lanes::default(),
            verdicts: Verdicts::default(),
            failures: LogLimiter::default(),
        }
    }
}

/// A command that may be submitted.
struct Cleared {
    verdict: Verdict,
    /// The call that returned the verdict.
    call: Option<call::Id>,
}

impl Cleared {
    const UNCHECKED: Self = Self { verdict: Verdict::Allow, call: None };
    const REPEAT: Self = Self { verdict: Verdict::Refuse, call: None };
}

/// The outcome of this step.
pub(super) enum Gate {
    Open(Verdict),
    Held(Box<Held>),
}

/// A command that waits for the hook, or behind one that does.
pub(super) struct Held {
    ticket: Ticket,
    /// Absent if the command only keeps its place in the lane.
    check: Option<(Screened, Screening)>,
    term: Option<u64>,
    /// Counts the command as waiting until it is dropped.
    waiting: Box<dyn Send>,
}

impl Home {
    pub(super) fn screen(&self, job: &Job) -> Result<Gate, Failure> {
        let (permissions, has_hook) = (self.application.permissions, self.application.hook.is_some());
        if !has_hook && permissions == Permissions::default() {
            return Ok(Gate::Open(Verdict::Allow));
        }
        let (user, command) = (&job.caller.user, &job.command);
        let screened =
            screened(job).filter(|it| self.hook_for(it.hook_type()).is_some() || forbids(permissions, it).is_some());
        let names_user = matches!(command, HomeCommand::Client(Command::Send { to: Target::User(_), .. }));
        if (screened.is_some() || (names_user && !permissions.start_direct)) && !self.is_leader() {
            return Err(Failure::misrouted(NOT_LEADING));
        }
        let Some(screened) = screened else {
            return match command.decided_by(user).filter(|_| !command.is_query()) {
                Some(id) if self.moderation.lanes.is_busy(id, user) => self.hold(user, id, None),
                _ => Ok(Gate::Open(Verdict::Allow)),
            };
        };
        let id = screened.conversation();
        // An edit that changes nothing counts as a repeat, and may change something after the commands before it.
        let may_overtake = || !matches!(screened, Screened::Edit(_)) || !self.moderation.lanes.is_busy(id, user);
        let screening = self.replica.query(|state| faulted(state.screen(&screened, permissions.start_direct)));
        match screening.ok_or_else(|| Failure::misrouted(STOPPED))? {
            Ok(Screening::Repeat) if may_overtake() => Ok(Gate::Open(Verdict::Refuse)),
            // It concerns a sealed message. A held repeat is screened again, and that fetches the message.
            screening => self.hold(user, id, Some((screened, screening.unwrap_or(Screening::Repeat)))),
        }
    }

    /// Puts a command into its lane.
    fn hold(
        &self,
        user: &UserId,
        conversation: ConversationId,
        check: Option<(Screened, Screening)>,
    ) -> Result<Gate, Failure> {
        let Moderation { waiting, shares, lanes, .. } = &self.moderation;
        let share = shares.take(user.placement(), 1, waiting.available_permits() as u64);
        let Some(permit) = share.zip(waiting.clone().try_acquire_owned().ok()) else {
            self.meters.hook_overflowed();
            return Err(too_fast(
                OVERLOADED_RETRY_MS,
                "too many commands are waiting for the before-send hook; retry later",
            ));
        };
        let (waiting, term) =
            (Box::new((permit, self.meters.start_hook_wait())), self.replica.status().borrow().term_led());
        Ok(Gate::Held(Box::new(Held { ticket: lanes.enter(conversation, user), check, term, waiting })))
    }

    /// Continues the pipeline for a held command.
    pub(super) async fn schedule_when_cleared(
        self: Arc<Self>,
        job: Job,
        Held { mut ticket, check, term, waiting }: Held,
    ) {
        let cleared = self.with_keepalive(&job.caller, timeout(WAIT_MAX, self.clear(&mut ticket, check))).await;
        drop(waiting);
        match cleared {
            // Another leader may have refused a repeat of it since.
            _ if self.replica.status().borrow().term_led() != term => {
                (job.respond)(Err(Failure::misrouted(NOT_LEADING)))
            }
            Ok(Ok(cleared)) => self.schedule_cleared(job, cleared, &mut ticket).await,
            Ok(Err(refusal)) => (job.respond)(Err(refusal)),
            Err(_) => (job.respond)(Err(temporary("the command timed out behind earlier ones; retry later"))),
        }
        ticket.earlier_answered().await;
    }

    /// Returns when the command is next in its lane.
    async fn clear(&self, ticket: &mut Ticket, check: Option<(Screened, Screening)>) -> Result<Cleared, Failure> {
        let Some((command, screening)) = check else {
            ticket.turn().await;
            return Ok(Cleared::UNCHECKED);
        };
        let refusal = match screening {
            Screening::Permitted { users } => match self.evaluate(&command, users.as_deref()).await {
                Ok(cleared) => {
                    ticket.turn().await;
                    return Ok(cleared);
                }
                Err(refusal) => Some(refusal),
            },
            Screening::Repeat | Screening::Refused(_) => None,
        };
        ticket.earlier_answered().await;
        self.confirm().await.map_err(|error| unavailable(&error))?;
        let may_start_direct = self.application.permissions.start_direct;
        match (self.cold.query(|state| state.screen(&command, may_start_direct)).await?, refusal) {
            (Screening::Repeat, _) => Ok(Cleared::REPEAT),
            (Screening::Refused(rejection), _) => Err(rejected(rejection)),
            (Screening::Permitted { .. }, Some(refusal)) => Err(refusal),
            (Screening::Permitted { users }, None) => self.evaluate(&command, users.as_deref()).await,
        }
    }

    /// The verdict of the permissions and the hook on a command that the state permits.
    async fn evaluate(&self, command: &Screened, users: Option<&[UserId]>) -> Result<Cleared, Failure> {
        if let Some(why) = forbids(self.application.permissions, command) {
            return Err(rejected(Rejection::Denied(why)));
        }
        let Some(hook) = self.hook_for(command.hook_type()) else { return Ok(Cleared::UNCHECKED) };
        let call = Call::new(command, users, &self.labels(command.conversation())?);
        let verdict = match self.moderation.verdicts.get(call.id) {
            Some(verdict) => verdict,
            None => self.call_hook(hook, &call).await?,
        };
        Ok(Cleared { verdict, call: Some(call.id) })
    }

    /// The hook, if it gets this kind of command.
    pub(in crate::chat::home) fn hook_for(&self, kind: HookType) -> Option<&Hook> {
        self.application.hook.as_ref().filter(|hook| hook.types.contains(&kind))
    }

    fn labels(&self, id: ConversationId) -> Result<Labels, Failure> {
        self.replica.query(|state| state.labels(id)).ok_or_else(|| Failure::misrouted(STOPPED))
    }

    /// A signal for which there is no room among the waiting commands is dropped.
    pub(in crate::chat::home) async fn allows_signal(
        &self,
        from: &UserId,
        id: ConversationId,
        data: &cell_types::Body,
    ) -> bool {
        let Some(hook) = self.hook_for(HookType::Signal) else { return true };
        let Moderation { waiting, shares, .. } = &self.moderation;
        let room = shares.take(from.placement(), 1, waiting.available_permits() as u64).zip(waiting.try_acquire().ok());
        let (Some(_room), Ok(labels)) = (room, self.labels(id)) else { return false };
        self.call_hook(hook, &Call::of_signal(from, id, data, &labels, self.replica.time())).await.is_ok()
    }

    async fn call_hook(&self, hook: &Hook, call: &Call) -> Result<Verdict, Failure> {
        let began = Instant::now();
        let (outcome, verdict) = match call.post(hook).await {
            Ok(Action::Allow) => (HookOutcome::Allow, Ok(Verdict::Allow)),
            Ok(Action::Replace(body)) => (HookOutcome::Replace, Ok(Verdict::Replace(body))),
            Ok(Action::Push(body, push)) => {
                (if body.is_some() { HookOutcome::Replace } else { HookOutcome::Allow }, Ok(Verdict::Push(body, push)))
            }
            Ok(Action::Reject(_)) if is_planted(Planted::RejectedMessageStored) => {
                (HookOutcome::Reject, Ok(Verdict::Allow))
            }
            Ok(Action::Reject(reason)) => (HookOutcome::Reject, Err(Failure::new(ErrorCode::Rejected, reason))),
            Err(error) => {
                if let Some(left_out) = self.moderation.failures.admit() {
                    tracing::warn!(%error, on_failure = ?hook.on_failure, left_out, "the before-send hook failed");
                }
                let verdict = match hook.on_failure {
                    OnFailure::Allow => Ok(Verdict::Allow),
                    OnFailure::Deny => Err(temporary("the application's before-send hook failed; retry later")),
                };
                (HookOutcome::Failure, verdict)
            }
        };
        self.meters.hook_called(outcome, began.elapsed());
        verdict
    }

    /// Returns when the command is answered.
    async fn schedule_cleared(self: &Arc<Self>, mut job: Job, Cleared { verdict, call }: Cleared, ticket: &mut Ticket) {
        let is_send = job.command.sent_mid().is_some();
        let (sender, answered) = oneshot::channel();
        let respond = std::mem::replace(&mut job.respond, Box::new(move |result| drop(sender.send(result))));
        self.schedule(job, verdict.clone());
        // A send enters the log in the scheduler's order. Other commands may take several steps.
        if is_send {
            ticket.pass();
        }
        let result = answered.await.unwrap_or_else(|_| Err(Failure::misrouted(STOPPED)));
        if let (Some(call), Err(Failure { code: ErrorCode::OutOfOrder, .. })) = (call, &result) {
            self.moderation.verdicts.insert(call, verdict);
        }
        respond(result);
    }
}

/// `None` for a command that the hook does not see.
fn screened(job: &Job) -> Option<Screened> {
    match change(&job.caller, job.command.client()?.clone()).ok()? {
        Change::Post(post) => Some(post.screened()),
        Change::Edit(edit) => Some(Screened::Edit(edit)),
        Change::MakeGroup(make) => Some(Screened::MakeGroup(make, Vec::new())),
        Change::Members(add) if add.change == MemberChange::Add => Some(Screened::Add(add, Vec::new())),
        Change::Identified(Identified {
            mid,
            write: Write::React(react @ Amend { change: AmendKind::React { on: true, .. }, .. }),
        }) => Some(Screened::React(mid, react)),
        Change::Identified(Identified { mid, write: Write::Join(join) }) => Some(Screened::Join(mid, join)),
        Change::Plain(cell_core::Command::Rename(rename)) => Some(Screened::Rename(rename)),
        Change::Upload(Upload { request, to, name, size }) => {
            // Screening applies the permission to start a direct conversation itself.
            let (uploader, by) = (job.caller.user.clone(), Requester::Client { may_start_direct: true });
            Some(Screened::Upload(ReserveFile { uploader, to, request, name, size, by }))
        }
        Change::Members(_) | Change::Report(..) | Change::Plain(_) | Change::Identified(_) => None,
    }
}

/// The state machine checks `start_direct`, because that depends on what is stored.
fn forbids(permissions: Permissions, command: &Screened) -> Option<&'static str> {
    match command {
        Screened::MakeGroup(..) if !permissions.create_groups => Some("only the application can create groups"),
        Screened::Add(..) if !permissions.add_members => Some("only the application can add members"),
        _ => None,
    }
}

fn temporary(message: &str) -> Failure {
    Failure::new(ErrorCode::Unavailable, message).retry_after(FAILURE_RETRY_MS)
}
