//! The planner's typed client for one replica's admin port. Every call has a timeout.

use std::error::Error as _;
use std::time::Duration;

use cell_types::custody::Promotion;
use cell_types::{KeyRange, Level, PlacementKey, ReplicaName, ReplicaStatus};
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Response};

use crate::model::{Bootstrap, Fence, MoveRange, SetVoters, TransferLeadership};
use crate::tls::{Connector, Mode, Tls};
use crate::wire::admin_client::AdminClient;
use crate::{Refusal, Token, convert, field, wire};

/// Connecting within one machine or data center takes milliseconds, and a planner that waits longer appears stuck.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// Includes the handshake, which may go through the port forwarding of a distant API server.
const TLS_CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// A replica serves its status from memory.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// A change waits for a quorum and, in the worst case, for one election.
pub(crate) const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);

/// A call's timeout stops applying when the response begins. If the replica stalls after that, an unanswered ping
/// closes the connection.
const PING_AFTER: Duration = Duration::from_secs(2);

/// Why a call did not succeed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("invalid address `{address}`: expected host:port")]
    Address { address: String, source: tonic::transport::Error },
    /// The replica refused the request.
    #[error(transparent)]
    Refused(Refusal),
    /// The replica does not accept this token.
    #[error("the replica rejected the cluster token")]
    Unauthenticated,
    /// The connection failed or broke. A change may or may not have been applied; every call is safe to retry.
    #[error("failed to reach the replica: {0}")]
    Unreachable(String),
    /// The outcome is unknown, as with [`Error::Unreachable`].
    #[error("the request timed out")]
    TimedOut,
    /// The replica runs a release that does not have this call.
    #[error("the replica does not support this request: upgrade it to this version first")]
    Unsupported,
    /// The response is invalid, probably because it comes from another version or another service.
    #[error("invalid response: {0}")]
    Malformed(String),
}

/// A client for one replica. It is cheap to clone, connects on the first call, and reconnects when necessary.
#[derive(Debug, Clone)]
pub struct Client {
    channel: Channel,
    token: Token,
    pub(crate) fence: Fence,
}

/// `call!(client.service.method(message), timeout)` makes a call through [`Client::call`].
macro_rules! call {
    ($client:ident.$service:ident.$method:ident($message:expr), $timeout:expr) => {
        $client.call($message, $timeout, |request| async move { $client.$service().$method(request).await })
    };
}
pub(crate) use call;

impl Client {
    /// `address` is `host:port` of the replica's admin listener. Must be called within a tokio runtime.
    pub fn new(address: &str, token: &Token, fence: Fence) -> Result<Self, Error> {
        Self::with_tls(address, token, &Tls::default(), fence)
    }

    /// As [`Self::new`], and dials as the mode of `tls` requires. The certificate need not name `address`.
    pub fn with_tls(address: &str, token: &Token, tls: &Tls, fence: Fence) -> Result<Self, Error> {
        Self::with_authority(address, address, token, tls, fence)
    }

    /// Like [`Self::with_tls`], but sends `authority` (`host:port`) in requests instead of the dialed address. A
    /// service mesh routes by it.
    pub fn with_authority(
        address: &str,
        authority: &str,
        token: &Token,
        tls: &Tls,
        fence: Fence,
    ) -> Result<Self, Error> {
        let parse = |address: &str| {
            Endpoint::from_shared(format!("http://{address}"))
                .map_err(|source| Error::Address { address: address.to_owned(), source })
        };
        let endpoint = parse(address)?
            .origin(parse(authority)?.uri().clone())
            .http2_keep_alive_interval(PING_AFTER)
            .keep_alive_timeout(CHANGE_TIMEOUT);
        let channel = if tls.mode() < Mode::Send {
            endpoint.connect_timeout(CONNECT_TIMEOUT).connect_lazy()
        } else {
            let connector = Connector { address: address.to_owned(), tls: tls.clone() };
            endpoint.connect_timeout(TLS_CONNECT_TIMEOUT).connect_with_connector_lazy(connector)
        };
        Ok(Self { channel, token: token.clone(), fence })
    }

    pub async fn status(&self) -> Result<ReplicaStatus, Error> {
        self.status_with_pvc(None).await
    }

    /// Like [`Self::status`], and also reports the UID of the replica's PVC to the replica.
    pub async fn status_with_pvc(&self, pvc: Option<String>) -> Result<ReplicaStatus, Error> {
        let message = wire::StatusRequest { fence: Some((&self.fence).into()), pvc };
        let response = call!(self.admin.status(message), STATUS_TIMEOUT).await?;
        response.try_into().map_err(|error: field::Error| Error::Malformed(error.to_string()))
    }

    pub async fn bootstrap(&self, request: &Bootstrap) -> Result<(), Error> {
        call!(self.admin.found(convert::bootstrap_request(&self.fence, request)), CHANGE_TIMEOUT).await.map(drop)
    }

    pub async fn transfer_leadership(&self, transfer: &TransferLeadership) -> Result<(), Error> {
        let to = transfer.to.as_ref().map(ReplicaName::to_string);
        let message = wire::HandOverRequest { fence: Some((&self.fence).into()), to };
        call!(self.admin.hand_over(message), CHANGE_TIMEOUT).await.map(drop)
    }

    pub async fn set_voters(&self, set: SetVoters) -> Result<(), Error> {
        let message = wire::SetVotersRequest { fence: Some((&self.fence).into()), voters: set.voters.get() };
        call!(self.admin.set_voters(message), CHANGE_TIMEOUT).await.map(drop)
    }

    /// Raises the cell's feature level.
    pub async fn activate(&self, level: Level) -> Result<(), Error> {
        let message = wire::ActivateRequest { fence: Some((&self.fence).into()), level: level.get() };
        call!(self.admin.activate(message), CHANGE_TIMEOUT).await.map(drop)
    }

    /// Splits the range that contains this key. The key becomes the start of the second range.
    pub async fn split(&self, at: PlacementKey) -> Result<(), Error> {
        let message = wire::SplitRequest { fence: Some((&self.fence).into()), at: at.get() };
        call!(self.admin.split(message), CHANGE_TIMEOUT).await.map(drop)
    }

    /// Merges the two ranges that meet at this key.
    pub async fn merge(&self, at: PlacementKey) -> Result<(), Error> {
        let message = wire::MergeRequest { fence: Some((&self.fence).into()), at: at.get() };
        call!(self.admin.merge(message), CHANGE_TIMEOUT).await.map(drop)
    }

    /// Succeeds if the move has started or is already complete. The status shows its progress.
    pub async fn move_range(&self, move_range: &MoveRange) -> Result<(), Error> {
        let MoveRange { range, to } = move_range;
        let (fence, range) = (Some((&self.fence).into()), Some((*range).into()));
        let message = wire::MoveRangeRequest { fence, range, to: to.to_string() };
        call!(self.admin.move_range(message), CHANGE_TIMEOUT).await.map(drop)
    }

    /// Aborts the move of this range, unless its ownership has already changed.
    pub async fn abort_move(&self, range: KeyRange) -> Result<(), Error> {
        let message = wire::TakeBackRequest { fence: Some((&self.fence).into()), range: Some(range.into()) };
        call!(self.admin.take_back(message), CHANGE_TIMEOUT).await.map(drop)
    }

    /// Decommissions the cell permanently.
    pub async fn decommission(&self) -> Result<(), Error> {
        let message = wire::RetireRequest { fence: Some((&self.fence).into()) };
        call!(self.admin.retire(message), CHANGE_TIMEOUT).await.map(drop)
    }

    /// See [`crate::Admin::promote`].
    pub async fn promote(&self, promotion: Promotion) -> Result<(), Error> {
        let take_stores = promotion == Promotion::TakeStores;
        let message = wire::PromoteRequest { fence: Some((&self.fence).into()), take_stores };
        call!(self.admin.promote(message), CHANGE_TIMEOUT).await.map(drop)
    }

    pub(crate) fn admin(&self) -> AdminClient<Channel> {
        AdminClient::new(self.channel.clone()).max_decoding_message_size(crate::backup::MESSAGE_BYTES_MAX)
    }

    /// Sends a message with each value of the token until the replica accepts one. During a rotation, it may not have
    /// loaded the newest one yet. The timeout is sent with the request, so that the replica enforces it
    /// too.
    pub(crate) async fn call<M: Clone, A, F>(
        &self,
        message: M,
        timeout: Duration,
        send: impl Fn(Request<M>) -> F,
    ) -> Result<A, Error>
    where
        F: Future<Output = Result<Response<A>, tonic::Status>>,
    {
        let bearers: Vec<_> = self.token.bearers().collect();
        for bearer in bearers {
            let mut request = Request::new(message.clone());
            request.set_timeout(timeout);
            request.metadata_mut().insert("authorization", bearer);
            match send(request).await {
                Err(rpc) if rpc.code() == Code::Unauthenticated => {}
                response => return response.map(Response::into_inner).map_err(|rpc| Error::from(&rpc)),
            }
        }
        Err(Error::Unauthenticated)
    }
}

impl From<&tonic::Status> for Error {
    fn from(rpc: &tonic::Status) -> Self {
        if let Some(refusal) = Refusal::from_rpc(rpc) {
            return Self::Refused(refusal);
        }
        match rpc.code() {
            Code::Unauthenticated => Self::Unauthenticated,
            Code::Unimplemented => Self::Unsupported,
            Code::DeadlineExceeded | Code::Cancelled => Self::TimedOut,
            Code::Unavailable | Code::Unknown | Code::Internal => Self::Unreachable(cause(rpc)),
            code => Self::Malformed(format!("{code:?}: {}", rpc.message())),
        }
    }
}

/// Returns the root cause, which is the most informative: for example, a refused connection or too many connections.
fn cause(rpc: &tonic::Status) -> String {
    let (mut text, mut next) = (rpc.message().to_owned(), rpc.source());
    while let Some(error) = next {
        (text, next) = (error.to_string(), error.source());
    }
    text
}
