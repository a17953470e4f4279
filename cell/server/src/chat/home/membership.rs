//! Creates groups and changes their members. A user cannot be added by a user whom they block.

use std::sync::Arc;
use std::time::Duration;

use cell_core::record::{ChangeMembers, MakeGroup, Moderated, Screened, Verdict};
use cell_core::{ACCEPTED_FOR_MS, Command};
use cell_protocol::{Answer, ErrorCode, Failure};
use cell_raft::runtime::spawn;
use cell_types::{ConversationId, ConversationKind, MemberChange, UserId};
use tokio::time::{Instant, sleep};

use super::pacing::GrowthGuard;
use super::refusal::{OVERLOADED_RETRY_MS, blocks_unknown};
use super::service::Home;

impl Home {
    pub(super) fn make_group_with(
        self: &Arc<Self>,
        make: MakeGroup,
        verdict: Verdict,
        answer: impl FnOnce(Result<Answer, Failure>) + Send + 'static,
    ) {
        if verdict == Verdict::Refuse {
            return self.write(moderated(Screened::MakeGroup(make, Vec::new()), verdict), answer);
        }
        let answer = holding(Some(self.pacing.mark_growing(ConversationId::group(&make.creator, make.mid))), answer);
        let home = self.clone();
        spawn(async move {
            match home.blockers(&make.creator, &make.users).await {
                Ok(excluded) if excluded.is_empty() => home.write(Command::MakeGroup(make), answer),
                Ok(excluded) => home.write(Command::MakeGroupWithout(make, excluded), answer),
                Err(error) => answer(Err(error)),
            }
        });
    }

    pub(super) fn change_members(
        self: &Arc<Self>,
        first: ChangeMembers,
        verdict: Verdict,
        answer: super::pipeline::Respond,
    ) {
        if first.change == MemberChange::Add {
            return self.add_members_with(first, verdict, answer);
        }
        self.change_part(first, ChangeParams::new(Verdict::Allow), answer);
    }

    fn add_members_with(
        self: &Arc<Self>,
        first: ChangeMembers,
        verdict: Verdict,
        answer: impl FnOnce(Result<Answer, Failure>) + Send + 'static,
    ) {
        let (id, params) = (first.conversation, ChangeParams::new(verdict));
        let answer = holding(self.may_grow(&first.by, id).then(|| self.pacing.mark_growing(id)), answer);
        let home = self.clone();
        // This also runs for a refused command, which may be the repeat of an accepted change that has parts left.
        spawn(async move {
            match home.blockers(&first.by, &first.users).await {
                Ok(excluded) => home.change_part(first, ChangeParams { excluded, ..params }, answer),
                Err(error) => answer(Err(error)),
            }
        });
    }

    /// The users in `among` who block `user`.
    pub(super) async fn blockers(&self, user: &UserId, among: &[UserId]) -> Result<Vec<UserId>, Failure> {
        let not_leader = || Failure::misrouted("the cell is electing a leader");
        if !self.is_leader() {
            return Err(not_leader());
        }

        match self.dispatcher.get() {
            Some(dispatcher) => match dispatcher.blockers(user, among).await {
                Some(blockers) => Ok(blockers),
                None => Err(if self.is_leader() { blocks_unknown() } else { not_leader() }),
            },
            None => Ok(Vec::new()),
        }
    }

    /// A non-member must not mark a group as growing, because that would throttle its members.
    fn may_grow(&self, by: &UserId, id: ConversationId) -> bool {
        let is_in = || self.replica.query(|state| state.mailboxes_for(by, id)).flatten().is_some();
        id.kind() == ConversationKind::Group && (self.pacing.is_growing(id) || is_in())
    }

    /// Applies this part and all later ones, and answers when all are done.
    fn change_part(
        self: &Arc<Self>,
        change: ChangeMembers,
        params: ChangeParams,
        answer: impl FnOnce(Result<Answer, Failure>) + Send + 'static,
    ) {
        let home = self.clone();
        let ChangeParams { excluded, verdict, until } = params.clone();
        let command = if verdict == Verdict::Refuse {
            moderated(Screened::Add(change.clone(), excluded), verdict)
        } else if excluded.is_empty() {
            Command::ChangeMembers(change.clone())
        } else {
            Command::AddWithout(change.clone(), excluded)
        };
        self.write(command, move |outcome| match outcome {
            Ok(done) => match change.next_part() {
                Some(next) => home.change_part(next, params, answer),
                None => answer(Ok(done)),
            },
            // The change has begun, and its client may have disconnected. A repeat would have to get every part through
            // the queue again.
            Err(Failure { code: ErrorCode::SlowDown, .. }) if change.part > 0 && Instant::now() < until => {
                spawn(async move {
                    sleep(Duration::from_millis(OVERLOADED_RETRY_MS)).await;
                    home.change_part(change, params, answer);
                });
            }
            refused => answer(refused),
        });
    }
}

/// The parameters that all parts of a change share.
#[derive(Clone)]
struct ChangeParams {
    excluded: Vec<UserId>,
    verdict: Verdict,
    /// Until this deadline, a later part that meets a full queue is retried.
    until: Instant,
}

impl ChangeParams {
    fn new(verdict: Verdict) -> Self {
        Self { excluded: Vec::new(), verdict, until: Instant::now() + Duration::from_millis(ACCEPTED_FOR_MS) }
    }
}

fn moderated(command: Screened, verdict: Verdict) -> Command {
    Moderated { command, verdict, may_start_direct: true }.into()
}

/// Until the answer, bodies for a growing group are charged as for the largest group.
fn holding<T>(growing: Option<Arc<GrowthGuard>>, answer: impl FnOnce(T)) -> impl FnOnce(T) {
    move |result| {
        drop(growing);
        answer(result);
    }
}
