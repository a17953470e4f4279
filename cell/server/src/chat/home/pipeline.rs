//! The path of a session's command through the leader. Each step has one file:
//!
//! 1. `admit` refuses what cannot succeed now, without reading the state.
//! 2. `screen` applies permissions and the before-send hook. It may hold the command.
//! 3. `schedule` gives each user a fair share of the cell, by the estimates of `cost`.
//! 4. `propose` puts a write into the log, and passes a read to `query`.
//! 5. `deliver` sends the effects of applied entries to the sessions.
//!
//! **Invariant:** a command that no step holds reaches the log before [`Home::execute`] returns, so a connection's sends keep their order.

mod admit;
pub(super) mod cost;
mod deliver;
mod propose;
mod query;
mod schedule;
pub(super) mod screen;

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use cell_gateway::home::{FromHome, HomeCommand, RequestId, SessionId, TraceId};
use cell_protocol::limits::SERVER_FRAME_LEN_MAX;
use cell_protocol::{Answer, Failure};
use cell_raft::runtime::spawn;
use cell_traces::{Parent, Span};
use cell_types::{Timestamp, UserId};
use tokio::time::timeout;

use self::screen::Gate;
use super::reply_sink::ReplySink;
use super::service::Home;
use crate::common::traces;

/// Bytes of the messages of one page. The frame around them must stay below the server's limit.
pub(super) const PAGE_BYTES_MAX: usize = SERVER_FRAME_LEN_MAX - (128 << 10);
/// The same for a page of history, which also has up to 256 notices.
pub(super) const HISTORY_BYTES_MAX: usize = PAGE_BYTES_MAX - (128 << 10);

/// Well below the three seconds after which a gateway considers a silent cell to be down.
const WORKING_AFTER: Duration = Duration::from_secs(1);
/// The error of a replica that has stopped. The gateway asks another one.
pub(super) const STOPPED: &str = "this replica has stopped";

/// Called once, with the result of a command.
pub(super) type Respond = Box<dyn FnOnce(Result<Answer, Failure>) + Send>;

/// The session that sent a command.
#[derive(Clone)]
pub(super) struct Caller {
    pub(super) sink: Arc<dyn ReplySink>,
    pub(super) session: SessionId,
    pub(super) trace: TraceId,
    pub(super) user: UserId,
    /// When the token of a write was issued.
    pub(super) issued_at: Option<Timestamp>,
}

/// A command on its way through the pipeline.
struct Job {
    caller: Caller,
    command: HomeCommand,
    span: Option<Parent>,
    respond: Respond,
}

impl Home {
    /// Never blocks.
    pub(super) fn execute(self: &Arc<Self>, caller: Caller, request: RequestId, command: HomeCommand) {
        let job = Job::new(caller, request, command);
        match self.admit(&job).and_then(|()| self.screen(&job)) {
            Ok(Gate::Open(verdict)) => self.schedule(job, verdict),
            Ok(Gate::Held(held)) => drop(spawn(self.clone().schedule_when_cleared(job, *held))),
            Err(refusal) => (job.respond)(Err(refusal)),
        }
    }

    /// Awaits something outside this cell. If that takes long, it notifies the gateway, which would otherwise consider the cell down.
    pub(super) async fn with_keepalive<T>(&self, caller: &Caller, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        if let Ok(done) = timeout(WORKING_AFTER, &mut work).await {
            return done;
        }
        if self.is_leader() && !self.replica.status().borrow().is_cut_off {
            caller.sink.push(FromHome::Working { session: caller.session });
        }
        work.await
    }
}

impl Job {
    fn new(caller: Caller, request: RequestId, command: HomeCommand) -> Self {
        let (sink, session, trace) = (caller.sink.clone(), caller.session, caller.trace);
        tracing::debug!(%trace, "command received");
        let span = traces::home_span(trace, &command);
        let parent = span.as_ref().map(Span::as_parent);
        let respond = traces::end_on_answer(span, move |result| {
            tracing::debug!(%trace, is_ok = result.is_ok(), "command completed");
            sink.push(FromHome::Response { session, request, result });
        });
        Self { caller, command, span: parent, respond: Box::new(respond) }
    }
}
