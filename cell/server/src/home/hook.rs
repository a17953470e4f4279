//! Permissions and the before-send hook, enforced at the conversation's leader before a client's command is scheduled.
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

use cell_core::record::{
    Amend, AmendKind, ChangeMembers, MakeGroup, Moderated, Recipient, Screened, Screening, SendMessage, Verdict,
};
use cell_core::{Command, Rejection};
use cell_gateway::home::{HomeCommand, HomeError, HomeTarget};
use cell_gateway::session::limits::ANSWER_MS;
use cell_protocol::{Answer, ErrorCode, LaterError};
use cell_raft::runtime::spawn;
use cell_types::backend::{OnFailure, Permissions};
use cell_types::planted::{Planted, is_planted};
use cell_types::{ConversationId, ConversationKind, FileId, Level, MemberChange, MessageId, UserId};
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, timeout};

use self::call::{Action, Call};
use self::lanes::{Lanes, Place};
use self::verdicts::Verdicts;
use super::execute::{Job, STOPPED};
use super::refusal::{OVERLOADED_RETRY_MS, elsewhere, later, rejected, too_fast, unavailable};
use super::service::Home;
use crate::application::Hook;
use crate::log_limit::Seldom;
use crate::meters::HookOutcome;

/// Commands that wait for the hook or behind one that does. Each holds a body and a connection to the backend.
const WAITING_MAX: usize = 1_024;

/// A command is not submitted after its gateway has stopped waiting for the answer.
const WAIT_MAX: Duration = Duration::from_millis(ANSWER_MS);

/// Long enough not to add to the load of a backend that is failing.
const FAILURE_RETRY_MS: u64 = 1_000;

const NOT_LEADING: &str = "the cell is electing a leader";

/// The state of this module in one process.
pub(super) struct Moderation {
    waiting: Arc<Semaphore>,
    shares: crate::shares::Shares,
    lanes: Lanes,
    verdicts: Verdicts,
    failures: Seldom,
}

impl Default for Moderation {
    fn default() -> Self {
        let waiting = Arc::new(Semaphore::new(WAITING_MAX));
        Self {
            waiting,
            shares: crate::shares::Shares::default(),
            lanes: Lanes::default(),
            verdicts: Verdicts::default(),
            failures: Seldom::default(),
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

impl Home {
    /// Schedules a command, or refuses it. Never blocks.
    pub(super) fn moderate(
        self: &Arc<Self>,
        job: Job,
        answer: impl FnOnce(Result<Answer, HomeError>) + Send + 'static,
    ) {
        let (permissions, has_hook) = (self.application.permissions, self.application.hook.is_some());
        if !has_hook && permissions == Permissions::default() {
            return self.schedule(job, Verdict::Allow, answer);
        }
        let screened = screened(&job.user, &job.command).filter(|it| has_hook || forbids(permissions, it).is_some());
        let names_user = matches!(job.command, HomeCommand::Send { to: HomeTarget::User(_), .. });
        let is_restricted = screened.is_some() || (names_user && !permissions.start_direct);
        if is_restricted && !(self.leads() && self.replica.level() >= Level::FIFTH) {
            return self.refuse_unenforceable(answer);
        }
        let Some(screened) = screened else {
            return match job.command.decided_by(&job.user).filter(|_| !job.command.is_query()) {
                Some(id) if self.moderation.lanes.is_busy(id, &job.user) => self.enqueue(job, id, None, answer),
                _ => self.schedule(job, Verdict::Allow, answer),
            };
        };
        let id = screened.conversation();
        // An edit that changes nothing counts as a repeat, and may change something after the commands before it.
        let may_overtake = || !matches!(screened, Screened::Edit(_)) || !self.moderation.lanes.is_busy(id, &job.user);
        match self.screen(&screened) {
            Ok(Screening::Repeat) if may_overtake() => self.schedule(job, Verdict::Refuse, answer),
            Ok(screening) => self.enqueue(job, id, Some((screened, screening)), answer),
            Err(error) => answer(Err(error)),
        }
    }

    /// The log command for a send: the plain one where that has the same effect. A block or a reserved file creates the row of a direct
    /// conversation without starting it, so naming one by its ID does not spare the check.
    pub(super) fn send_command(&self, send: SendMessage, verdict: Verdict) -> Command {
        let may_start_direct = self.application.permissions.start_direct;
        let cannot_start =
            |id: ConversationId| id.kind() == ConversationKind::Group || self.replica.level() < Level::SIXTH;
        if verdict == Verdict::Allow
            && (may_start_direct || matches!(send.to, Recipient::Conversation(id) if cannot_start(id)))
        {
            return Command::Send(send);
        }
        Moderated { command: Screened::Send(send), verdict, may_start_direct }.into()
    }

    /// Only a moderated command can have files.
    pub(super) fn send_files_command(&self, send: SendMessage, files: Vec<FileId>, verdict: Verdict) -> Command {
        let may_start_direct = self.application.permissions.start_direct;
        Moderated { command: Screened::SendFiles(send, files), verdict, may_start_direct }.into()
    }

    /// A new leader knows its level only once it has applied the log.
    fn refuse_unenforceable(self: &Arc<Self>, answer: impl FnOnce(Result<Answer, HomeError>) + Send + 'static) {
        let home = self.clone();
        spawn(async move {
            let is_too_old = home.leads() && home.confirm().await.is_ok() && home.replica.level() < Level::FIFTH;
            answer(Err(if is_too_old {
                rejected(Rejection::NeedsLevel(Level::FIFTH))
            } else {
                elsewhere(NOT_LEADING)
            }));
        });
    }

    fn screen(&self, command: &Screened) -> Result<Screening, HomeError> {
        let screening = self.replica.query(|state| state.screen(command, self.application.permissions.start_direct));
        screening.ok_or_else(|| elsewhere(STOPPED))
    }

    /// Puts a command into its lane. Without `check`, it only keeps its position there.
    fn enqueue(
        self: &Arc<Self>,
        job: Job,
        conversation: ConversationId,
        check: Option<(Screened, Screening)>,
        answer: impl FnOnce(Result<Answer, HomeError>) + Send + 'static,
    ) {
        let Moderation { waiting, shares, .. } = &self.moderation;
        let share = shares.take(job.user.placement(), 1, waiting.available_permits() as u64);
        let Some(permit) = share.zip(waiting.clone().try_acquire_owned().ok()) else {
            self.meters.hook_overflowed();
            let why = "too many commands are waiting for the before-send hook; retry later";
            return answer(Err(too_fast(OVERLOADED_RETRY_MS, why)));
        };
        let waiting = (permit, self.meters.hook_waits());
        let (home, mut place) = (self.clone(), self.moderation.lanes.enter(conversation, &job.user));
        let term = self.replica.status().borrow().term_led();
        spawn(async move {
            let clearing = timeout(WAIT_MAX, home.clear(&mut place, check));
            let cleared = home.showing_life(&*job.outlet, job.session, clearing).await;
            drop(waiting);
            match cleared {
                // Another leader may have refused a repeat of it since.
                _ if home.replica.status().borrow().term_led() != term => answer(Err(elsewhere(NOT_LEADING))),
                Ok(Ok(cleared)) => home.submit(job, cleared, &mut place, answer).await,
                Ok(Err(refusal)) => answer(Err(refusal)),
                Err(_) => answer(Err(temporary("the command timed out behind earlier ones; retry later"))),
            }
            place.earlier_answered().await;
        });
    }

    /// Returns when the command is next in its lane.
    async fn clear(&self, place: &mut Place, check: Option<(Screened, Screening)>) -> Result<Cleared, HomeError> {
        let Some((command, screening)) = check else {
            place.turn().await;
            return Ok(Cleared::UNCHECKED);
        };
        let refusal = match screening {
            Screening::Permitted { users } => match self.judge(&command, users.as_deref()).await {
                Ok(cleared) => {
                    place.turn().await;
                    return Ok(cleared);
                }
                Err(refusal) => Some(refusal),
            },
            Screening::Repeat | Screening::Refused(_) => None,
        };
        place.earlier_answered().await;
        self.confirm().await.map_err(|error| unavailable(&error))?;
        match (self.screen(&command)?, refusal) {
            (Screening::Repeat, _) => Ok(Cleared::REPEAT),
            (Screening::Refused(rejection), _) => Err(rejected(rejection)),
            (Screening::Permitted { .. }, Some(refusal)) => Err(refusal),
            (Screening::Permitted { users }, None) => self.judge(&command, users.as_deref()).await,
        }
    }

    /// The verdict of the permissions and the hook on a command that the state permits.
    async fn judge(&self, command: &Screened, users: Option<&[UserId]>) -> Result<Cleared, HomeError> {
        if let Some(why) = forbids(self.application.permissions, command) {
            return Err(rejected(Rejection::Denied(why)));
        }
        let Some(hook) = &self.application.hook else { return Ok(Cleared::UNCHECKED) };
        let call = Call::new(command, users);
        let verdict = match self.moderation.verdicts.get(call.id) {
            Some(verdict) => verdict,
            None => self.ask(hook, &call).await?,
        };
        Ok(Cleared { verdict, call: Some(call.id) })
    }

    async fn ask(&self, hook: &Hook, call: &Call) -> Result<Verdict, HomeError> {
        let began = Instant::now();
        let (outcome, verdict) = match call.post(hook).await {
            Ok(Action::Allow) => (HookOutcome::Allow, Ok(Verdict::Allow)),
            Ok(Action::Replace(body)) => (HookOutcome::Replace, Ok(Verdict::Replace(body))),
            Ok(Action::Reject(_)) if is_planted(Planted::RejectedMessageStored) => {
                (HookOutcome::Reject, Ok(Verdict::Allow))
            }
            Ok(Action::Reject(reason)) => (HookOutcome::Reject, Err(later(LaterError::Rejected, &reason))),
            Err(error) => {
                if let Some(left_out) = self.moderation.failures.left_out() {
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
    async fn submit(
        self: &Arc<Self>,
        job: Job,
        Cleared { verdict, call }: Cleared,
        place: &mut Place,
        answer: impl FnOnce(Result<Answer, HomeError>) + Send + 'static,
    ) {
        let is_send = job.command.sent_mid().is_some();
        let (tell, answered) = oneshot::channel();
        self.schedule(job, verdict.clone(), move |result| drop(tell.send(result)));
        // A send enters the log in the scheduler's order. Other commands may take several steps.
        if is_send {
            place.pass();
        }
        let result = answered.await.unwrap_or_else(|_| Err(elsewhere(STOPPED)));
        if let (Some(call), Err(HomeError { code: ErrorCode::OutOfOrder, .. })) = (call, &result) {
            self.moderation.verdicts.keep(call, verdict);
        }
        answer(result);
    }
}

/// The log command for an edit: the plain one where that has the same effect.
pub(super) fn edit_command(edit: Amend, verdict: Verdict) -> Command {
    if verdict == Verdict::Allow {
        return Command::Amend(edit);
    }
    Moderated { command: Screened::Edit(edit), verdict, may_start_direct: true }.into()
}

pub(super) fn recipient(to: HomeTarget) -> Recipient {
    match to {
        HomeTarget::User(user) => Recipient::User(user),
        HomeTarget::Conversation(id) => Recipient::Conversation(id),
    }
}

/// The first part of an `add`.
pub(super) fn addition(by: UserId, conversation: ConversationId, mid: MessageId, users: Vec<UserId>) -> ChangeMembers {
    ChangeMembers { by, conversation, mid: Some(mid), change: MemberChange::Add, users, part: 0, role: None }
}

/// `None` for a command that the hook does not see.
fn screened(user: &UserId, command: &HomeCommand) -> Option<Screened> {
    let by = user.clone();
    Some(match command.clone() {
        HomeCommand::Send { to, mid, body, after, re } => {
            Screened::Send(SendMessage { sender: by, to: recipient(to), mid, body, after, re })
        }
        HomeCommand::SendFiles { to, mid, body, after, re, files } => {
            Screened::SendFiles(SendMessage { sender: by, to: recipient(to), mid, body, after, re }, files)
        }
        HomeCommand::Edit { conversation, cseq, mid, body } => {
            Screened::Edit(Amend { by, conversation, cseq, change: AmendKind::Edit { mid, body } })
        }
        HomeCommand::MakeGroup { mid, name, users, history } => {
            Screened::MakeGroup(MakeGroup { maker: by, mid, name, history, users }, Vec::new())
        }
        HomeCommand::AddMembers { conversation, mid, users } => {
            Screened::Add(addition(by, conversation, mid, users), Vec::new())
        }
        _ => return None,
    })
}

/// The state machine checks `start_direct`, because that depends on what is stored.
fn forbids(permissions: Permissions, command: &Screened) -> Option<&'static str> {
    match command {
        Screened::MakeGroup(..) if !permissions.create_groups => Some("only the application can create groups"),
        Screened::Add(..) if !permissions.add_members => Some("only the application can add members"),
        _ => None,
    }
}

fn temporary(message: &str) -> HomeError {
    HomeError {
        code: ErrorCode::Unavailable,
        retry_ms: Some(FAILURE_RETRY_MS),
        message: message.into(),
        elsewhere: false,
    }
}
