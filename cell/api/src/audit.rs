//! The audit log and the metrics: one record per request, written however the request ends.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use cell_core::record::{self, ChangeMembers, MakeGroup, Restrict};
use cell_types::{ConversationId, UserId};
use http::StatusCode;
use tokio::time::Instant;

use crate::input::Input;
use crate::keys::Key;
use crate::op::{ConversationOp, Request};
use crate::routes::{Action, Kind, Route};

/// The status of a request whose caller disconnected before the response, as in nginx. It may still have taken effect.
const DISCONNECTED: u16 = 499;

/// Anyone who reaches the port can send requests without a valid key, so they get one line per period.
const ANONYMOUS_PERIOD: Duration = Duration::from_secs(1);

/// A request that has ended, for metrics. Every field but the duration has few possible values.
#[derive(Debug, Clone, Copy)]
pub struct Served {
    /// `other` if no route matched.
    pub method: &'static str,
    /// The path template, or `other`.
    pub route: &'static str,
    pub status: u16,
    /// Until the response began.
    pub duration: Duration,
}

pub(crate) struct Audit {
    observe: Box<dyn Fn(Served) + Send + Sync>,
    anonymous: Mutex<Throttle>,
}

#[derive(Default)]
struct Throttle {
    written_at: Option<Instant>,
    suppressed: u64,
}

/// Reports its request when it is dropped.
pub(crate) struct Record<'a> {
    audit: &'a Audit,
    route: Option<&'static Route>,
    started_at: Instant,
    status: u16,
    pub(crate) key: Option<Arc<Key>>,
    conversation: Option<ConversationId>,
    user: Option<UserId>,
    users: Option<Vec<UserId>>,
}

impl Audit {
    pub(crate) fn new(observe: Box<dyn Fn(Served) + Send + Sync>) -> Self {
        Self { observe, anonymous: Mutex::default() }
    }

    pub(crate) fn begin(&self, route: Option<&'static Route>) -> Record<'_> {
        let (started_at, status) = (Instant::now(), DISCONNECTED);
        Record { audit: self, route, started_at, status, key: None, conversation: None, user: None, users: None }
    }

    /// If a line is due, returns how many were suppressed since the last one.
    fn admit_anonymous(&self) -> Option<u64> {
        let mut throttle = self.anonymous.lock().unwrap_or_else(PoisonError::into_inner);
        if throttle.written_at.is_some_and(|at| at.elapsed() < ANONYMOUS_PERIOD) {
            throttle.suppressed += 1;
            return None;
        }
        throttle.written_at = Some(Instant::now());
        Some(std::mem::take(&mut throttle.suppressed))
    }
}

impl Record<'_> {
    /// Notes the valid IDs in the path, which is all that is known of a refused request.
    pub(crate) fn note_path(&mut self, input: &Input<'_>) {
        self.conversation = input.path("conv").ok();
        self.user = input.path("user").ok();
    }

    /// Notes the IDs that only the request's body names.
    pub(crate) fn note_action(&mut self, action: &Action) {
        match action {
            Action::Call(Request::Change(change)) => {
                self.conversation = change.conversation();
                self.user = change.actor.user().cloned().or(self.user.take());
                let pair = |(one, other): &(UserId, UserId)| vec![one.clone(), other.clone()];
                self.users = match &change.action {
                    record::Action::OpenDirect(open) => Some(pair(&open.users)),
                    record::Action::Import(import) => import.users.as_ref().map(pair),
                    record::Action::MakeGroup(MakeGroup { users, .. })
                    | record::Action::ChangeMembers(ChangeMembers { users, .. })
                    | record::Action::Restrict(Restrict { silenced: users, .. }) => Some(users.clone()),
                    _ => None,
                };
            }
            Action::Call(Request::Conversation(id, ConversationOp::Signal { from, .. })) => {
                (self.conversation, self.user) = (Some(*id), Some(from.clone()));
            }
            Action::Call(Request::Conversation(id, _) | Request::File(id, _)) => self.conversation = Some(*id),
            Action::Profiles(ops) => self.users = Some(ops.iter().map(|(user, _)| user.clone()).collect()),
            Action::Evidence(report, _) => self.conversation = Some(report.0),
            Action::Call(
                Request::User(..) | Request::Events(_) | Request::Tail(_) | Request::Cold(_) | Request::Cluster(_),
            )
            | Action::Export(_)
            | Action::Describe => {}
        }
    }

    pub(crate) fn finish(mut self, status: StatusCode) {
        self.status = status.as_u16();
    }

    /// IDs and names are recorded as strings or with `Debug`, both of which the log quotes and escapes.
    fn log(&self, route: &Route) {
        macro_rules! entry {
            ($level:ident, $($more:tt)*) => {
                tracing::$level!(
                    target: "audit",
                    key = self.key.as_ref().map(|key| key.name()),
                    method = route.method.as_str(),
                    route = route.path.as_str(),
                    conv = self.conversation.map(tracing::field::display),
                    user = self.user.as_ref().map(UserId::as_str),
                    users = self.users.as_ref().map(tracing::field::debug),
                    status = self.status,
                    $($more)*
                    "server API call"
                )
            };
        }
        let lacks_scope = |key: &Key| route.scope.is_some_and(|scope| key.authorize(scope).is_err());
        match &self.key {
            Some(key) if route.kind == Kind::Administrative || lacks_scope(key) => entry!(info,),
            Some(_) => entry!(debug,),
            None if route.scope.is_none() => {}
            None => {
                if let Some(suppressed) = self.audit.admit_anonymous() {
                    entry!(info, suppressed,);
                }
            }
        }
    }
}

impl Drop for Record<'_> {
    fn drop(&mut self) {
        let (method, route) = self.route.map_or(("other", "other"), |route| (route.method.as_str(), &route.path));
        (self.audit.observe)(Served { method, route, status: self.status, duration: self.started_at.elapsed() });
        if let Some(route) = self.route {
            self.log(route);
        }
    }
}
