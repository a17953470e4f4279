//! `users revoke` and `users erase --search` through the admin interface. Each call is repeated until it succeeds.
//!
//! The real commands need a socket. These make the same calls, but do not wait for requests in flight: the user must be offline.

use cell_admin::Admin;
use cell_admin::users::{BackupNote, ErasedConversation, ErasedPart, Remainder, SearchResults, StepCall, UserStep};
use cell_core::State;
use cell_types::{ConversationId, Cseq, KeyRange, UserId};
use serde::de::DeserializeOwned;
use tokio::time::sleep;

use super::planner::{CHANGED_WITHIN, call_admin};
use super::{Cell, Cluster, POLL_INTERVAL};
use crate::trace;

impl Cluster {
    pub async fn revoke(&self, user: &UserId) {
        self.noted(user, UserStep::Revoke).await;
    }

    pub async fn erase(&self, user: &UserId) {
        self.revoke(user).await;
        self.erase_in(user, &[KeyRange::ALL]).await;
    }

    /// Erases the user from the conversations in these ranges.
    pub async fn erase_in(&self, user: &UserId, ranges: &[KeyRange]) {
        let mut rest = Some(ConversationId::FIRST);
        while let Some(from) = rest {
            let SearchResults { conversations, next } = self.step(user, UserStep::Search { from }).await;
            let matching = conversations.iter().map(|matching| matching.conversation);
            for id in matching.filter(|id| ranges.iter().any(|range| range.contains(id.home()))) {
                self.erase_conversation(user, id).await;
            }
            rest = next;
        }
        self.noted(user, UserStep::EraseUser).await;
        trace::log(|| format!("{user} is erased"));
    }

    async fn erase_conversation(&self, user: &UserId, id: ConversationId) {
        let mut after = Cseq::ZERO;
        let erased = loop {
            let ErasedPart { rest, .. } = self.step(user, UserStep::EraseConversation { of: id, after }).await;
            match rest {
                Remainder::After(next) => after = next,
                Remainder::Nothing(erased) => break erased,
            }
        };
        let ErasedConversation { conversation, incarnation, eseq, cseq } = erased;
        self.noted(user, UserStep::Forget { conversation, incarnation, eseq, cseq }).await;
    }

    async fn noted(&self, user: &UserId, step: UserStep) {
        while self.step::<BackupNote>(user, step.clone()).await != BackupNote::Stored {
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn step<T: DeserializeOwned>(&self, user: &UserId, step: UserStep) -> T {
        let key = step.placement(user);
        let owns = |state: &State| state.ranges().iter().any(|(range, _)| range.contains(key));
        loop {
            for leader in self.cells.iter().filter_map(Cell::leader) {
                if leader.assembly().is_none_or(|it| it.replica.read(owns) != Some(true)) {
                    continue;
                }
                let call = StepCall::new(user.clone(), step.clone());
                match call_admin(leader, CHANGED_WITHIN, |admin| async move { admin.user_step(call).await }).await {
                    Some(Ok(json)) => {
                        return serde_json::from_slice(&json).expect("a step has its documented response");
                    }
                    Some(Err(refusal)) => {
                        trace::log(|| format!("{} refuses a call about {user}: {refusal}", leader.slot))
                    }
                    None => {}
                }
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}
