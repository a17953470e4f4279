//! Reads and commands that may need sealed blocks.

use std::sync::Arc;
use std::time::Duration;

use cell_core::cold::{Fetch, Loaded, Need, Span, Thawing, faulted};
use cell_core::{Command, Reply, State};
use cell_protocol::Failure;
use cell_raft::runtime::{run_blocking, spawn};
use cell_types::{Space, UserId};
use futures_util::future::join_all;
use tokio::time::{Instant, timeout_at};

use super::{Cold, Enabled, Error, lock};

/// Less than the 5 s after which another replica repeats its call.
pub(crate) const REQUEST_MAX: Duration = Duration::from_secs(4);

/// A few frames are decoded in less time than a switch of threads takes.
const INLINE_LEN_MAX: usize = 48 << 10;

impl Cold {
    /// As [`cell_raft::Replica::query`], and repeats the read with the sealed blocks that it lacks.
    pub(crate) async fn query<T>(
        &self,
        mut query: impl FnMut(&State) -> Result<T, cell_core::Error>,
    ) -> Result<T, Error> {
        let (mut deadline, mut held, mut failure) = (None, Vec::new(), None);
        loop {
            match self.replica.query(|state| faulted(query(state))).ok_or(Error::NOT_LEADER)? {
                Ok(result) => return Ok(result),
                Err(need) => {
                    if let Some(error) = failure.take_if(|_| need.is_unreadable) {
                        return Err(error);
                    }
                    let deadline = *deadline.get_or_insert_with(|| Instant::now() + REQUEST_MAX);
                    let (loaded, error) = Box::pin(self.fetch_or_mark(deadline, need)).await;
                    held.push(loaded);
                    failure = error.or(failure);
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
            Reply::Sealed(span) => Box::pin(self.repeat_thawed(command, span, &|_, _| Ok(()))).await,
            reply => Ok(reply),
        }
    }

    /// For a command whose reply was [`Reply::Sealed`]. It thaws nothing for a command that changes nothing. `charge` admits the
    /// bytes of a user's thaw.
    pub(crate) async fn repeat_thawed(
        &self,
        command: Command,
        mut span: Span,
        charge: &(dyn Fn(&UserId, u64) -> Result<(), Failure> + Sync),
    ) -> Result<Reply, Error> {
        let (enabled, deadline) = (self.enabled.as_ref().ok_or(Error::Off)?, Instant::now() + REQUEST_MAX);
        while Instant::now() < deadline {
            let (payer, deletes) = match self.query(|state| state.thawing(&command)).await? {
                Thawing::Needless(reply) => return Ok(reply),
                Thawing::Needed { payer, deletes } => (payer, deletes),
            };
            while let Some(thaw) = self.query(|state| state.thaw(&span)).await? {
                self.check_room(deletes)?;
                payer.iter().try_for_each(|user| charge(user, thaw.weight())).map_err(Error::Refused)?;
                enabled.commit(thaw).await?;
            }
            match self.replica.propose(command.clone()).await? {
                Reply::Sealed(next) => span = next,
                reply => return Ok(reply),
            }
        }
        Err(Error::Timeout)
    }

    /// The volume's reserve is for new messages and for deletions.
    fn check_room(&self, deletes: bool) -> Result<(), Error> {
        if self.replica.is_full() || (!deletes && self.replica.space().is_some_and(Space::is_nearly_full)) {
            self.leader()?.make_room();
            return Err(Error::NoRoom);
        }
        Ok(())
    }

    pub(super) async fn thaw(&self, span: &Span) -> Result<(), Error> {
        while let Some(thaw) = self.query(|state| state.thaw(span)).await? {
            self.enabled.as_ref().ok_or(Error::Off)?.commit(thaw).await?;
        }
        Ok(())
    }

    /// What a read lacks stays in the cache at least until the result is dropped.
    pub(crate) async fn fetch(&self, need: Need) -> Result<Vec<Loaded>, Error> {
        let (loaded, error) = self.fetch_or_mark(Instant::now() + REQUEST_MAX, need).await;
        error.map_or(Ok(loaded), Err)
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

    /// As [`Self::fetch`], and marks what has failed as unreadable until the result is dropped.
    pub(crate) async fn fetch_or_mark(&self, deadline: Instant, need: Need) -> (Vec<Loaded>, Option<Error>) {
        let fetch = async |fetch: &Fetch| {
            let enabled = self.enabled.as_ref().ok_or(Error::Off)?;
            let result = timeout_at(deadline, enabled.load(fetch)).await.unwrap_or(Err(Error::Timeout));
            result.inspect_err(|_| *lock(&enabled.failed) = Some(fetch.clone()))
        };
        let (results, mut failure) = (join_all(need.fetches.iter().map(fetch).collect::<Vec<_>>()).await, None);
        let loaded = results.into_iter().zip(&need.fetches).map(|(result, fetch)| {
            result.unwrap_or_else(|error| {
                failure = Some(error);
                fetch.mark_unreadable()
            })
        });
        (loaded.collect(), failure)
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
