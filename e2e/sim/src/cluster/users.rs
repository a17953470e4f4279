//! `users revoke` and `users erase --search` through the admin interface. Each call is repeated until it succeeds.
//!
//! The real commands need a socket. These make the same calls, but do not wait for requests in flight: the user must be offline.

use cell_admin::users::{ErasedPart, Remainder, SearchResults};
use cell_admin::{Refusal, Users};
use cell_core::State;
use cell_server::chat::users::ReplicaUsers;
use cell_types::{ConversationId, Cseq, KeyRange, PlacementKey, UserId};
use tokio::time::sleep;

use super::planner::{CHANGED_WITHIN, call_admin};
use super::{Cell, Cluster, POLL_INTERVAL};
use crate::trace;

impl Cluster {
    pub async fn revoke(&self, user: &UserId) {
        self.call_owner(user.placement(), user, |home, user| async move { home.revoke_tokens(user, None).await }).await;
    }

    pub async fn erase(&self, user: &UserId) {
        self.revoke(user).await;
        self.erase_in(user, &[KeyRange::ALL]).await;
    }

    /// Erases the user from the conversations in these ranges.
    pub async fn erase_in(&self, user: &UserId, ranges: &[KeyRange]) {
        let mut rest = Some(ConversationId::FIRST);
        while let Some(from) = rest {
            let search = |owner: ReplicaUsers, user| async move { owner.search_conversations(user, from).await };
            let SearchResults { conversations, next } = self.call_owner(from.home(), user, search).await;
            let matching = conversations.iter().map(|matching| matching.conversation);
            for id in matching.filter(|id| ranges.iter().any(|range| range.contains(id.home()))) {
                self.erase_conversation(user, id).await;
            }
            rest = next;
        }
        self.call_owner(
            user.placement(),
            user,
            |home, user| async move { home.erase_user(user, Vec::new(), None).await },
        )
        .await;
        trace::log(|| format!("{user} is erased"));
    }

    async fn erase_conversation(&self, user: &UserId, id: ConversationId) {
        let mut after = Cseq::ZERO;
        let erased = loop {
            let erase = |home: ReplicaUsers, user| async move { home.erase_conversation(user, id, after, None).await };
            let ErasedPart { rest, .. } = self.call_owner(id.home(), user, erase).await;
            match rest {
                Remainder::After(next) => after = next,
                Remainder::Nothing(erased) => break erased,
            }
        };
        let forget = |home: ReplicaUsers, user| async move { home.erase_user(user, vec![erased], None).await };
        self.call_owner(user.placement(), user, forget).await;
    }

    async fn call_owner<T, F>(&self, key: PlacementKey, user: &UserId, call: impl Fn(ReplicaUsers, UserId) -> F) -> T
    where
        T: Send + 'static,
        F: Future<Output = Result<T, Refusal>> + Send + 'static,
    {
        let owns = |state: &State| state.ranges().iter().any(|(range, _)| range.contains(key));
        loop {
            for leader in self.cells.iter().filter_map(Cell::leader) {
                let Some(assembly) = leader.assembly().filter(|it| it.replica.read(owns) == Some(true)) else {
                    continue;
                };
                let called = call(ReplicaUsers::new(leader.identity(), &assembly), user.clone());
                match call_admin(leader, CHANGED_WITHIN, |_| called).await {
                    Some(Ok(answer)) => return answer,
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
