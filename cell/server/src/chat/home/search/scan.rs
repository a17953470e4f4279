//! One scan of a conversation at its leader. It runs outside the state's lock and off the reactor, and is charged to
//! its requester.

use std::collections::VecDeque;
use std::sync::Arc;

use cell_api::op::SearchStep;
use cell_api::{Json, Outcome};
use cell_core::messages::ReplyCounts;
use cell_core::scan::{Matcher, PageLimits, Scan, ScanResult, Span};
use cell_core::{Error, State};
use cell_protocol::{Failure, SearchFilter};
use cell_raft::runtime::run_blocking;
use cell_types::{ConversationId, Cseq, Level, UserId};
use tokio::time::Instant;

use super::Searcher;
use crate::chat::home::refusal::{refusal, stopped, unavailable};
use crate::chat::home::scheduler::READ;
use crate::durability::cold;

/// The work limit of one request, in short messages: some tens of milliseconds.
pub(super) const WORK_MAX: u32 = 32_768;

/// Where a scan begins without a cursor.
pub(super) const NEWEST: Cseq = Cseq::new(u64::MAX);

pub(super) struct Query {
    /// `None` for the backend.
    pub(super) reader: Option<UserId>,
    pub(super) filter: SearchFilter,
    pub(super) newest: Cseq,
    pub(super) room: PageLimits,
    pub(super) work: u32,
}

impl Searcher {
    /// Executes another leader's request.
    pub(crate) async fn search_step(&self, id: ConversationId, step: SearchStep) -> Outcome {
        match step {
            SearchStep::Messages { user, filter, newest, count, bytes, work } => {
                let (room, work) = (PageLimits { count, bytes }, work.min(WORK_MAX));
                let (matches, replies) =
                    self.find(id, Query { reader: Some(user), filter, newest, room, work }).await?;
                Ok(if matches.is_incomplete {
                    Json::pack(&(matches, replies, true))
                } else {
                    Json::pack(&(matches, replies))
                })
            }
            // This step is not scheduled: each cell queries a message once, so the work is proportional to that of the
            // sends.
            SearchStep::Mentions { after, since } => {
                let span = Span { newest: NEWEST, after, work: WORK_MAX };
                Ok(Json::pack(&self.scan(|state| state.scan(None, id, span), move |scan| scan.mentions(since)).await?))
            }
        }
    }

    pub(super) async fn find(&self, id: ConversationId, query: Query) -> Result<(ScanResult, ReplyCounts), Failure> {
        let Query { reader, filter, newest, room, work } = query;
        // The backend has a share for each conversation, as if that were a user.
        let payer = reader.clone().unwrap_or_else(|| id.to_string().parse().expect("an ID is short and printable"));
        let turn = self.scheduler.turn(&payer, READ).await?;
        let (re, matcher) = (filter.re, Matcher::of_terms(filter.terms()).replying_to(filter.re));
        let matcher = Arc::new(matcher.sent_by(filter.from).mentioning(filter.mentions));
        let (mut matches, mut fetched) = (ScanResult { next: Some(newest), ..ScanResult::default() }, VecDeque::new());
        let (deadline, mut failure) = (Instant::now() + cold::REQUEST_MAX, None);
        while let Some(newest) = matches.next {
            let span = Span { newest, after: Cseq::ZERO, work: work.saturating_sub(matches.work) };
            let open = |state: &State| match re {
                Some(parent) => state.scan_replies(reader.as_ref(), id, span, parent),
                None => state.scan(reader.as_ref(), id, span),
            };
            let (scheduler, payer, matcher, earlier) =
                (self.scheduler.clone(), payer.clone(), matcher.clone(), matches);
            let need;
            (matches, need) = self
                .scan(open, move |scan| scheduler.timed(&payer, || scan.find(&matcher, room, earlier.clone())))
                .await?;
            let Some(need) = need else { break };
            // The next scan needs at most the postings and the frames of the last two fetches.
            fetched.truncate(1);
            let (loaded, error) = self.leader.cold.fetch_or_mark(deadline, need).await;
            fetched.push_front(loaded);
            failure = error.or(failure);
        }
        if matches.is_incomplete && self.leader.replica.level() < Level::UNREADABLE_HISTORY {
            return Err(failure.unwrap_or(cold::Error::Timeout).into());
        }
        turn.end(matches.bytes as usize);
        let replies = self.leader.replica.query(|state| state.reply_counts(id, &matches.messages));
        Ok((matches, replies.ok_or_else(stopped)?))
    }

    async fn scan<T: Send + 'static>(
        &self,
        open: impl Fn(&State) -> Result<Result<Scan, cell_core::Rejection>, Error>,
        work: impl Fn(Scan) -> Result<T, Error> + Send + Sync + 'static,
    ) -> Result<T, Failure> {
        self.leader.confirm().await.map_err(|error| unavailable(&error))?;
        let permit = self.scheduler.scan_permit().await;
        let work = Arc::new(work);
        let scan = self.leader.replica.query(&open).ok_or_else(stopped)?.map_err(refusal)?;
        let shared = work.clone();
        // The thread keeps the permit, because it continues if the caller is cancelled.
        let (outcome, _permit) = run_blocking(move || (shared(scan), permit)).await;
        outcome.or_else(|error| {
            // The file may have been replaced meanwhile. If it is damaged, the same error under the lock stops the replica.
            tracing::warn!(%error, "a search failed to read the state file, and is repeated");
            let again = |state: &State| match open(state)? {
                Ok(scan) => work(scan).map(Ok),
                Err(rejection) => Ok(Err(rejection)),
            };
            self.leader.replica.query(again).ok_or_else(stopped)?.map_err(refusal)
        })
    }
}
