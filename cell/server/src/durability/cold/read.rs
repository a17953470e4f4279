//! Reads and commands that may need sealed blocks.

use std::sync::Arc;
use std::time::Duration;

use cell_core::cold::{Fetch, Loaded, Need, Span, faulted};
use cell_core::{Command, Reply, State};
use cell_raft::runtime::{run_blocking, spawn};
use futures_util::future::try_join_all;
use tokio::time::{Instant, timeout_at};

use super::{Cold, Enabled, Error, lock};

/// Less than the 5 s after which another replica repeats its call.
const REQUEST_MAX: Duration = Duration::from_secs(4);

/// A few frames are decoded in less time than a switch of threads takes.
const INLINE_LEN_MAX: usize = 48 << 10;

impl Cold {
    /// As [`cell_raft::Replica::query`], and repeats the read with the sealed blocks that it lacks.
    pub(crate) async fn query<T>(
        &self,
        mut query: impl FnMut(&State) -> Result<T, cell_core::Error>,
    ) -> Result<T, Error> {
        let (mut deadline, mut held) = (None, Vec::new());
        loop {
            match self.replica.query(|state| faulted(query(state))).ok_or(Error::NOT_LEADER)? {
                Ok(result) => return Ok(result),
                Err(need) => {
                    let deadline = *deadline.get_or_insert_with(|| Instant::now() + REQUEST_MAX);
                    held.push(Box::pin(self.fetch_until(deadline, need)).await?);
                }
            }
        }
    }

    /// As [`cell_raft::Replica::propose`], and repeats the command once the blocks that it needs are thawed.
    pub(crate) async fn propose(&self, command: Command) -> Result<Reply, Error> {
        if !self.is_enabled() {
            let reply = self.replica.propose(command).await?;
            return if matches!(reply, Reply::Sealed(_)) { Err(Error::Off) } else { Ok(reply) };
        }
        match self.replica.propose(command.clone()).await? {
            Reply::Sealed(span) => Box::pin(self.repeat_thawed(command, span)).await,
            reply => Ok(reply),
        }
    }

    /// For a command whose reply was [`Reply::Sealed`].
    pub(crate) async fn repeat_thawed(&self, command: Command, mut span: Span) -> Result<Reply, Error> {
        let deadline = Instant::now() + REQUEST_MAX;
        while Instant::now() < deadline {
            self.thaw(&span).await?;
            match self.replica.propose(command.clone()).await? {
                Reply::Sealed(next) => span = next,
                reply => return Ok(reply),
            }
        }
        Err(Error::Timeout)
    }

    pub(super) async fn thaw(&self, span: &Span) -> Result<(), Error> {
        while let Some(thaw) = self.query(|state| state.thaw(span)).await? {
            self.enabled.as_ref().ok_or(Error::Off)?.commit(thaw).await?;
        }
        Ok(())
    }

    /// What a read lacks stays in the cache at least until the result is dropped.
    pub(crate) async fn fetch(&self, need: Need) -> Result<Vec<Loaded>, Error> {
        self.fetch_until(Instant::now() + REQUEST_MAX, need).await
    }

    /// For a background task that will repeat its read anyway. The status shows a failure.
    pub(crate) fn prefetch(self: &Arc<Self>, need: Need) {
        let cold = self.clone();
        spawn(async move {
            if let Err(error) = cold.fetch(need).await {
                tracing::debug!(%error, "failed to fetch sealed history; will retry");
            }
        });
    }

    async fn fetch_until(&self, deadline: Instant, need: Need) -> Result<Vec<Loaded>, Error> {
        let enabled = self.enabled.as_ref().ok_or(Error::Off)?;
        let fetch = |fetch: Fetch| async move {
            let result = timeout_at(deadline, enabled.load(&fetch)).await.unwrap_or(Err(Error::Timeout));
            result.inspect_err(|_| *lock(&enabled.failed) = Some(fetch))
        };
        try_join_all(need.fetches.into_iter().map(fetch)).await
    }
}

impl Enabled {
    pub(super) async fn load(&self, fetch: &Fetch) -> Result<Loaded, Error> {
        let _permit = self.fetches.acquire().await.expect("the semaphore is never closed");
        let decode = async |bytes: bytes::Bytes| {
            let loaded = if bytes.len() <= INLINE_LEN_MAX {
                fetch.load(&bytes)
            } else {
                let fetch = fetch.clone();
                run_blocking(move || fetch.load(&bytes)).await
            };
            loaded.map_err(|damage| Error::Damaged(fetch.segment(), damage))
        };
        let first = async { decode(self.read_range(fetch.segment(), fetch.bytes()).await?).await };
        match first.await {
            // A piece may be damaged, or may have moved.
            Err(error) if self.is_in_cells() => {
                tracing::debug!(%error, "failed to read a part of a segment; reading all its pieces");
                decode(Box::pin(self.read_range_verified(fetch.segment(), fetch.bytes())).await?).await
            }
            result => result,
        }
    }
}
