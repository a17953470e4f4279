//! Which cluster may delete attachments. Several can read and write one store, such as an original and its restored copy.
//!
//! ```text
//! cluster.json   the owner, as in a backup store
//! guest.UID      this cluster came to a store that held the files of another one, so it never claims the store by itself
//! ```

use bytes::Bytes;

use crate::cluster::{ClusterFile, Error};
use crate::store::Store;

/// A cluster's role in an attachment store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Role {
    Owner,
    /// Holds the owner, if the store records one. A store of release 0.2.0 does not.
    Guest(Option<ClusterFile>),
    /// The cluster may claim the store if the files in it are its own.
    Undecided,
}

pub async fn role(records: &dyn Store, cluster: &ClusterFile) -> Result<Role, Error> {
    match cluster.check(records).await {
        Ok(()) => Ok(Role::Owner),
        Err(Error::StoreInUse(owner)) => Ok(Role::Guest(Some(owner))),
        Err(Error::NoBackup) => match records.get(&guest(cluster)).await {
            Ok(_) => Ok(Role::Guest(None)),
            Err(error) if error.is_not_found() => Ok(Role::Undecided),
            Err(error) => Err(error.into()),
        },
        Err(error) => Err(error),
    }
}

pub async fn become_guest(records: &dyn Store, cluster: &ClusterFile) -> Result<(), Error> {
    Ok(records.put(&guest(cluster), Bytes::new()).await?)
}

fn guest(cluster: &ClusterFile) -> String {
    format!("guest.{:032x}", cluster.uid)
}
