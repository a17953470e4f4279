//! Step 3: a command waits for its user's turn.

use std::sync::Arc;

use cell_core::record::Verdict;

use super::Job;
use crate::chat::home::convert;
use crate::chat::home::scheduler::Turn;
use crate::chat::home::service::Home;
use crate::common::traces;

impl Home {
    /// Proposes the command when the scheduler allows it. One user's commands keep the order of these calls.
    pub(super) fn schedule(self: &Arc<Self>, job: Job, verdict: Verdict) {
        let Some(cost) = self.cost_of(&job.caller.user, &job.command) else { return self.start(job, verdict, None) };
        let home = self.clone();
        self.scheduler.run(&job.caller.user.clone(), cost, move |turn| match turn {
            Ok(turn) => home.start(job, verdict, Some(turn)),
            Err(refusal) => (job.respond)(Err(refusal)),
        });
    }

    /// The turn ends with the answer.
    fn start(self: &Arc<Self>, Job { caller, command, span, respond }: Job, verdict: Verdict, turn: Option<Turn>) {
        let respond = traces::end_on_answer(traces::execution_span(span, &command), respond);
        let respond = move |result: Result<_, _>| {
            if let Some(turn) = turn {
                turn.end(result.as_ref().map_or(0, convert::body_bytes));
            }
            respond(result);
        };
        self.propose(caller, command, verdict, Box::new(respond));
    }
}
