//! Users in the server API: profiles, conversation lists, tokens, bans, export and erasure.
//!
//! Any replica passes a request to the responsible leader, where `serve` executes it. An export and an erasure consist
//! of many such requests (`cluster`), each of which one leader executes (`data`). `export` runs on the replica that
//! received the request, and `erasures` on the leader of the user's home cell.

mod cluster;
pub(crate) mod data;
mod erasures;
mod export;
mod records;
mod serve;
mod tokens;

use std::sync::Arc;

use cell_api::Outcome;
use cell_api::op::{Request, UserOp};
use cell_raft::Replica;
use cell_types::UserId;

use crate::chat::home::Home;
use crate::cluster::rpc::Router;
use crate::common::application::TokenSigner;
use crate::common::workers::{Worker, Workers};
use crate::durability::backup::Backups;
use data::UserData;

/// The service's dependencies.
pub(crate) struct Parts {
    pub(crate) replica: Replica,
    pub(crate) home: Arc<Home>,
    pub(crate) router: Arc<Router>,
    pub(crate) backups: Arc<Backups>,
    /// The name in the header of an export.
    pub(crate) cluster: String,
    pub(crate) token_signer: Option<Arc<dyn TokenSigner>>,
}

pub(crate) struct Accounts {
    replica: Replica,
    home: Arc<Home>,
    router: Arc<Router>,
    data: UserData,
    cluster: String,
    token_signer: Option<Arc<dyn TokenSigner>>,
}

impl Accounts {
    /// Also adds the worker that runs erasure jobs.
    pub(crate) fn start(parts: Parts, workers: &Workers) -> Arc<Self> {
        let Parts { replica, home, router, backups, cluster, token_signer } = parts;
        workers.add(Worker::for_term("erasures", &home, |home, _| erasures::run(home)));
        let data = UserData::new(home.clone(), backups);
        Arc::new(Self { replica, home, router, data, cluster, token_signer })
    }

    /// Executes a request from any replica.
    pub(crate) async fn call(&self, user: UserId, op: UserOp) -> Outcome {
        self.router.call(op.placement(&user), Request::User(user, op)).await
    }
}
