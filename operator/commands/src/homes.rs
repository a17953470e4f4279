//! Finds the home cell of a user or a conversation, and calls its leader.

use std::collections::BTreeMap;
use std::future::Future;
use std::time::Duration;

use anyhow::bail;
use cell_admin::client::Error;
use cell_admin::{Client, Refusal};
use cell_types::{CellName, Epoch, PlacementKey, ReplicaName, ReplicaStatus, Role};
use tokio::time::{Instant, sleep};

/// Longer than an election, and than the cutover of a range.
const RETRY_TIMEOUT: Duration = Duration::from_secs(20);
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Access to the replicas of a cluster.
pub trait Cells {
    /// The cluster's name.
    fn cluster(&self) -> String;

    /// The statuses of the replicas that respond in time. Each call discovers the replicas again, because they can
    /// change.
    fn statuses(&mut self) -> impl Future<Output = anyhow::Result<BTreeMap<ReplicaName, ReplicaStatus>>>;

    /// The client for a replica that has responded.
    fn client(&self, replica: &ReplicaName) -> Option<&Client>;

    /// The status command to suggest when no replica responds.
    fn status_command(&self) -> &'static str;
}

/// A call was retried until its deadline. It may succeed later.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Unavailable(String);

/// The cells, and their latest statuses, which list the ranges that they own.
pub(crate) struct Homes<C> {
    pub(crate) cells: C,
    statuses: BTreeMap<ReplicaName, ReplicaStatus>,
    /// Set if the calls repeat an erasure that finished at this time.
    pub(crate) erased_at: Option<cell_types::Timestamp>,
}

impl<C: Cells> Homes<C> {
    pub(crate) fn new(cells: C) -> Self {
        Self { cells, statuses: BTreeMap::new(), erased_at: None }
    }

    /// Calls the leader of the cell that owns `key`, and follows changes of leader and owner. `call` may be repeated,
    /// because a response can be lost.
    pub(crate) async fn call<T>(
        &mut self,
        key: PlacementKey,
        call: impl AsyncFn(&Client) -> Result<T, Error>,
    ) -> anyhow::Result<T> {
        self.call_within(RETRY_TIMEOUT, key, call).await
    }

    /// Like [`Self::call`], retrying for up to `timeout`.
    pub(crate) async fn call_within<T>(
        &mut self,
        timeout: Duration,
        key: PlacementKey,
        call: impl AsyncFn(&Client) -> Result<T, Error>,
    ) -> anyhow::Result<T> {
        let deadline = Instant::now() + timeout;
        loop {
            let failed = match self.leader_of(key) {
                None => "no reachable leader owns this key".to_owned(),
                Some(home) => match call(home).await {
                    Ok(response) => return Ok(response),
                    Err(error) if is_retryable(&error) => error.to_string(),
                    Err(error) => return Err(error.into()),
                },
            };
            if Instant::now() > deadline {
                let command = self.cells.status_command();
                bail!(Unavailable(format!("the cell that owns {key} is unavailable: {failed}; see `{command}`")));
            }
            if !self.statuses.is_empty() {
                sleep(RETRY_DELAY).await;
            }
            self.statuses = self.cells.statuses().await?;
        }
    }

    /// Like [`Self::call`], for each item. The first attempts are concurrent.
    pub(crate) async fn call_each<I, T>(
        &mut self,
        items: &[I],
        key: impl Fn(&I) -> PlacementKey,
        call: impl AsyncFn(&Client, &I) -> Result<T, Error>,
    ) -> anyhow::Result<Vec<T>> {
        let attempt = async |item| call(self.leader_of(key(item))?, item).await.ok();
        let attempts = futures_util::future::join_all(items.iter().map(attempt)).await;
        let mut responses = Vec::with_capacity(items.len());
        for (item, attempt) in items.iter().zip(attempts) {
            responses.push(match attempt {
                Some(response) => response,
                None => self.call(key(item), async |home| call(home, item).await).await?,
            });
        }
        Ok(responses)
    }

    /// The cell that owns this key according to the latest statuses, and its leader.
    pub(crate) fn home_of(&self, key: PlacementKey) -> Option<(&CellName, &ReplicaName)> {
        let (_, leader) = self.owner_of(key)?;
        Some((&self.statuses.get(leader)?.identity.cell, leader))
    }

    fn leader_of(&self, key: PlacementKey) -> Option<&Client> {
        self.cells.client(self.owner_of(key)?.1)
    }

    fn owner_of(&self, key: PlacementKey) -> Option<(Epoch, &ReplicaName)> {
        let owns = |status: &ReplicaStatus| {
            status.ranges.iter().filter(|(range, _)| range.contains(key)).map(|(_, epoch)| *epoch).max()
        };
        let leaders = self.statuses.iter().filter(|(_, status)| status.role == Role::Leader);
        let owners =
            leaders.filter_map(|(replica, status)| Some((owns(status)?, status.raft_term, status.node, replica)));
        owners.max().map(|(epoch, .., replica)| (epoch, replica))
    }
}

/// Whether a retry, possibly at another replica, may succeed.
pub(crate) fn is_retryable(error: &Error) -> bool {
    matches!(
        error,
        Error::Unreachable(_)
            | Error::TimedOut
            | Error::Refused(Refusal::NotLeader { .. } | Refusal::Unavailable(_) | Refusal::OtherCell(_))
    )
}
