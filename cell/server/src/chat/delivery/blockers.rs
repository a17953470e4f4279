//! Queries other cells for whether some users block another user. A block is stored with the direct conversation of the
//! two.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_core::Command;
use cell_core::record::FindBlockers;
use cell_types::{CellName, ConversationId, UserId};
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};

use super::Dispatcher;
use crate::cluster::calls::CommandResult;

/// Longer than a failover or a cutover, and well below the ten seconds for which a gateway waits.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(4);

const RETRY_PAUSE: Duration = Duration::from_millis(100);

impl Dispatcher {
    /// The users in `among` who block `user`. `None` if a cell does not respond, because it may hold a block.
    pub(crate) async fn blockers(&self, user: &UserId, among: &[UserId]) -> Option<Vec<UserId>> {
        let (mut pending, mut blockers) = (among.to_vec(), Vec::new());
        let query_all = async {
            loop {
                let groups = self.by_cell(user, std::mem::take(&mut pending)).into_iter();
                for result in join_all(groups.map(|(cell, among)| self.query_blockers(cell, user, among))).await {
                    match result {
                        Ok(batch) => blockers.extend(batch),
                        Err(unanswered) => pending.extend(unanswered),
                    }
                }
                if pending.is_empty() {
                    break;
                }
                sleep(RETRY_PAUSE).await;
            }
        };
        timeout(RESPONSE_TIMEOUT, query_all).await.ok().map(|()| blockers)
    }

    fn by_cell(&self, user: &UserId, others: Vec<UserId>) -> BTreeMap<Option<CellName>, Vec<UserId>> {
        let mut by_cell: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for other in others {
            by_cell
                .entry(self.caller.descriptors.owner(ConversationId::direct(user, &other).home()))
                .or_default()
                .push(other);
        }
        by_cell
    }

    /// Returns the blockers, or else the users to query again.
    async fn query_blockers(
        &self,
        cell: Option<CellName>,
        user: &UserId,
        among: Vec<UserId>,
    ) -> Result<Vec<UserId>, Vec<UserId>> {
        let Some(cell) = cell else { return Err(among) };
        let find = Command::FindBlockers(FindBlockers { user: user.clone(), among: among.clone() });
        match self.client(cell).call(vec![find]).await.map(|mut results| results.pop()) {
            Ok(Some(CommandResult::Blockers(blockers))) => Ok(blockers),

            _ => Err(among),
        }
    }
}
