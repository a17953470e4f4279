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
use crate::calls::Told;

/// Longer than a failover or a cutover, and well below the ten seconds for which a gateway waits.
const ANSWER_WITHIN: Duration = Duration::from_secs(4);

const RETRY_PAUSE: Duration = Duration::from_millis(100);

impl Dispatcher {
    /// The users in `among` who block `user`. `None` if a cell does not respond, because it may hold a block.
    pub(crate) async fn blockers(&self, user: &UserId, among: &[UserId]) -> Option<Vec<UserId>> {
        let (mut open, mut blockers) = (among.to_vec(), Vec::new());
        let ask_all = async {
            loop {
                let asked = self.by_cell(user, std::mem::take(&mut open)).into_iter();
                for answer in join_all(asked.map(|(cell, among)| self.ask(cell, user, among))).await {
                    match answer {
                        Ok(found) => blockers.extend(found),
                        Err(unanswered) => open.extend(unanswered),
                    }
                }
                if open.is_empty() {
                    break;
                }
                sleep(RETRY_PAUSE).await;
            }
        };
        timeout(ANSWER_WITHIN, ask_all).await.ok().map(|()| blockers)
    }

    fn by_cell(&self, user: &UserId, others: Vec<UserId>) -> BTreeMap<Option<CellName>, Vec<UserId>> {
        let mut by_cell: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for other in others {
            by_cell
                .entry(self.caller.board.owner(ConversationId::direct(user, &other).home()))
                .or_default()
                .push(other);
        }
        by_cell
    }

    /// Returns the blockers, or else the users to query again.
    async fn ask(&self, cell: Option<CellName>, user: &UserId, among: Vec<UserId>) -> Result<Vec<UserId>, Vec<UserId>> {
        let Some(cell) = cell else { return Err(among) };
        let find = Command::FindBlockers(FindBlockers { user: user.clone(), among: among.clone() });
        match self.line(cell).call(vec![find]).await.map(|mut told| told.pop()) {
            Ok(Some(Told::Blockers(found))) => Ok(found),

            _ => Err(among),
        }
    }
}
