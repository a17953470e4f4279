//! openraft's network: one client per target and purpose, on the shared links.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use futures_util::{Stream, StreamExt, stream};
use openraft::OptionalSend;
use openraft::alias::SnapshotOf;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
    VoteResponse,
};
use tokio::sync::watch;
use tokio::time::sleep;

use super::append::Pipeline;
use super::link::Link;
use super::{APPEND_PROGRESS_TIMEOUT, Error, Links, Request, Response, snapshot};
use crate::machine::{Machine, Snapshot};
use crate::seams::Channel;
use crate::types::{Member, TypeConfig, Vote};

/// openraft retries a failed replication immediately. Without a pause, a dead follower would cost as much as a busy
/// one.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// Signals the end of the run that a client belongs to. openraft lets every append finish, which takes seconds with a
/// silent peer, and a client keeps the state file open.
#[derive(Clone)]
pub(crate) struct RunEnd(pub(crate) watch::Receiver<bool>);

impl RunEnd {
    /// Runs a request or one step of an append. An error is returned after a pause, or immediately when the run is
    /// over.
    async fn step<T>(&mut self, step: impl Future<Output = Result<T, Error>>) -> Result<T, RPCError<TypeConfig>> {
        let paused = async {
            let outcome = step.await;
            if outcome.is_err() {
                sleep(RETRY_PAUSE).await;
            }
            outcome
        };
        tokio::select! {
            biased;
            outcome = paused => outcome.map_err(rpc_error),
            _ = self.0.wait_for(|is_over| *is_over) => Err(rpc_error(Error::Broken)),
        }
    }
}

/// The factory of openraft's clients.
#[derive(Clone)]
pub(crate) struct Network {
    pub(crate) links: Links,
    pub(crate) machine: Machine,
    pub(crate) end: RunEnd,
}

impl Network {
    fn client(&self, target: u64, member: &Member, channel: Channel) -> Client {
        Client {
            target,
            appends: self.links.to(&member.replica, channel),
            channel,
            small: self.links.to(&member.replica, Channel::Heartbeat),
            bulk: self.links.to(&member.replica, Channel::Bulk),
            machine: self.machine.clone(),
            end: self.end.clone(),
        }
    }
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Client;

    async fn new_client(&mut self, target: u64, member: &Member) -> Client {
        self.client(target, member, Channel::Log)
    }

    async fn new_heartbeat_client(&mut self, target: u64, member: &Member) -> Client {
        self.client(target, member, Channel::Heartbeat)
    }

    async fn new_snapshot_client(&mut self, target: u64, member: &Member) -> Client {
        self.client(target, member, Channel::Bulk)
    }
}

pub(crate) struct Client {
    target: u64,
    /// The channel of `appends`.
    channel: Channel,
    appends: Arc<Link>,
    /// Votes and transfers must not wait behind a large append.
    small: Arc<Link>,
    bulk: Arc<Link>,
    machine: Machine,
    /// Declared last, so that the state is already released when the run sees this dropped.
    end: RunEnd,
}

impl RaftNetworkV2<TypeConfig> for Client {
    type SnapshotData = Snapshot;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RPCError<TypeConfig>> {
        let mut responses = self.stream_append(stream::iter([request]), option).await?;
        responses.next().await.unwrap_or_else(|| Err(rpc_error(Error::Broken)))
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _option: RPCOption,
    ) -> BoxFuture<
        's,
        Result<BoxStream<'s, Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>>, RPCError<TypeConfig>>,
    >
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        Box::pin(async move {
            let mux = self.end.step(self.appends.connected()).await?;
            let pipeline =
                Pipeline::open(mux, (self.target, self.channel), self.machine.clone(), input).map_err(rpc_error)?;
            let responses = stream::unfold(Some((pipeline, &mut self.end)), |state| async move {
                let (mut pipeline, end) = state?;
                let response = end.step(async { pipeline.next().await.transpose() }).await.transpose()?;
                // After any response but a success, the requests that followed it are void.
                let rest = matches!(response, Ok(Ok(_))).then_some((pipeline, end));
                Some((response, rest))
            });
            Ok(responses.boxed())
        })
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        match self.request(&Request::Vote(request)).await? {
            Response::Vote(response) => Ok(response),
            _ => Err(rpc_error(Error::Malformed)),
        }
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        match self.request(&Request::PreVote(request)).await? {
            Response::Vote(response) => Ok(response),
            _ => Err(rpc_error(Error::Malformed)),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf<TypeConfig, Snapshot>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let Snapshot::Outgoing(reader) = snapshot.snapshot else {
            return Err(rpc_error(Error::Malformed).into());
        };
        let sent = tokio::select! {
            closed = cancel => return Err(closed.into()),
            sent = snapshot::send(&self.bulk, self.target, vote, &reader, &self.machine) => sent,
        };
        sent.map_err(|error| rpc_error(error).into())
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RPCError<TypeConfig>> {
        match self.request(&Request::TransferLeader(request)).await? {
            Response::TransferLeader(response) => Ok(response),
            _ => Err(rpc_error(Error::Malformed)),
        }
    }
}

impl Client {
    /// Waits longer than openraft's suggested timeout, which is less than an election. A vote is answered only after an
    /// fsync, and a late one still counts.
    async fn request(&mut self, request: &Request) -> Result<Response, RPCError<TypeConfig>> {
        self.end.step(self.small.request(self.target, request, APPEND_PROGRESS_TIMEOUT)).await
    }
}

/// openraft backs off from an unreachable peer, and reconnects immediately after a broken connection.
fn rpc_error(error: Error) -> RPCError<TypeConfig> {
    match error {
        Error::Unreachable(..) | Error::Refused(_) | Error::TooFarBehind => {
            RPCError::Unreachable(Unreachable::new(&error))
        }
        Error::Broken | Error::TimedOut | Error::Malformed => RPCError::Network(NetworkError::new(&error)),
    }
}
