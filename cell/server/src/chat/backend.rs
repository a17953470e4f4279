//! Connects the server API to the cluster: where each request goes, and which service executes it there.

mod change;
mod conversation;

use crate::chat::overview::Overview;
use crate::chat::transfer::Transfers;
use axum::response::Response;
use cell_api::model::ReportId;
use cell_api::op::ClusterOp;
use cell_protocol::ErrorCode;
use cell_types::FileId;
use std::sync::Arc;

use bytes::Bytes;
use cell_api::op::Request;
use cell_api::{Backend, Outcome};
use cell_protocol::Failure;
use cell_types::UserId;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;

use crate::chat::accounts::Accounts;
use crate::chat::home::Home;
use crate::chat::subscriptions::Subscriptions;
use crate::cluster::rpc::{Host, Router};

pub(crate) struct Services {
    pub(crate) router: Arc<Router>,
    pub(crate) home: Arc<Home>,
    pub(crate) accounts: Arc<Accounts>,
    pub(crate) subscriptions: Arc<Subscriptions>,
    pub(crate) overview: Overview,
    /// `None` without a file store.
    pub(crate) transfers: Option<Arc<Transfers>>,
}

impl Services {
    pub(crate) fn start(self) -> Arc<Self> {
        let services = Arc::new(self);
        let host: Arc<dyn Host> = services.clone();
        services.router.attach(Arc::downgrade(&host));
        services
    }
}

impl Backend for Services {
    fn call(&self, request: Request) -> BoxFuture<'_, Outcome> {
        match request {
            Request::Conversation(id, _) | Request::File(id, _) => Box::pin(self.router.call(id.home(), request)),
            Request::Change(ref change) => match change.home() {
                Some(key) => Box::pin(self.router.call(key, request)),
                None => Box::pin(async { Err(Failure::new(ErrorCode::BadRequest, "this action needs a user")) }),
            },
            Request::User(user, op) => Box::pin(self.accounts.call(user, op)),
            Request::Events(op) => Box::pin(self.subscriptions.call(op)),
            Request::Cluster(ClusterOp::List { of, cursor, limit }) => Box::pin(self.overview.list(of, cursor, limit)),
            Request::Cluster(ClusterOp::Cells) => {
                Box::pin(async { self.overview.cells(self.subscriptions.cells()?).await })
            }
            Request::Cold(_) | Request::Cluster(ClusterOp::Relay { .. }) => {
                Box::pin(async { Err(Failure::misrouted("this request is for a leader")) })
            }
            Request::Tail(ref tail) => Box::pin(self.router.call(tail.conversation.home(), request)),
        }
    }

    fn export(&self, user: UserId) -> BoxStream<'static, Result<Bytes, Failure>> {
        self.accounts.export(user)
    }

    fn evidence(&self, report: ReportId, file: FileId) -> BoxFuture<'_, Result<Response, Failure>> {
        let missing = || Failure::new(ErrorCode::NotFound, "no such file");
        Box::pin(async move { self.transfers.clone().ok_or_else(missing)?.evidence(report, file).await })
    }
}

impl Host for Services {
    fn serve(&self, request: Request) -> BoxFuture<'_, Outcome> {
        // Event requests are exempt, because a leader uses some of them to activate its subscriptions.
        if let Err(awaited) = self.home.settings.check()
            && !matches!(request, Request::Events(_))
        {
            return Box::pin(async { Err(awaited) });
        }
        match request {
            Request::Change(change) => Box::pin(change::serve(&self.home, *change)),
            Request::Conversation(id, op) => Box::pin(conversation::serve(&self.home, id, op)),
            Request::File(id, op) => Box::pin(self.home.attachments.serve(id, op)),
            Request::User(user, op) => Box::pin(self.accounts.serve(user, op)),
            Request::Events(op) => Box::pin(self.subscriptions.serve(op)),
            Request::Cluster(op) => Box::pin(self.overview.serve(op)),
            Request::Cold(request) => Box::pin(self.home.leader.cold.serve(request)),
            Request::Tail(tail) => Box::pin(conversation::serve_tail(&self.home.leader, tail)),
        }
    }
}
