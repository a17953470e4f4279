//! Executes the commands of sessions. Writes go through the log, and reads wait for a read index.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use cell_core::record::{
    Amend, AmendKind, Arrange, Block, Hide, MakeGroup, MarkRead, Recipient, RegisterPush, SendMessage, SetTimer,
    ShowPresence, Verdict,
};
use cell_core::view::HistoryPage;
use cell_core::{Admission, Command, INLINE_MEMBERS_MAX, Rejection, Reply, State};
use cell_gateway::home::{FromHome, HomeCommand, HomeError, HomeTarget, RequestId, SessionId, TraceId};
use cell_protocol::Answer;
use cell_protocol::limits::SERVER_FRAME_LEN_MAX;
use cell_raft::Unavailable;
use cell_raft::runtime::spawn;
use cell_traces::{Parent, Span};
use cell_types::planted::{Planted, is_planted};
use cell_types::{Body, ConversationId, Cseq, MemberChange, UserId};
use tokio::time::timeout;

use super::convert;
use super::cost::adds_data;
use super::hook::{addition, edit_command, recipient};
use super::missed::Word;
use super::outlet::{Outlet, until_there_is_room};
use super::pacing::Cost;
use super::refusal::{banned, disk_full, elsewhere, rejected, revoked, unavailable};
use super::service::Home;
use crate::traces;

/// The most message bytes in one page. The frame around them must stay below the server's largest frame.
pub(super) const PAGE_BYTES_MAX: usize = SERVER_FRAME_LEN_MAX - (128 << 10);

/// Identifies the request that a command belongs to.
#[derive(Debug, Clone, Copy)]
pub(super) struct Asked {
    pub(super) trace: TraceId,
    pub(super) session: SessionId,
    pub(super) request: RequestId,
}

/// A session's command while the home processes it.
pub(super) struct Job {
    pub(super) outlet: Arc<dyn Outlet>,
    pub(super) session: SessionId,
    trace: TraceId,
    parent: Option<Parent>,
    pub(super) user: UserId,
    pub(super) command: HomeCommand,
}

/// Well below the three seconds after which a gateway considers a silent cell to be down.
const WORKING_AFTER: Duration = Duration::from_secs(1);

/// The error of a replica that has stopped. Another replica takes over.
pub(super) const STOPPED: &str = "this replica has stopped";

impl Home {
    pub(super) fn execute(
        self: &Arc<Self>,
        outlet: &Arc<dyn Outlet>,
        Asked { trace, session, request }: Asked,
        user: UserId,
        command: HomeCommand,
    ) {
        tracing::debug!(%trace, "command received");
        let back = outlet.clone();
        let span = traces::at_home(trace, &command);
        let parent = span.as_ref().map(Span::as_parent);
        let answer = traces::ending(span, move |result| {
            // A write is answered right after it is applied.
            tracing::debug!(%trace, is_ok = result.is_ok(), "command completed");
            back.push(FromHome::Answered { session, request, result });
        });
        if let Some(refusal) = self.refusal_at_once(&user, &command) {
            return answer(Err(refusal));
        }
        self.moderate(Job { outlet: outlet.clone(), session, trace, parent, user, command }, answer);
    }

    /// Executes a command when the scheduler allows it. One user's commands keep the order of these calls.
    pub(super) fn schedule(
        self: &Arc<Self>,
        job: Job,
        verdict: Verdict,
        answer: impl FnOnce(Result<Answer, HomeError>) + Send + 'static,
    ) {
        let Some(cost) = self.cost_of(&job.user, &job.command) else {
            let answer = traces::ending(traces::of_execution(job.parent, &job.command), answer);
            return self.carry_out(job, verdict, answer);
        };
        let home = self.clone();
        self.scheduler.run(&job.user.clone(), cost, move |turn| match turn {
            Ok(turn) => {
                let answer = traces::ending(traces::of_execution(job.parent, &job.command), answer);
                home.carry_out(job, verdict, move |result| {
                    turn.end(result.as_ref().map_or(0, convert::body_bytes));
                    answer(result);
                });
            }
            Err(refusal) => answer(Err(refusal)),
        });
    }

    /// Awaits work outside this cell. If that takes long, it notifies the gateway, which would otherwise consider the
    /// cell to be down.
    pub(super) async fn showing_life<T>(
        &self,
        outlet: &dyn Outlet,
        session: SessionId,
        work: impl Future<Output = T>,
    ) -> T {
        let mut work = pin!(work);
        if let Ok(done) = timeout(WORKING_AFTER, &mut work).await {
            return done;
        }
        if self.leads() && !self.replica.status().borrow().is_cut_off {
            outlet.push(FromHome::Working { session });
        }
        work.await
    }

    fn carry_out(
        self: &Arc<Self>,
        job: Job,
        verdict: Verdict,
        answer: impl FnOnce(Result<Answer, HomeError>) + Send + 'static,
    ) {
        let Job { ref outlet, session, trace, user, command, .. } = job;
        if adds_data(&command) && self.replica.is_full() {
            return answer(Err(if self.leads() { disk_full() } else { elsewhere(STOPPED) }));
        }
        match command {
            HomeCommand::Send { to, mid, body, after, re } => {
                let cost = stored(&body, &verdict).and_then(|body| self.cost(&user, &to, body, true));
                let send = SendMessage { sender: user, to: recipient(to), mid, body, after, re };
                if is_planted(Planted::AckBeforeQuorum)
                    && let Some(guess) = self.guess(&send)
                {
                    answer(Ok(guess));
                    return self.write(Command::Send(send), |_| {});
                }
                self.write_paced(self.send_command(send, verdict), cost, answer);
            }
            HomeCommand::SendFiles { to, mid, body, after, re, files } => {
                let cost = stored(&body, &verdict).and_then(|body| self.cost(&user, &to, body, true));
                let send = SendMessage { sender: user, to: recipient(to), mid, body, after, re };
                self.write_paced(self.send_files_command(send, files, verdict), cost, answer);
            }
            HomeCommand::Edit { conversation, cseq, mid, body } => {
                let cost = stored(&body, &verdict)
                    .and_then(|body| self.cost(&user, &HomeTarget::Conversation(conversation), body, false));
                let edit = Amend { by: user, conversation, cseq, change: AmendKind::Edit { mid, body } };
                self.write_paced(edit_command(edit, verdict), cost, answer);
            }
            HomeCommand::Delete { conversation, cseq } => {
                self.amend((user, conversation, cseq), AmendKind::Delete, answer);
            }
            HomeCommand::React { conversation, cseq, reaction, on } => {
                self.amend((user, conversation, cseq), AmendKind::React { reaction, on }, answer);
            }
            HomeCommand::Read { conversation, upto } => {
                self.write(Command::MarkRead(MarkRead { reader: user, conversation, upto }), answer);
            }
            HomeCommand::Acknowledge { device, upto } => {
                answer(self.tell_connection(&user, &device, Word { acked: Some(upto), watched: None }));
            }
            HomeCommand::WatchAs { device, users } => {
                answer(self.tell_connection(&user, &device, Word { acked: None, watched: Some(users) }));
            }
            HomeCommand::RegisterPush { device, registration } => {
                self.register_push((outlet, session), RegisterPush { user, device, registration }, answer);
            }
            HomeCommand::History { conversation, page, limit } => self.read(outlet, answer, move |state| {
                let history =
                    state.history(&user, conversation, convert::history_page(page), limit as usize, PAGE_BYTES_MAX);
                Ok(history?.map(|history| convert::history(conversation, page, history)).map_err(rejected))
            }),
            HomeCommand::MakeGroup { mid, name, users, history } => {
                self.make_group_with(MakeGroup { maker: user, mid, name, history, users }, verdict, answer);
            }
            HomeCommand::AddMembers { conversation, mid, users } => {
                self.add_members_with(addition(user, conversation, mid, users), verdict, answer);
            }
            HomeCommand::RemoveMembers { conversation, mid, users } => {
                self.change_members((user, conversation, mid), MemberChange::Remove, (users, None), answer);
            }
            HomeCommand::Leave { conversation, mid } => {
                let (mid, users) = (mid.unwrap_or(trace.as_mid()), vec![user.clone()]);
                self.change_members((user, conversation, mid), MemberChange::Leave, (users, None), answer);
            }
            HomeCommand::ChangeRole { conversation, mid, user: of, role } => {
                let (mid, users) = (mid.unwrap_or(trace.as_mid()), vec![of]);
                self.change_members((user, conversation, mid), MemberChange::Role, (users, Some(role)), answer);
            }
            HomeCommand::Members { conversation, after } => self.read(outlet, answer, move |state| {
                let page = state.members(&user, conversation, after)?;
                Ok(page.map(|page| convert::members(conversation, page)).map_err(rejected))
            }),
            HomeCommand::Receipts { conversation, cseq, after } => self.read(outlet, answer, move |state| {
                let page = state.receipts(&user, conversation, cseq, after)?;
                Ok(page.map(|page| convert::receipts(conversation, page)).map_err(rejected))
            }),
            HomeCommand::Admit { device, issued_at } => {
                let now = self.replica.time();
                self.read(outlet, answer, move |state| Ok(admitted(state.admission(&user, &device, issued_at, now)?)));
            }
            HomeCommand::SetTimer { conversation, ttl } => {
                self.write(Command::SetTimer(SetTimer { by: user, conversation, ttl }), answer);
            }
            HomeCommand::Conversations { after, limit } => {
                let scheduler = self.scheduler.clone();
                self.read(outlet, answer, move |state| {
                    let page =
                        scheduler.timed(&user, || state.conversations(&user, after, limit as usize, PAGE_BYTES_MAX))?;
                    Ok(page.map(|page| convert::conversation_list(page, state.level())).map_err(rejected))
                });
            }
            HomeCommand::Block { user: other, on } => {
                self.write(Command::Block(Block { by: user, user: other, on }), answer);
            }
            HomeCommand::Hide { conversation, cseq } => {
                self.write(Command::Hide(Hide { by: user, conversation, cseq }), answer);
            }
            HomeCommand::Arrange { conversation, mute_until, archived } => {
                self.write(Command::Arrange(Arrange { user, conversation, mute_until, archived }), answer);
            }
            HomeCommand::ShowPresence { to } => {
                self.write(Command::ShowPresence(ShowPresence { user, to }), answer);
            }
            HomeCommand::Operation(command) => self.execute_operation(outlet, (session, trace), user, command, answer),
        }
    }

    /// Why a command is refused without being attempted.
    fn refusal_at_once(&self, user: &UserId, command: &HomeCommand) -> Option<HomeError> {
        if matches!(command, HomeCommand::Acknowledge { .. } | HomeCommand::WatchAs { .. }) {
            // These are answered from memory, and gateways consider a cell that answers to be up.
            return self.replica.status().borrow().is_cut_off.then(|| elsewhere("the cell has no quorum"));
        }
        if self.awaits_settings() {
            return Some(elsewhere(super::settings::AWAITED));
        }
        if matches!(command, HomeCommand::SendFiles { .. })
            && let Err(unconfigured) = self.store()
        {
            return Some(unconfigured);
        }
        // `apply` would refuse the command too. But gateways retry ten times a second for as long as the target is
        // down, and in the log those retries would delay the cell's other ranges.
        if !self.may_be_frozen.load(Ordering::Relaxed) {
            return None;
        }
        let key = command.placement(user);
        // The flag is cleared under the state's lock, and so before a later freeze sets it.
        let is_frozen = self.replica.read(|state| {
            let transfers = state.transfers();
            self.may_be_frozen.store(transfers.outgoing.iter().any(|move_| move_.is_frozen), Ordering::Relaxed);
            transfers.is_frozen(key)
        });
        is_frozen?.then(|| rejected(Rejection::NotOwner))
    }

    /// Prepares for a frozen range to stay in this cell. Gateways may have learned that from the move's target, and
    /// their retries must enter the log behind that entry.
    pub(crate) fn expect_thaw(&self) {
        self.may_be_frozen.store(false, Ordering::Relaxed);
    }

    /// Submits a command to the log at once, so that one connection's sends keep their order.
    pub(super) fn write(&self, command: Command, answer: impl FnOnce(Result<Answer, HomeError>) + Send + 'static) {
        let commit = self.meters.commit_begins();
        self.replica.submit(command, move |outcome| {
            commit.ends();
            answer(written(outcome));
        });
    }

    /// Like `write`, if the rate limits, the quota and the disk share allow the command's cost.
    fn write_paced(
        self: &Arc<Self>,
        command: Command,
        cost: Option<Cost>,
        answer: impl FnOnce(Result<Answer, HomeError>) + Send + 'static,
    ) {
        let Some(cost) = cost else { return self.write(command, answer) };
        // The last space on a nearly full volume goes to the users who have added little.
        let room =
            self.replica.space().filter(|space| space.is_nearly_full()).map_or(u64::MAX, cell_types::Space::room_bytes);
        let (writer, bytes) = cost.stored();
        let Some(share) = self.disk.take(writer, bytes, room) else { return answer(Err(disk_full())) };
        if let Err(too_fast) = self.pacing.take(cost, self.replica.time()) {
            return answer(Err(too_fast));
        }
        let home = self.clone();
        self.write(command, move |result| {
            // Nothing was written. Without a refund, the automatic retries of gateways and clients would use up every
            // token.
            if matches!(result, Err(_) | Ok(Answer::Sent { again: true, .. })) {
                home.pacing.give_back(cost);
            } else {
                share.keep();
            }
            answer(result);
        });
    }

    /// The cost of a body for a conversation: a message if `is_new`, or else an edit. It is nearly always `None`,
    /// unless conversations have a rate limit.
    fn cost(&self, from: &UserId, to: &HomeTarget, body: &Body, is_new: bool) -> Option<Cost> {
        let (len, counts) = (body.as_bytes().len(), is_new && self.pacing.counts_messages());
        if !counts && self.pacing.is_free(len) {
            return None;
        }
        let conversation = to.conversation(from);
        // Checked before the state is read, because the change may be applied in between.
        let is_growing = self.pacing.is_growing(conversation);
        let applied = match to {
            HomeTarget::User(_) => Some(2),
            HomeTarget::Conversation(_) => self.replica.query(|state| state.mailboxes_for(from, conversation))?,
        };
        let mailboxes = if is_growing && applied != Some(0) { INLINE_MEMBERS_MAX } else { applied? };
        // Any user can name a conversation and be refused. That must not use up its members' rate.
        Some(self.pacing.cost(from.key(), applied.filter(|_| counts).map(|_| conversation), len, mailboxes))
    }

    fn amend(
        &self,
        (by, conversation, cseq): (UserId, ConversationId, Cseq),
        change: AmendKind,
        answer: impl FnOnce(Result<Answer, HomeError>) + Send + 'static,
    ) {
        self.write(Command::Amend(Amend { by, conversation, cseq, change }), answer);
    }

    /// Predicts the answer to a send if no other command intervenes. Only a planted bug uses it.
    fn guess(&self, send: &SendMessage) -> Option<Answer> {
        let conversation = match &send.to {
            Recipient::User(other) => ConversationId::direct(&send.sender, other),
            Recipient::Conversation(id) => *id,
        };
        let newest = |state: &State| state.history(&send.sender, conversation, HistoryPage::Newest, 1, PAGE_BYTES_MAX);
        let last = self.replica.query(newest)?.ok()?.messages.pop()?;
        Some(Answer::Sent { conversation, cseq: last.cseq.next(), ts: self.replica.time(), again: false })
    }

    pub(super) fn read(
        self: &Arc<Self>,
        outlet: &Arc<dyn Outlet>,
        answer: impl FnOnce(Result<Answer, HomeError>) + Send + 'static,
        query: impl FnOnce(&State) -> Result<Result<Answer, HomeError>, cell_core::Error> + Send + 'static,
    ) {
        let (home, outlet) = (self.clone(), outlet.clone());
        spawn(async move {
            if let Err(error) = home.confirm().await {
                answer(Err(unavailable(&error)));
                return;
            }
            // Reads are confirmed together, and a few dozen full pages exceed a link's capacity.
            if !until_there_is_room(&*outlet).await {
                return answer(Err(unavailable(&Unavailable::Overloaded)));
            }
            answer(home.replica.query(query).unwrap_or_else(|| Err(elsewhere(STOPPED))));
        });
    }
}

/// The body that a command stores and is charged for. A repeat stores none.
fn stored<'a>(body: &'a Body, verdict: &'a Verdict) -> Option<&'a Body> {
    match verdict {
        Verdict::Allow => Some(body),
        Verdict::Replace(replacement) => Some(replacement),
        Verdict::Refuse => None,
    }
}

fn admitted(admission: Result<Admission, Rejection>) -> Result<Answer, HomeError> {
    match admission.map_err(rejected)? {
        Admission::Admitted => Ok(Answer::Done),
        Admission::Revoked | Admission::Erasing => Err(revoked()),
        Admission::Banned => Err(banned()),
    }
}

fn written(outcome: Result<Reply, Unavailable>) -> Result<Answer, HomeError> {
    match outcome {
        Ok(Reply::Sent { conversation, cseq, ts, again }) => Ok(Answer::Sent { conversation, cseq, ts, again }),
        Ok(Reply::Amended { revision }) => Ok(Answer::Amended { rev: revision }),
        Ok(Reply::Made { conversation }) => Ok(Answer::Made { conversation }),
        Ok(Reply::Rejected(rejection)) => Err(rejected(rejection)),
        Ok(_) => Ok(Answer::Done),
        Err(error) => Err(unavailable(&error)),
    }
}
