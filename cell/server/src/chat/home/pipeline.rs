//! The path of a session's command through the leader:
//!
//! 1. `admit` refuses what cannot succeed now, nearly always without reading the state.
//! 2. `parse` turns a write into a [`Change`].
//! 3. `screen` applies permissions and the before-send hook. It may hold the change.
//! 4. The scheduler gives each user a fair share of the cell, by the estimates of `cost`.
//! 5. The [`Executor`] writes a change, and `query` answers a read.
//!
//! **Invariant:** a command that no step holds reaches the log before [`Pipeline::execute`] returns, so a connection's sends keep their order.

pub(super) mod admit;
mod cost;
mod parse;
pub(super) mod query;
pub(super) mod screen;

use std::sync::Arc;

use cell_core::Reply;
use cell_core::messages::HistoryPage;
use cell_core::record::{Action, Change, SendMessage};
use cell_gateway::home::{FromHome, HomeCommand, RequestId};
use cell_protocol::{Answer, Failure};
use cell_raft::runtime::spawn;
use cell_traces::{Parent, Span};
use cell_types::UserId;
use cell_types::planted::{Planted, is_planted};

use self::admit::Gate;
use self::parse::Work;
use self::query::Queries;
use self::screen::Screen;
use super::caller::{Caller, PAGE_BYTES_MAX, Respond};
use super::convert;
use super::executor::Executor;
use super::fair_queue::Cost;
use super::files::Attachments;
use super::leader::Leader;
use super::push_registration::PushRegistrations;
use super::scheduler::Scheduler;
use super::sessions::Sessions;
use super::update_buffer::DeviceUpdate;
use crate::common::traces;

pub(super) struct Pipeline {
    pub(super) leader: Arc<Leader>,
    pub(super) gate: Gate,
    pub(super) screen: Arc<Screen>,
    pub(super) scheduler: Arc<Scheduler>,
    pub(super) executor: Arc<Executor>,
    pub(super) queries: Arc<Queries>,
    pub(super) sessions: Arc<Sessions>,
    pub(super) attachments: Arc<Attachments>,
    pub(super) registrations: Arc<PushRegistrations>,
}

/// A command on its way through the pipeline.
struct Job {
    caller: Caller,
    span: Option<Parent>,
    respond: Respond,
}

impl Pipeline {
    /// Never blocks.
    pub(super) fn execute(self: &Arc<Self>, caller: Caller, request: RequestId, command: HomeCommand) {
        let job = Job::new(caller, request, &command);
        let permissions = self.leader.application.permissions;
        match self.gate.admit(&job.caller, &command).and_then(|()| parse::work(&job.caller, command, permissions)) {
            Ok(Work::Change(change)) => self.screen(job, change),
            Ok(Work::Query(query)) => {
                let queries = self.queries.clone();
                self.schedule(job, cost::of_query(&query), "read", move |caller, respond| {
                    queries.answer(caller, query, respond)
                });
            }
            Ok(Work::Update(device, acked, watched)) => {
                (job.respond)(self.sessions.update_connection(
                    &job.caller.user,
                    &device,
                    DeviceUpdate { acked, watched },
                ));
            }
            Err(refusal) => (job.respond)(Err(refusal)),
        }
    }

    fn screen(self: &Arc<Self>, job: Job, mut change: Change) {
        match self.screen.check(&job.caller.user, &mut change) {
            Ok(None) => self.schedule_change(job, change),
            Ok(Some(held)) => {
                let (pipeline, Job { caller, span, respond }) = (self.clone(), job);
                spawn(async move {
                    let next = |change, respond| {
                        pipeline.schedule_change(Job { caller: caller.clone(), span, respond }, change)
                    };
                    pipeline.screen.release(held, &caller, change, respond, next).await;
                });
            }
            Err(refusal) => (job.respond)(Err(refusal)),
        }
    }

    fn schedule_change(self: &Arc<Self>, job: Job, change: Change) {
        let (pipeline, cost) = (self.clone(), cost::of_change(&self.leader, &self.executor, &job.caller.user, &change));
        self.schedule(job, Some(cost), "commit", move |caller, respond| pipeline.write(caller, change, respond));
    }

    /// Starts the command when the scheduler allows it. One user's commands keep the order of these calls, and a turn ends with the answer.
    fn schedule(
        &self,
        job: Job,
        cost: Option<Cost>,
        name: &'static str,
        start: impl FnOnce(Caller, Respond) + Send + 'static,
    ) {
        let Job { caller, span, respond } = job;
        let traced = move |respond| traces::end_on_answer(span.and_then(|span| Span::child(span, name)), respond);
        let Some(cost) = cost else { return start(caller, Box::new(traced(respond))) };
        self.scheduler.run(&caller.user.clone(), cost, move |turn| match turn {
            Ok(turn) => {
                let respond = traced(respond);
                let respond = move |result: Result<_, _>| {
                    turn.end(result.as_ref().map_or(0, convert::body_bytes));
                    respond(result);
                };
                start(caller, Box::new(respond));
            }
            Err(refusal) => respond(Err(refusal)),
        });
    }

    fn write(&self, caller: Caller, change: Change, respond: Respond) {
        match &change.action {
            Action::RegisterPush(register) => self.registrations.register(caller, register.clone(), respond),
            Action::ReserveFile(reserve) => {
                let (attachments, reserve) = (self.attachments.clone(), reserve.clone());
                let answer = move |_| {
                    let it = attachments.reservation(&caller.user, &reserve)?;
                    Ok(Answer::Upload { conversation: it.conv, file: it.file, url: it.url, exp: it.exp })
                };
                self.executor.submit(change, Box::new(move |outcome| respond(outcome.and_then(answer))));
            }
            Action::Send(send)
                if is_planted(Planted::AckBeforeQuorum)
                    && let Some(guess) = self.guess(&caller.user, send) =>
            {
                respond(Ok(guess));
                self.executor.submit(change, Box::new(drop));
            }
            _ => {
                self.executor.submit(change, Box::new(move |outcome: Result<_, Failure>| respond(outcome.map(answer))))
            }
        }
    }

    /// For a planted bug: the answer that a send gets if no other comes first.
    fn guess(&self, sender: &UserId, send: &SendMessage) -> Option<Answer> {
        let (replica, conversation) = (&self.leader.replica, send.to.conversation(sender));
        let newest = replica.query(|state| state.history(sender, conversation, HistoryPage::Newest, 1, PAGE_BYTES_MAX));
        let last = newest?.ok()?.messages.pop()?;
        Some(Answer::Sent { conversation, cseq: last.cseq.next(), ts: replica.time(), again: false })
    }
}

fn answer(reply: Reply) -> Answer {
    match reply {
        Reply::Sent { conversation, cseq, ts, again } => Answer::Sent { conversation, cseq, ts, again },
        Reply::Amended { revision } => Answer::Amended { rev: revision },
        Reply::Created { conversation } => Answer::Made { conversation },
        _ => Answer::Done,
    }
}

impl Job {
    fn new(caller: Caller, request: RequestId, command: &HomeCommand) -> Self {
        let (sink, session, trace) = (caller.sink.clone(), caller.session, caller.trace);
        tracing::debug!(%trace, "command received");
        let span = traces::home_span(trace, command);
        let parent = span.as_ref().map(Span::as_parent);
        let respond = traces::end_on_answer(span, move |result| {
            tracing::debug!(%trace, is_ok = result.is_ok(), "command completed");
            sink.push(FromHome::Response { session, request, result });
        });
        Self { caller, span: parent, respond: Box::new(respond) }
    }
}
