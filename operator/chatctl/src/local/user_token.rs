//! Users' tokens, signed with the key in a local cluster's data directory.

use std::time::Duration;

use cell_admin::user_token::{self, Signer};
use cell_types::UserId;
use planner::key_set::KeySet;

use super::clock;
use super::cluster_file::{self, ClusterFile};
use super::data_dir::DataDir;
use super::keys::{self, Key};
use super::lock::{self, Holder, holder_of};

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("there is no local cluster in this directory; start one with `chatctl up`")]
    NoCluster,
    #[error("this cluster only accepts tokens signed with the keys at {0}; get a token from that identity provider")]
    ExternalKeys(String),
    #[error(transparent)]
    Cluster(#[from] cluster_file::Error),
    #[error(transparent)]
    Keys(#[from] keys::Error),
    #[error(transparent)]
    Lock(#[from] lock::Error),
    #[error(transparent)]
    Sign(#[from] user_token::Error),
}

/// Signs a JWT that the cluster in this data directory accepts.
pub(crate) fn issue(dir: &DataDir, user: &UserId, ttl: Duration) -> Result<String, Error> {
    let cluster = ClusterFile::read(dir)?.ok_or(Error::NoCluster)?;
    if let Some(url) = KeySet::of(&cluster.desired()?).and_then(KeySet::url) {
        return Err(Error::ExternalKeys(url.to_owned()));
    }
    let tokens = cluster.spec.tokens.unwrap_or_default();
    let audience = tokens.audience.or_else(|| tokens.audiences?.into_iter().next());
    let rotation = Key::TokenKey.read(dir)?;
    // Running replicas may not have loaded an edit yet, while the next `up` accepts nothing else.
    let key = if holder_of(dir)? == Holder::Unlocked { rotation.desired() } else { rotation.current() };
    let signer = Signer { key: key.to_owned(), issuer: tokens.issuer, audience };
    Ok(signer.sign_as(tokens.user_claim.as_deref().unwrap_or("sub"), user, clock::unix_seconds(), ttl)?)
}
