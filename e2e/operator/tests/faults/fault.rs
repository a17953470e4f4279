//! The faults that can hit one API call, and the server that injects them.

use std::sync::{Arc, Mutex, MutexGuard};

use cell_admin::StoredCluster;
use cell_admin::client::Error;
use cell_types::restore::{LoadSource, Loaded};
use cell_types::{ReplicaStatus, UserId};
use e2e_operator::api::error_response;
use e2e_operator::request::BoxError;
use e2e_operator::{Api, ApiResponse, Call as ReplicaCall, Cells, controllers, request, text};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use k8s_openapi::jiff::SignedDuration;
use kube::Client;
use operator_admin_bridge::Call;
use operator_controller::replicas::{Address, Replicas};
use serde_json::Value;

use crate::bug::Bug;
use crate::kubernetes::Kubernetes;
use crate::lifecycle::NOW;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    /// From this call on, the operator's clock is five minutes ahead or behind.
    ClockSkew,
    /// The process crashes before the call takes effect.
    CrashBefore,
    /// The process crashes after the call has taken effect.
    CrashAfter,
    /// The call takes effect, but its response is lost.
    LostReply,
    ServerError,
    TooManyRequests,
    Conflict,
    /// A read returns an outdated response.
    Stale,
    /// The process was deposed, and its call arrives much later.
    Late,
    /// The watches disconnect, and deliver their events late.
    Deaf,
    /// Just before the call, a node drain evicts another replica of the same cell.
    Drain,
}

impl Mode {
    pub(crate) const ALL: [Self; 11] = [
        Self::ClockSkew,
        Self::CrashBefore,
        Self::CrashAfter,
        Self::LostReply,
        Self::ServerError,
        Self::TooManyRequests,
        Self::Conflict,
        Self::Stale,
        Self::Deaf,
        Self::Drain,
        Self::Late,
    ];

    /// Whether this fault has any effect on a read or a write.
    pub(crate) fn can_hit(self, is_write: bool) -> bool {
        match self {
            Self::Late | Self::Conflict => is_write,
            Self::Stale => !is_write,
            _ => true,
        }
    }
}

/// The number of reconciliations until disconnected watches recover.
const WATCH_OUTAGE_ROUNDS: usize = 12;

/// A fault at one call of a run, counted from 1.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Fault {
    pub(crate) at: usize,
    pub(crate) mode: Mode,
}

#[derive(Clone, Default)]
pub(crate) struct ServerState {
    pub(crate) kubernetes: Kubernetes,
    pub(crate) fault: Option<Fault>,
    pub(crate) bug: Option<Bug>,
    pub(crate) calls: usize,
    /// The numbers of the calls that were writes.
    pub(crate) writes: Vec<usize>,
    /// The numbers of the calls that the planted bug changed.
    pub(crate) corrupted: Vec<usize>,
    /// The call that the fault hit.
    pub(crate) hit: Option<ReplicaCall>,
    /// Whether the operator's process has crashed.
    pub(crate) has_crashed: bool,
    pub(crate) late: Option<ReplicaCall>,
    /// The remaining reconciliations until the watches deliver events again.
    pub(crate) watch_outage: usize,
    /// The first response to each read.
    first_responses: Vec<(String, ApiResponse)>,
}

/// The API server as a client sees it. Clones share its state.
#[derive(Clone, Default)]
pub(crate) struct Server(Arc<Mutex<ServerState>>);

impl Server {
    pub(crate) fn state(&self) -> MutexGuard<'_, ServerState> {
        self.0.lock().unwrap()
    }

    /// A Kubernetes client for an operator process.
    pub(crate) fn client(&self) -> Client {
        let server = self.clone();
        request::client(move |call| {
            let answer = server.state().handle(call);
            async move {
                match answer {
                    None => std::future::pending().await,
                    Some(answer) => answer,
                }
            }
        })
    }

    /// Calls a replica. Returns `None` if its pod has another address, or refuses the connection.
    fn reach<T>(&self, at: &Address, ask: impl FnOnce(&mut Cells, &Api) -> T) -> Option<T> {
        let kubernetes = &mut self.state().kubernetes;
        let name = format!("demo-{}", at.replica);
        let pod = kubernetes.api.get("pods", &name)?;
        let is_reached = text(&pod["status"]["podIP"]) == at.ip && kubernetes.mounts.admits(&name, &at.tls);
        is_reached.then(|| ask(&mut kubernetes.cells, &kubernetes.api))
    }
}

impl ServerState {
    /// Handles a call. Returns `None` if no response will ever arrive.
    fn handle(&mut self, mut call: ReplicaCall) -> Option<Result<ApiResponse, BoxError>> {
        self.calls += 1;
        if call.is_write() {
            self.writes.push(self.calls);
        }
        if let Some(bug) = self.bug {
            let original = call.clone();
            let more = bug.corrupt(&mut call);
            if !more.is_empty() || call != original {
                self.corrupted.push(self.calls);
            }
            for more in more {
                self.kubernetes.api.handle(&more);
            }
        }
        let mode = self.fault.filter(|fault| fault.at == self.calls).map(|fault| fault.mode);
        if mode.is_some() {
            self.hit = Some(call.clone());
        }
        match mode {
            Some(Mode::CrashBefore) => {
                self.has_crashed = true;
                return None;
            }
            Some(Mode::Late) if call.is_write() => {
                (self.has_crashed, self.late) = (true, Some(call));
                return None;
            }
            Some(Mode::ServerError) => return Some(Ok(error_response(500, "InternalError"))),
            Some(Mode::TooManyRequests) => return Some(Ok(error_response(429, "TooManyRequests"))),
            Some(Mode::ClockSkew) => NOW.set(NOW.get() + SignedDuration::from_mins([5, -5][self.calls % 2])),
            Some(Mode::Deaf) => self.watch_outage = WATCH_OUTAGE_ROUNDS,
            Some(Mode::Drain) => self.evict_sibling(&call),
            Some(Mode::Conflict) if call.is_write() => return Some(Ok(error_response(409, "Conflict"))),
            _ => {}
        }
        let key = format!("{} {:?}", call.kind, call.name);
        let first = self.first_responses.iter().find(|(known, _)| *known == key).map(|(_, answer)| answer.clone());
        let answer = self.kubernetes.api.handle(&call);
        if !call.is_write() && first.is_none() && answer.0 == 200 {
            self.first_responses.push((key, answer.clone()));
        }
        match (mode, first) {
            (Some(Mode::CrashAfter), _) => {
                self.has_crashed = true;
                None
            }
            (Some(Mode::LostReply), _) => Some(Err("the connection was reset".into())),
            (Some(Mode::Stale), Some(first)) if !call.is_write() => Some(Ok(first)),
            _ => Some(Ok(answer)),
        }
    }
}

impl ServerState {
    fn evict_sibling(&mut self, call: &ReplicaCall) {
        let api = &mut self.kubernetes.api;
        let pod = call.name.as_ref().filter(|_| call.kind == "pods").and_then(|name| api.get("pods", name));
        let cell = pod.map_or("c0", |pod| text(&pod["metadata"]["labels"]["chatcells.dev/cell"])).to_owned();
        let of_cell = |pod: &Value| pod["metadata"]["labels"]["chatcells.dev/cell"] == *cell;
        let others = controllers::names(api, "pods", |pod| of_cell(pod) && !controllers::is_deleting(pod));
        if let Some(other) = others.into_iter().find(|other| Some(other) != call.name.as_ref()) {
            let live = api.get("pods", &other).cloned().unwrap_or_default();
            api.evict(&other, &live, &Value::Null);
        }
    }
}

impl Replicas for Server {
    fn status<'a>(&'a self, at: &'a Address) -> BoxFuture<'a, Option<ReplicaStatus>> {
        async move {
            let status = self
                .reach(at, |cells, api| cells.status(api, &at.replica).filter(|_| !cells.silent.contains(&at.replica)))
                .flatten()?;
            Some(ReplicaStatus {
                keys: self.state().kubernetes.mounts.loaded(&format!("demo-{}", at.replica)),
                ..status
            })
        }
        .boxed()
    }

    fn call<'a>(&'a self, at: &'a Address, call: &'a Call) -> BoxFuture<'a, Result<(), Error>> {
        let result = self.reach(at, |cells, api| cells.execute(api, &at.replica, at.fence.term.get(), call));
        async move { result.ok_or(Error::TimedOut)?.map_err(Error::Refused) }.boxed()
    }

    fn inspect<'a>(&'a self, at: &'a Address, source: LoadSource) -> BoxFuture<'a, Result<Loaded, Error>> {
        let result = self.reach(at, |cells, api| cells.inspect(api, &at.replica, source));
        async move { result.ok_or(Error::TimedOut)?.map_err(Error::Refused) }.boxed()
    }

    fn stored_cluster<'a>(&'a self, at: &'a Address) -> BoxFuture<'a, Result<StoredCluster, Error>> {
        let result = self.reach(at, |cells, api| cells.stored_cluster(api, &at.replica));
        async move { result.ok_or(Error::TimedOut)?.map_err(Error::Refused) }.boxed()
    }

    fn erase(
        &self,
        _: Vec<Address>,
        (user, _): (UserId, Option<cell_types::Timestamp>),
        _: Vec<cell_types::KeyRange>,
    ) -> BoxFuture<'static, anyhow::Result<()>> {
        self.state().kubernetes.cells.erased.push(user);
        async { Ok(()) }.boxed()
    }
}
