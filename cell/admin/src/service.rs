//! The server side of the admin API. It checks the token, the cell identity and the operator term, and then calls
//! [`Admin`].

use std::future::Future;
use std::sync::atomic::{AtomicU64, Ordering};

use cell_types::cold::ColdTask;
use cell_types::compaction::Compaction;
use cell_types::custody::Promotion;
use cell_types::restore::{LoadSource, Loaded, RestoreStep};
use cell_types::{CellIdentity, Era, KeyRange, Level, OperatorTerm, PlacementKey, ReplicaStatus};
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::{Request, Response, Status as Rpc};

use crate::backup::{StoredCluster, requests};
use crate::files::{CheckedFiles, Orphans};
use crate::model::{Bootstrap, Fence, MoveRange, SetVoters, TransferLeadership};
use crate::users::StepCall;
use crate::wire::admin_server::{Admin as WireAdmin, AdminServer};
use crate::{Refusal, SharedToken, field, ranges, wire};

/// The admin calls that a replica implements. The token, identity and term are checked before any of them is called.
pub trait Admin: Send + Sync + 'static {
    /// The cell that this process was started for. It never changes.
    fn identity(&self) -> CellIdentity;

    /// Responds from memory, in any state of the replica.
    fn status(&self) -> impl Future<Output = ReplicaStatus> + Send;

    fn bootstrap(&self, request: Bootstrap) -> impl Future<Output = Result<(), Refusal>> + Send;

    fn transfer_leadership(&self, transfer: TransferLeadership) -> impl Future<Output = Result<(), Refusal>> + Send;

    fn set_voters(&self, set: SetVoters) -> impl Future<Output = Result<(), Refusal>> + Send;

    /// Splits the range that contains this key. Also succeeds if a range already starts there.
    fn split(&self, at: PlacementKey) -> impl Future<Output = Result<(), Refusal>> + Send;

    /// Merges the two ranges that meet at this key. Also succeeds if the key already lies inside a range.
    fn merge(&self, at: PlacementKey) -> impl Future<Output = Result<(), Refusal>> + Send;

    /// Starts moving a whole range; the move continues in the background. Also succeeds if it is in progress or done.
    fn move_range(&self, move_range: MoveRange) -> impl Future<Output = Result<(), Refusal>> + Send;

    /// Aborts the move of this range. Also succeeds if the cell owns the range and no move is in progress.
    fn abort_move(&self, range: KeyRange) -> impl Future<Output = Result<(), Refusal>> + Send;

    /// Decommissions the cell permanently. Also succeeds if it is already decommissioned.
    fn decommission(&self) -> impl Future<Output = Result<(), Refusal>> + Send;

    /// Raises the cell's feature level, if all its members support that one.
    fn activate(&self, level: Level) -> impl Future<Output = Result<(), Refusal>> + Send;

    /// Commits a step of a restore. Also succeeds if the cell has already taken that step.
    fn restore_step(&self, era: Era, step: RestoreStep) -> impl Future<Output = Result<(), Refusal>> + Send;

    /// Reports what a source holds for this cell, or why it cannot be loaded. Changes nothing.
    fn inspect(&self, source: LoadSource) -> impl Future<Output = Result<Loaded, Refusal>> + Send;

    /// Starts loading a source into a staged file. Also succeeds if that is in progress or done.
    fn load(&self, era: Era, source: LoadSource) -> impl Future<Output = Result<(), Refusal>> + Send;

    /// Receives the UID of this replica's PVC, if it has one.
    fn report_pvc(&self, _uid: String) {}

    /// Lists the store that the cluster is restored from. Changes nothing.
    fn stored_cluster(&self) -> impl Future<Output = Result<StoredCluster, Refusal>> + Send;

    /// Starts writing a new base. It is stored when the status has a `base_index` above the returned number.
    fn backup_now(&self) -> impl Future<Output = Result<u64, Refusal>> + Send;

    /// Starts verifying the newest chain. The outcome is the first `verification` with the returned number or a higher one.
    fn backup_verify(&self) -> impl Future<Output = Result<u64, Refusal>> + Send;

    /// Starts a task of cold storage. The outcome is the first finished run with the returned number or a higher one.
    fn cold(&self, _task: ColdTask) -> impl Future<Output = Result<u64, Refusal>> + Send {
        std::future::ready(Err(Refusal::Conflict("this process has no cold storage".to_owned())))
    }

    /// Makes this replica of a guest act as an owner.
    fn promote(&self, _promotion: Promotion) -> impl Future<Output = Result<(), Refusal>> + Send {
        std::future::ready(Err(Refusal::Conflict("this process has no stores".to_owned())))
    }

    /// Returns the step's response as JSON.
    fn user_step(&self, _call: StepCall) -> impl Future<Output = Result<Vec<u8>, Refusal>> + Send {
        std::future::ready(Err(Refusal::Conflict("this process has no users".to_owned())))
    }

    /// Compares a page of the attachment store with the records of all cells.
    fn check_file_store(
        &self,
        _cursor: Option<String>,
        _orphans: Orphans,
    ) -> impl Future<Output = Result<CheckedFiles, Refusal>> + Send {
        std::future::ready(Err(Refusal::Conflict("this process has no stores".to_owned())))
    }

    /// Requests a compaction of this replica's state file, or joins the one that is under way. See [`Compaction::ended`].
    fn compact(&self) -> impl Future<Output = Result<Compaction, Refusal>> + Send;

    /// Reports the state of compaction. Changes nothing.
    fn compaction(&self) -> impl Future<Output = Result<Compaction, Refusal>> + Send;
}

/// The tower service of a replica, for [`tonic::transport::Server::add_service`].
pub type Service<A> = InterceptedService<AdminServer<Checked<A>>, TokenCheck>;

/// Serves `admin` to callers that present `token`.
pub fn service<A: Admin>(admin: A, token: SharedToken) -> Service<A> {
    let checked = Checked { admin, highest_term: AtomicU64::new(0) };
    let server = AdminServer::new(checked).max_decoding_message_size(crate::backup::MESSAGE_BYTES_MAX);
    InterceptedService::new(server, TokenCheck { token })
}

/// Refuses calls that do not present the token.
#[derive(Debug, Clone)]
pub struct TokenCheck {
    pub(crate) token: SharedToken,
}

impl Interceptor for TokenCheck {
    fn call(&mut self, request: Request<()>) -> Result<Request<()>, Rpc> {
        let presented = request.metadata().get("authorization");
        if presented.is_some_and(|header| self.token.matches(header.as_bytes())) {
            Ok(request)
        } else {
            Err(Rpc::unauthenticated("this call requires the cluster token"))
        }
    }
}

/// Adds the checks of identity and term to a replica.
#[derive(Debug)]
pub struct Checked<A> {
    admin: A,
    /// The highest operator term since this process started: an older planner's changes are refused.
    highest_term: AtomicU64,
}

impl<A: Admin> Checked<A> {
    fn check_identity(&self, fence: &Fence) -> Result<(), Refusal> {
        check_identity(fence, &self.admin.identity())
    }

    /// For calls that change nothing a planner relies on. Command-line tools make them, and have no operator term.
    fn check_any_term(&self, fence: Option<wire::Fence>) -> Result<(), Rpc> {
        let fence = Fence::try_from(fence).map_err(|error| malformed(&error))?;
        self.check_identity(&fence).map_err(Refusal::into_rpc)
    }

    fn check(&self, fence: Result<Fence, field::Error>) -> Result<(), Rpc> {
        let fence = fence.map_err(|error| malformed(&error))?;
        self.check_identity(&fence).map_err(Refusal::into_rpc)?;
        let term = fence.term.get();
        let seen = self.highest_term.fetch_max(term, Ordering::Relaxed);
        if term < seen {
            let why = format!("the request has operator term {term}, but the highest term seen is {seen}");
            return Err(Refusal::StaleTerm(why).into_rpc());
        }
        Ok(())
    }
}

#[tonic::async_trait]
impl<A: Admin> WireAdmin for Checked<A> {
    async fn status(&self, request: Request<wire::StatusRequest>) -> Result<Response<wire::StatusResponse>, Rpc> {
        let wire::StatusRequest { fence, pvc } = request.into_inner();
        self.check_any_term(fence)?;
        pvc.into_iter().for_each(|uid| self.admin.report_pvc(uid));
        let mut status = self.admin.status().await;
        status.operator_term = OperatorTerm::new(self.highest_term.load(Ordering::Relaxed));
        Ok(Response::new(status.into()))
    }

    async fn found(&self, request: Request<wire::FoundRequest>) -> Result<Response<wire::Empty>, Rpc> {
        let mut request = request.into_inner();
        self.check(request.fence.take().try_into())?;
        respond(self.admin.bootstrap(request.try_into().map_err(|error| malformed(&error))?).await)
    }

    async fn hand_over(&self, request: Request<wire::HandOverRequest>) -> Result<Response<wire::Empty>, Rpc> {
        let mut request = request.into_inner();
        self.check(request.fence.take().try_into())?;
        respond(self.admin.transfer_leadership(request.try_into().map_err(|error| malformed(&error))?).await)
    }

    async fn set_voters(&self, request: Request<wire::SetVotersRequest>) -> Result<Response<wire::Empty>, Rpc> {
        let mut request = request.into_inner();
        self.check(request.fence.take().try_into())?;
        respond(self.admin.set_voters(request.try_into().map_err(|error| malformed(&error))?).await)
    }

    async fn split(&self, request: Request<wire::SplitRequest>) -> Result<Response<wire::Empty>, Rpc> {
        let wire::SplitRequest { fence, at } = request.into_inner();
        self.check(fence.try_into())?;
        respond(self.admin.split(PlacementKey::new(at)).await)
    }

    async fn merge(&self, request: Request<wire::MergeRequest>) -> Result<Response<wire::Empty>, Rpc> {
        let wire::MergeRequest { fence, at } = request.into_inner();
        self.check(fence.try_into())?;
        respond(self.admin.merge(PlacementKey::new(at)).await)
    }

    async fn move_range(&self, request: Request<wire::MoveRangeRequest>) -> Result<Response<wire::Empty>, Rpc> {
        let mut request = request.into_inner();
        self.check(request.fence.take().try_into())?;
        respond(self.admin.move_range(request.try_into().map_err(|error| malformed(&error))?).await)
    }

    async fn take_back(&self, request: Request<wire::TakeBackRequest>) -> Result<Response<wire::Empty>, Rpc> {
        let wire::TakeBackRequest { fence, range } = request.into_inner();
        self.check(fence.try_into())?;
        respond(self.admin.abort_move(ranges::parse(range).map_err(|error| malformed(&error))?).await)
    }

    async fn retire(&self, request: Request<wire::RetireRequest>) -> Result<Response<wire::Empty>, Rpc> {
        self.check(request.into_inner().fence.try_into())?;
        respond(self.admin.decommission().await)
    }

    async fn activate(&self, request: Request<wire::ActivateRequest>) -> Result<Response<wire::Empty>, Rpc> {
        let wire::ActivateRequest { fence, level } = request.into_inner();
        self.check(fence.try_into())?;
        respond(self.admin.activate(Level::new(level)).await)
    }

    async fn restore_step(&self, request: Request<wire::RestoreStepRequest>) -> Result<Response<wire::Empty>, Rpc> {
        let wire::RestoreStepRequest { fence, era, step } = request.into_inner();
        self.check(fence.try_into())?;
        let step = requests::step(step).map_err(|error| malformed(&error))?;
        respond(self.admin.restore_step(Era::new(era), step).await)
    }

    async fn inspect(&self, request: Request<wire::InspectRequest>) -> Result<Response<wire::Loaded>, Rpc> {
        let wire::InspectRequest { fence, source } = request.into_inner();
        self.check_any_term(fence)?;
        let source = requests::source(source).map_err(|error| malformed(&error))?;
        Ok(Response::new(self.admin.inspect(source).await.map_err(Refusal::into_rpc)?.into()))
    }

    async fn load(&self, request: Request<wire::LoadRequest>) -> Result<Response<wire::Empty>, Rpc> {
        let wire::LoadRequest { fence, era, source } = request.into_inner();
        self.check(fence.try_into())?;
        let source = requests::source(source).map_err(|error| malformed(&error))?;
        respond(self.admin.load(Era::new(era), source).await)
    }

    async fn stored_cluster(
        &self,
        request: Request<wire::BackupRequest>,
    ) -> Result<Response<wire::StoredClusterResponse>, Rpc> {
        self.check_any_term(request.into_inner().fence)?;
        Ok(Response::new(self.admin.stored_cluster().await.map_err(Refusal::into_rpc)?.into()))
    }

    async fn backup_now(&self, request: Request<wire::BackupRequest>) -> Result<Response<wire::BackupResponse>, Rpc> {
        self.check_any_term(request.into_inner().fence)?;
        Ok(Response::new(wire::BackupResponse { number: self.admin.backup_now().await.map_err(Refusal::into_rpc)? }))
    }

    async fn backup_verify(
        &self,
        request: Request<wire::BackupRequest>,
    ) -> Result<Response<wire::BackupResponse>, Rpc> {
        self.check_any_term(request.into_inner().fence)?;
        Ok(Response::new(wire::BackupResponse { number: self.admin.backup_verify().await.map_err(Refusal::into_rpc)? }))
    }

    async fn cold(&self, request: Request<wire::ColdRequest>) -> Result<Response<wire::BackupResponse>, Rpc> {
        let wire::ColdRequest { fence, verify, lose } = request.into_inner();
        self.check_any_term(fence)?;
        let task = match (verify, lose) {
            (true, _) => ColdTask::Verify,
            (false, true) => ColdTask::Lose,
            (false, false) => ColdTask::Seal,
        };
        Ok(Response::new(wire::BackupResponse { number: self.admin.cold(task).await.map_err(Refusal::into_rpc)? }))
    }

    async fn promote(&self, request: Request<wire::PromoteRequest>) -> Result<Response<wire::Empty>, Rpc> {
        let wire::PromoteRequest { fence, take_stores } = request.into_inner();
        self.check_any_term(fence)?;
        let promotion = if take_stores { Promotion::TakeStores } else { Promotion::Follow };
        self.admin.promote(promotion).await.map(|()| Response::new(wire::Empty {})).map_err(Refusal::into_rpc)
    }

    async fn compact(
        &self,
        request: Request<wire::CompactionRequest>,
    ) -> Result<Response<wire::CompactionResponse>, Rpc> {
        self.check_any_term(request.into_inner().fence)?;
        Ok(Response::new(self.admin.compact().await.map_err(Refusal::into_rpc)?.into()))
    }

    async fn user_step(
        &self,
        request: Request<wire::UserStepRequest>,
    ) -> Result<Response<wire::UserStepResponse>, Rpc> {
        let wire::UserStepRequest { fence, call } = request.into_inner();
        self.check_any_term(fence)?;
        let call = serde_json::from_slice(&call).map_err(|error| Rpc::invalid_argument(error.to_string()))?;
        Ok(Response::new(wire::UserStepResponse { json: self.admin.user_step(call).await.map_err(Refusal::into_rpc)? }))
    }

    async fn check_file_store(
        &self,
        request: Request<wire::CheckFileStoreRequest>,
    ) -> Result<Response<wire::CheckFileStoreResponse>, Rpc> {
        let wire::CheckFileStoreRequest { fence, cursor, delete, adopt } = request.into_inner();
        self.check_any_term(fence)?;
        let orphans = match (adopt, delete) {
            (true, _) => Orphans::Adopt,
            (false, true) => Orphans::Delete,
            (false, false) => Orphans::Report,
        };
        Ok(Response::new(self.admin.check_file_store(cursor, orphans).await.map_err(Refusal::into_rpc)?.into()))
    }

    async fn compaction(
        &self,
        request: Request<wire::CompactionRequest>,
    ) -> Result<Response<wire::CompactionResponse>, Rpc> {
        self.check_any_term(request.into_inner().fence)?;
        Ok(Response::new(self.admin.compaction().await.map_err(Refusal::into_rpc)?.into()))
    }
}

/// Checks that a call is addressed to this process's cell.
pub(crate) fn check_identity(fence: &Fence, own: &CellIdentity) -> Result<(), Refusal> {
    if fence.identity == *own {
        Ok(())
    } else {
        Err(Refusal::OtherCell(format!("the request is for {}, but this replica belongs to {own}", fence.identity)))
    }
}

pub(crate) fn malformed(error: &field::Error) -> Rpc {
    Rpc::invalid_argument(error.to_string())
}

fn respond(result: Result<(), Refusal>) -> Result<Response<wire::Empty>, Rpc> {
    result.map(|()| Response::new(wire::Empty {})).map_err(Refusal::into_rpc)
}
