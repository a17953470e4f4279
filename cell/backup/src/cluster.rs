//! `cluster.json`, the only object in clear text. It binds a store to one cluster.

use cell_types::ClusterId;
use serde::{Deserialize, Serialize};

use crate::name::CLUSTER_FILE;
use crate::store::{self, Store};

const FORMAT: u32 = 1;

/// The predecessors that the file names.
const REPLACED_MAX: usize = 64;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterFile {
    pub cluster: ClusterId,
    pub uid: u128,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Store(#[from] store::Error),
    #[error("the store contains no backup: {CLUSTER_FILE} does not exist")]
    NoBackup,
    #[error("{CLUSTER_FILE} is damaged: {0}")]
    Damaged(String),
    #[error("{CLUSTER_FILE} has format {0}, which needs a newer version of this program")]
    TooNew(u32),
    #[error("the store is in use by another cluster ({}, uid {:032x}); choose an empty folder or prefix", .0.cluster, .0.uid)]
    StoreInUse(ClusterFile),
}

#[derive(Serialize, Deserialize)]
struct Json {
    format: u32,
    cluster: ClusterId,
    uid: String,
    /// The uids of the clusters that this one has succeeded, newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    replaces: Vec<String>,
}

/// The only field that every format has.
#[derive(Deserialize)]
struct Versioned {
    format: u32,
}

impl ClusterFile {
    pub async fn read(store: &dyn Store) -> Result<Self, Error> {
        Ok(Self::read_all(store).await?.0)
    }

    /// The owner and its predecessors.
    async fn read_all(store: &dyn Store) -> Result<(Self, Vec<String>), Error> {
        let bytes = match store.get(CLUSTER_FILE).await {
            Err(error) if error.is_not_found() => return Err(Error::NoBackup),
            result => result?,
        };
        let damaged = |error: serde_json::Error| Error::Damaged(error.to_string());
        let Versioned { format } = serde_json::from_slice(&bytes).map_err(damaged)?;
        if format > FORMAT {
            return Err(Error::TooNew(format));
        }
        let Json { cluster, uid, replaces, .. } = serde_json::from_slice(&bytes).map_err(damaged)?;
        let uid = u128::from_str_radix(&uid, 16).map_err(|_| Error::Damaged("the uid is not hexadecimal".into()))?;
        Ok((Self { cluster, uid }, replaces))
    }

    /// Succeeds if the store belongs to this cluster. Writes nothing.
    pub async fn check(&self, store: &dyn Store) -> Result<(), Error> {
        let owner = Self::read(store).await?;
        if owner.uid == self.uid { Ok(()) } else { Err(Error::StoreInUse(owner)) }
    }

    /// Like `check`, but takes an unclaimed store. All cells of a cluster write the same bytes. There is no conditional
    /// write, so two clusters that claim at the same moment can both succeed, until the loser's next `check`.
    pub async fn claim(&self, store: &dyn Store) -> Result<(), Error> {
        match self.check(store).await {
            Err(Error::NoBackup) => {}
            result => return result,
        }
        self.take_over(store).await
    }

    /// Takes the store from its owner, which notices at its next `check`, and keeps serving.
    pub async fn take_over(&self, store: &dyn Store) -> Result<(), Error> {
        self.write(store, Vec::new()).await
    }

    /// Takes the store from its owner, which stops serving once it finds its [`Self::successor`].
    pub async fn succeed(&self, store: &dyn Store) -> Result<(), Error> {
        match Self::read_all(store).await {
            Ok((owner, _)) if owner.uid == self.uid => Ok(()),
            Ok((owner, earlier)) => {
                self.write(store, [owner.hex_uid()].into_iter().chain(earlier).take(REPLACED_MAX).collect()).await
            }
            Err(Error::NoBackup) => self.take_over(store).await,
            Err(error) => Err(error),
        }
    }

    /// The owner of the store, if it has succeeded this cluster.
    pub async fn successor(&self, store: &dyn Store) -> Result<Option<Self>, Error> {
        let (owner, replaced) = Self::read_all(store).await?;
        Ok((owner.uid != self.uid && replaced.contains(&self.hex_uid())).then_some(owner))
    }

    fn hex_uid(&self) -> String {
        format!("{:032x}", self.uid)
    }

    async fn write(&self, store: &dyn Store, replaces: Vec<String>) -> Result<(), Error> {
        let json = Json { format: FORMAT, cluster: self.cluster.clone(), uid: self.hex_uid(), replaces };
        store.put(CLUSTER_FILE, serde_json::to_vec(&json).expect("numbers and strings serialize").into()).await?;
        self.check(store).await
    }
}
