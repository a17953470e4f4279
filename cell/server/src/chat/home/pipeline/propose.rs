//! Step 4: turns a client's command into a log command, and submits it.

use std::sync::Arc;

use cell_core::record::{
    self, Amend, AmendKind, Arrange, Block, ChangeMembers, Clear, FileCommand, Hide, Identified, MakeGroup, MarkRead,
    Marks, Moderated, Pin, Post, ReadAll, Recipient, RegisterPush, Rename, Report, Screened, SendMessage, SetTimer,
    ShowPresence, Verdict,
};
use cell_core::view::HistoryPage;
use cell_core::{Command as Write, INLINE_MEMBERS_MAX, Reply, State};
use cell_gateway::home::HomeCommand;
use cell_protocol::{Answer, Command, ErrorCode, Failure, Order, Target};
use cell_raft::runtime::spawn;
use cell_types::planted::{Planted, is_planted};
use cell_types::{Body, ConversationKind, MemberChange, UserId};

use super::cost::adds_data;
use super::{Caller, PAGE_BYTES_MAX, Respond, STOPPED};
use crate::chat::home::files::Upload;
use crate::chat::home::pacing::{Cost, Pacing};
use crate::chat::home::refusal::{disk_full, rejected, unavailable};
use crate::chat::home::service::Home;
use crate::chat::home::update_buffer::DeviceUpdate;

/// What a client's write becomes.
pub(super) enum Change {
    /// One log command that needs nothing more.
    Plain(Write),
    Identified(Identified),
    Post(Post),
    Edit(Amend),
    Report(Report, Option<String>),
    MakeGroup(MakeGroup),
    Members(ChangeMembers),
    Upload(Upload),
}

impl Home {
    pub(super) fn propose(self: &Arc<Self>, caller: Caller, command: HomeCommand, verdict: Verdict, respond: Respond) {
        match command {
            HomeCommand::Client(command) if command.order() == Order::Query => self.query(caller, command, respond),
            HomeCommand::AsViewer(command) => self.query_as_viewer(caller, command, respond),
            HomeCommand::Client(command) if adds_data(&command) && self.replica.is_full() => {
                respond(Err(if self.is_leader() { disk_full() } else { Failure::misrouted(STOPPED) }));
            }
            HomeCommand::Client(command) => match change(&caller, command) {
                Ok(change) => self.submit(caller.user, change, verdict, respond),
                Err(refusal) => respond(Err(refusal)),
            },
            HomeCommand::Acknowledge { device, upto } => {
                respond(self.update_connection(
                    &caller.user,
                    &device,
                    DeviceUpdate { acked: Some(upto), watched: None },
                ));
            }
            HomeCommand::WatchAs { device, users } => {
                respond(self.update_connection(
                    &caller.user,
                    &device,
                    DeviceUpdate { acked: None, watched: Some(users) },
                ));
            }
            HomeCommand::RegisterPush { device, registration } => {
                let register = RegisterPush { user: caller.user.clone(), device, registration };
                self.register_push(caller, register, respond);
            }
            HomeCommand::Admit { device, issued_at } => self.check_admission(caller, device, issued_at, respond),
        }
    }

    fn submit(self: &Arc<Self>, user: UserId, change: Change, verdict: Verdict, respond: Respond) {
        match change {
            Change::Plain(command) => self.write(command, respond),
            Change::Identified(write) => self.write_whole(write.into(), respond),
            Change::Post(post) => self.post(post, verdict, respond),
            Change::Edit(edit) => self.edit(edit, verdict, respond),
            Change::Report(report, comment) => self.report(report, comment, respond),
            Change::MakeGroup(make) => self.make_group_with(make, verdict, respond),
            Change::Members(first) => self.change_members(first, verdict, respond),
            Change::Upload(upload) => self.reserve_for_client(user, upload, respond),
        }
    }

    fn post(self: &Arc<Self>, post: Post, verdict: Verdict, respond: Respond) {
        let ((verdict, push), send) = (verdict.split(), &post.message);
        let cost = stored(&send.body, &verdict).and_then(|body| self.cost(&send.sender, &send.to, body, true));
        if is_planted(Planted::AckBeforeQuorum)
            && let Some(guess) = self.guess(send)
        {
            respond(Ok(guess));
            return self.write(Write::Send(post.message), |_| {});
        }
        // A block or a reserved file creates the row of a direct conversation without starting it, so its ID needs the check too.
        let must_exist =
            !self.application.permissions.start_direct && send.conversation().kind() == ConversationKind::Direct;
        self.write_paced(Post { verdict, must_exist, push, ..post }.into(), cost, respond);
    }

    fn edit(self: &Arc<Self>, edit: Amend, verdict: Verdict, respond: Respond) {
        let (verdict, _) = verdict.split();
        let body = edit.change.body().and_then(|body| stored(body, &verdict));
        let cost = body.and_then(|body| self.cost(&edit.by, &Recipient::Conversation(edit.conversation), body, false));
        let command = match verdict {
            Verdict::Allow => Write::Amend(edit),
            verdict => Moderated { command: Screened::Edit(edit), verdict, may_start_direct: true }.into(),
        };
        self.write_paced(command, cost, respond);
    }

    /// A report stores a copy of the message.
    fn report(self: &Arc<Self>, report: Report, comment: Option<String>, respond: Respond) {
        let len = self.evidence_len(report.conversation, report.cseq) + comment.as_ref().map_or(0, String::len);
        let cost = Pacing::cost_of_bytes(report.by.key(), len as u64);
        let command = match comment {
            Some(comment) => Write::Conversation(Box::new(record::ConversationCommand::Commented(report, comment))),
            None => report.into(),
        };
        self.write_paced(command, Some(cost), respond);
    }

    /// Submits a command to the log at once.
    pub(in crate::chat::home) fn write(
        self: &Arc<Self>,
        command: Write,
        respond: impl FnOnce(Result<Answer, Failure>) + Send + 'static,
    ) {
        self.submit_thawing(command, move |outcome| respond(written(outcome)));
    }

    /// Repeats a command that needs sealed blocks once they are thawed. Gateways wait for a change before they send the next one.
    fn submit_thawing(self: &Arc<Self>, command: Write, respond: impl FnOnce(Result<Reply, Failure>) + Send + 'static) {
        let (commit, again) =
            (self.meters.start_commit(), self.cold.is_enabled().then(|| (self.clone(), command.clone())));
        self.replica.submit(command, move |outcome| {
            commit.finish();
            match (outcome, again) {
                (Ok(Reply::Sealed(span)), Some((home, command))) => {
                    spawn(async move {
                        let charge = |user: &UserId, bytes| {
                            home.pacing.take(Pacing::cost_of_bytes(user.key(), bytes), home.replica.time())
                        };
                        respond(home.cold.repeat_thawed(command, span, &charge).await.map_err(Failure::from));
                    });
                }
                (Ok(Reply::Sealed(_)), None) => respond(Err(crate::durability::cold::Error::Off.into())),
                (outcome, _) => respond(outcome.map_err(|error| unavailable(&error))),
            }
        });
    }

    /// The same, and repeats a command that takes several log entries.
    fn write_whole(self: &Arc<Self>, command: Write, respond: Respond) {
        let home = self.clone();
        self.submit_thawing(command.clone(), move |outcome| match outcome {
            Ok(Reply::InProgress) => home.write_whole(command, respond),
            outcome => respond(written(outcome)),
        });
    }

    /// Submits a command, if the rate limits and the disk allow its cost.
    fn write_paced(self: &Arc<Self>, command: Write, cost: Option<Cost>, respond: Respond) {
        let Some(cost) = cost else { return self.write(command, respond) };
        // The last space on a nearly full volume goes to the users who have added little.
        let free_bytes =
            self.replica.space().filter(|space| space.is_nearly_full()).map_or(u64::MAX, cell_types::Space::room_bytes);
        let (writer, bytes) = cost.stored();
        let Some(share) = self.disk.take(writer, bytes, free_bytes) else { return respond(Err(disk_full())) };
        if let Err(too_fast) = self.pacing.take(cost, self.replica.time()) {
            return respond(Err(too_fast));
        }
        let home = self.clone();
        self.write(command, move |result| {
            // Nothing was written. Without a refund, the automatic retries of gateways and clients would use up the rate.
            if matches!(result, Err(_) | Ok(Answer::Sent { again: true, .. })) {
                home.pacing.refund(cost);
            } else {
                share.keep();
            }
            respond(result);
        });
    }

    /// The cost of a new or edited body. Nearly all are free, unless conversations have a rate limit.
    fn cost(&self, from: &UserId, to: &Recipient, body: &Body, is_new: bool) -> Option<Cost> {
        let (len, counts) = (body.as_bytes().len(), is_new && self.pacing.counts_messages());
        if !counts && self.pacing.is_free(len) {
            return None;
        }
        let conversation = to.conversation(from);
        // Checked before the state is read, because the growth may be applied in between.
        let is_growing = self.pacing.is_growing(conversation);
        let applied = match to {
            Recipient::User(_) => Some(2),
            Recipient::Conversation(_) => self.replica.query(|state| state.mailboxes_for(from, conversation))?,
        };
        let mailboxes = if is_growing && applied != Some(0) { INLINE_MEMBERS_MAX } else { applied? };
        // A non-member's refused sends must not use up the conversation's rate.
        Some(self.pacing.cost(from.key(), applied.filter(|_| counts).map(|_| conversation), len, mailboxes))
    }

    /// For a planted bug: the answer that a send gets if no other comes first.
    fn guess(&self, send: &SendMessage) -> Option<Answer> {
        let conversation = send.conversation();
        let newest = |state: &State| state.history(&send.sender, conversation, HistoryPage::Newest, 1, PAGE_BYTES_MAX);
        let last = self.replica.query(newest)?.ok()?.messages.pop()?;
        Some(Answer::Sent { conversation, cseq: last.cseq.next(), ts: self.replica.time(), again: false })
    }
}

/// Has an arm for every operation, so that a new one cannot be forgotten.
pub(super) fn change(caller: &Caller, command: Command) -> Result<Change, Failure> {
    let by = caller.user.clone();
    // A change without a `mid` is identified by its request.
    let members = |conversation, mid: Option<_>, change, users, role| {
        let mid = Some(mid.unwrap_or(caller.trace.as_mid()));
        Change::Members(ChangeMembers { by: caller.user.clone(), conversation, mid, change, users, part: 0, role })
    };
    let amend = |conversation, cseq, change| Amend { by: caller.user.clone(), conversation, cseq, change };
    let plain = Change::Plain;
    let identified = |mid, write| Change::Identified(Identified { mid, write });
    Ok(match command {
        Command::Send { to, mid, body, after, re, files } => Change::Post(Post {
            files,
            ..Post::new(SendMessage { sender: by, to: recipient(to)?, mid, body, after, re })
        }),
        Command::Edit { conversation, cseq, mid, body } => {
            Change::Edit(amend(conversation?, cseq, AmendKind::Edit { mid, body }))
        }
        Command::Delete { conversation, cseq } => plain(Write::Amend(amend(conversation?, cseq, AmendKind::Delete))),
        Command::React { mid, conversation, cseq, reaction, on } => {
            identified(mid, record::Write::React(amend(conversation?, cseq, AmendKind::React { reaction, on })))
        }
        Command::Read { conversation, upto } => {
            plain(Write::MarkRead(MarkRead { reader: by, conversation: conversation?, upto }))
        }
        Command::MakeGroup { mid, name, users, history } => {
            Change::MakeGroup(MakeGroup { creator: by, mid, name, history, users })
        }
        Command::AddMembers { conversation, mid, users } => {
            members(conversation?, Some(mid), MemberChange::Add, users, None)
        }
        Command::RemoveMembers { conversation, mid, users } => {
            members(conversation?, Some(mid), MemberChange::Remove, users, None)
        }
        Command::Leave { conversation, mid } => members(conversation?, mid, MemberChange::Leave, vec![by], None),
        Command::ChangeRole { conversation, mid, user, role } => {
            members(conversation?, mid, MemberChange::Role, vec![user], Some(role))
        }
        Command::Block { mid, user, on } => identified(mid, record::Write::Block(Block { by, user, on })),
        Command::Hide { conversation, cseq } => plain(Write::Hide(Hide { by, conversation: conversation?, cseq })),
        Command::Arrange { mid, conversation, mute_until, archived, marked, notify } => {
            let arrange = Arrange { user: by, conversation: conversation?, mute_until, archived };
            identified(mid, record::Write::Arrange(arrange, Marks { marked, notify }))
        }
        Command::SetTimer { mid, conversation, ttl } => {
            identified(mid, record::Write::SetTimer(SetTimer { by, conversation: conversation?, ttl }))
        }
        Command::ShowPresence { mid, to } => {
            identified(mid, record::Write::ShowPresence(ShowPresence { user: by, to }))
        }
        Command::Pin { mid, conversation, cseq, on } => {
            identified(mid, record::Write::Pin(Pin { by, conversation: conversation?, cseq, on }))
        }
        Command::ReadAll { mid, tag } => identified(mid, record::Write::ReadAll(ReadAll { user: by, tag })),
        Command::Release { conversation, file } => {
            plain(FileCommand::Release { uploader: by, conversation: conversation?, file }.into())
        }
        Command::Rename { conversation, mid, name } => {
            plain(Write::Rename(Rename { by, conversation: conversation?, mid, name }))
        }
        Command::Clear { conversation, upto } => plain(Write::Clear(Clear { by, conversation: conversation?, upto })),
        Command::Report { conversation, cseq, reason, comment } => {
            Change::Report(Report { by, conversation: conversation?, cseq, reason }, comment)
        }
        Command::Join { mid, conversation } => {
            identified(mid, record::Write::Join(record::Join { user: by, conversation: conversation? }))
        }
        Command::Upload { to, name, size } => {
            Change::Upload(Upload { request: caller.trace.as_mid(), to: recipient(to)?, name, size })
        }
        Command::History { .. }
        | Command::Conversations { .. }
        | Command::Members { .. }
        | Command::Receipts { .. }
        | Command::Pins { .. }
        | Command::Blocks { .. }
        | Command::Profiles { .. }
        | Command::Download { .. }
        | Command::Search { .. }
        | Command::View { .. }
        | Command::Watch { .. }
        | Command::Ping
        | Command::Inline
        | Command::RegisterPush(_)
        | Command::UnregisterPush => return Err(misrouted(&command)),
    })
}

/// Gateways never send these.
pub(super) fn misrouted(command: &Command) -> Failure {
    Failure::new(ErrorCode::BadRequest, format!("a home cell cannot execute `{}` this way", command.operation().name()))
}

fn recipient(to: Target) -> Result<Recipient, Failure> {
    Ok(match to {
        Target::User(user) => Recipient::User(user),
        Target::Conversation(id) => Recipient::Conversation(id?),
    })
}

/// The body that a command stores and is charged for. A repeat stores none.
fn stored<'a>(body: &'a Body, verdict: &'a Verdict) -> Option<&'a Body> {
    match verdict {
        Verdict::Allow | Verdict::Push(None, _) => Some(body),
        Verdict::Replace(replacement) | Verdict::Push(Some(replacement), _) => Some(replacement),
        Verdict::Refuse => None,
    }
}

fn written(outcome: Result<Reply, Failure>) -> Result<Answer, Failure> {
    match outcome? {
        Reply::Sent { conversation, cseq, ts, again } => Ok(Answer::Sent { conversation, cseq, ts, again }),
        Reply::Amended { revision } => Ok(Answer::Amended { rev: revision }),
        Reply::Created { conversation } => Ok(Answer::Made { conversation }),
        Reply::Rejected(rejection) => Err(rejected(rejection)),
        _ => Ok(Answer::Done),
    }
}
