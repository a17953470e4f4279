//! Finds the leader for a request, and retries the request until it gets a response or times out.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, Weak};
use std::time::Duration;

use cell_api::Outcome;
use cell_api::op::{AtLevel, RecordOp, Request, UserOp};
use cell_protocol::{ErrorCode, Failure};
use cell_raft::Replica;
use cell_types::{Backoff, CellName, Incarnation, Level, PlacementKey, ReplicaName, UserId};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::{Host, LeaderSearch, Link, Response, encode};
use crate::cluster::gossip::DescriptorSet;
use crate::cluster::peers::Mesh;
use crate::common::cell_view::CellView;

/// The API guarantees a response within 15 s.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(14);

/// Longer than any election and commit. A [`Host`] must not wait longer than this on purpose.
const ATTEMPT_MAX: Duration = Duration::from_secs(5);

/// A replica that has restarted learns its level from the log, once it has discovered its leader.
const LEVEL_KNOWN_WITHIN: Duration = Duration::from_secs(3);

/// Pauses between attempts double from the first to the last. A cutover takes tens of milliseconds, and an election hundreds.
const RETRY: Backoff = Backoff { first: Duration::from_millis(2), max: Duration::from_millis(200) };

pub(crate) struct Router {
    /// `None` in a gateway without storage.
    replica: Option<Replica>,
    view: Arc<dyn CellView>,
    pub(super) descriptors: Arc<DescriptorSet>,
    mesh: Arc<Mesh>,
    host: OnceLock<Weak<dyn Host>>,
    links: Mutex<Links>,
}

type Links = BTreeMap<(ReplicaName, Incarnation), Arc<Link<Response>>>;

impl Router {
    pub(crate) fn new(replica: Replica, descriptors: Arc<DescriptorSet>, mesh: Arc<Mesh>) -> Arc<Self> {
        let (view, replica) = (Arc::new(replica.clone()), Some(replica));
        Arc::new(Self { replica, view, descriptors, mesh, host: OnceLock::new(), links: Mutex::default() })
    }

    /// A router that only calls other processes.
    pub(crate) fn of_gateway(view: Arc<dyn CellView>, descriptors: Arc<DescriptorSet>, mesh: Arc<Mesh>) -> Arc<Self> {
        Arc::new(Self { replica: None, view, descriptors, mesh, host: OnceLock::new(), links: Mutex::default() })
    }

    /// The leader of this replica's cell, if it is known.
    pub(super) fn own_leader(&self) -> Option<ReplicaName> {
        self.replica.as_ref()?.status().borrow().leader.clone()
    }

    /// The host is created later, because it uses the router.
    pub(crate) fn attach(&self, host: Weak<dyn Host>) {
        assert!(self.host.set(host).is_ok(), "a router has one host");
    }

    pub(crate) fn owner(&self, key: PlacementKey) -> Option<CellName> {
        self.descriptors.owner(key)
    }

    /// Calls the leader of the cell that owns the key.
    pub(crate) async fn call(&self, key: PlacementKey, request: Request) -> Outcome {
        self.retry(Some(key), &request, || self.descriptors.owner(key)).await
    }

    /// Calls the home cell of an account.
    pub(crate) async fn call_record<T: serde::de::DeserializeOwned>(
        &self,
        account: &UserId,
        op: RecordOp,
    ) -> Result<T, Failure> {
        self.call(account.placement(), Request::User(account.clone(), UserOp::Record(op))).await?.parse()
    }

    /// Like [`Self::call_record`], for an operation without a result.
    pub(crate) async fn update_record(&self, account: &UserId, op: RecordOp) -> Result<(), Failure> {
        self.call_record::<serde::de::IgnoredAny>(account, op).await.map(drop)
    }

    /// Calls the leader of a cell.
    pub(crate) async fn call_cell(&self, cell: &CellName, request: Request) -> Outcome {
        self.retry(None, &request, || Some(cell.clone())).await
    }

    /// Calls a replica of this cell once, whether it leads or not.
    pub(crate) async fn call_sibling(&self, replica: &ReplicaName, request: Request) -> Outcome {
        self.check_level(&request)?;
        let to = (replica.clone(), self.mesh.identity().incarnation);
        self.call_replica(to, None, request, &mut LeaderSearch::default()).await
    }

    pub(super) async fn serve_here(&self, request: Request) -> Outcome {
        if let Some(why) = self.mesh.fencing().why_halted() {
            return Err(Failure::misrouted(why));
        }
        // A replica that has just restarted does not know its level yet.
        self.check_level(&request).map_err(|failure| Failure { is_misrouted: true, ..failure })?;
        let host = self.host.get().and_then(Weak::upgrade);
        host.ok_or_else(|| Failure::misrouted("this replica is starting or stopping"))?.serve(request).await
    }

    /// Below this level, other replicas may not know the connection's purpose, or the request.
    fn check_level(&self, request: &Request) -> Result<(), Failure> {
        let level = self.view.level();
        let needed = if level == Level::NEWEST { level } else { request.level() };
        if level >= needed {
            return Ok(());
        }
        let detail = format!(
            "this request needs feature level {needed}; wait until this replica has joined its cell and the upgrade is finalized"
        );
        Err(Failure::new(ErrorCode::Unavailable, detail))
    }

    async fn retry(
        &self,
        key: Option<PlacementKey>,
        request: &Request,
        cell: impl Fn() -> Option<CellName>,
    ) -> Outcome {
        let began = Instant::now();
        while self.check_level(request).is_err() && began.elapsed() < LEVEL_KNOWN_WITHIN {
            sleep(RETRY.max).await;
        }
        self.check_level(request)?;
        let mut last = String::from("no response");
        let attempts = async {
            let (mut search, mut pause) = (LeaderSearch::default(), RETRY.first);
            loop {
                match self.attempt(cell(), key, request.clone(), &mut search).await {
                    Err(failure) if failure.is_misrouted => last = failure.message,
                    outcome => return outcome,
                }
                sleep(pause).await;
                pause = RETRY.after(pause);
            }
        };
        timeout_at(began + RESPONSE_TIMEOUT, attempts).await.unwrap_or_else(|_| {
            let detail = format!("the responsible cell is unavailable ({last}); the outcome is unknown, so retry");
            Err(Failure::new(ErrorCode::Unavailable, detail))
        })
    }

    async fn attempt(
        &self,
        cell: Option<CellName>,
        key: Option<PlacementKey>,
        request: Request,
        search: &mut LeaderSearch,
    ) -> Outcome {
        let cell = cell.ok_or_else(|| Failure::misrouted("the owner of this data is unknown"))?;
        let to = self.candidate(&cell, search).ok_or_else(|| Failure::misrouted(format!("cell {cell} is unknown")))?;
        let presumed = self.descriptors.presume_leader(&cell, &to.0);
        tokio::select! {
            biased;
            outcome = self.call_replica(to, key, request, search) => outcome,
            () = self.descriptors.replaced(&presumed) => {
                *search = LeaderSearch::default();
                Err(Failure::misrouted(format!("cell {cell} changed its leader")))
            }
        }
    }

    /// The replica that is most likely the leader.
    fn candidate(&self, cell: &CellName, search: &mut LeaderSearch) -> Option<(ReplicaName, Incarnation)> {
        let own = self.mesh.identity();
        if *cell == own.cell
            && let Some(leader) = search.own_candidate(cell, self.own_leader())
        {
            return Some((leader, own.incarnation));
        }
        search.candidate(&self.descriptors, cell)
    }

    async fn call_replica(
        &self,
        to: (ReplicaName, Incarnation),
        key: Option<PlacementKey>,
        request: Request,
        search: &mut LeaderSearch,
    ) -> Outcome {
        let name = to.0.clone();
        let calling = async {
            if name == self.mesh.identity().replica {
                return Some((self.serve_here(request).await, None));
            }
            let response = self.link(to).call(|id| encode(&(id, key, AtLevel(&request, self.view.level())))).await?;
            if !response.owners.is_empty() {
                self.descriptors.merge_claims(&response.owners);
            }
            Some((response.outcome, response.leader))
        };
        let result = timeout(ATTEMPT_MAX, calling).await.ok().flatten();
        let (outcome, leader) =
            result.unwrap_or_else(|| (Err(Failure::misrouted(format!("{name} did not respond"))), None));
        search.miss(leader);
        outcome
    }

    fn link(&self, to: (ReplicaName, Incarnation)) -> Arc<Link<Response>> {
        let mut links = self.links();
        if let Some(link) = links.get(&to).filter(|link| !link.is_closed()) {
            return link.clone();
        }
        links.retain(|_, link| !link.is_closed());
        let link = Arc::new(Link::new(self.mesh.clone(), to.clone()));
        links.insert(to, link.clone());
        link
    }

    fn links(&self) -> MutexGuard<'_, Links> {
        self.links.lock().expect("no panic happens under this lock")
    }
}
