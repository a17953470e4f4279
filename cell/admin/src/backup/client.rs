//! The client's calls for backup and restore.

use std::time::Duration;

use cell_types::Era;
use cell_types::restore::{LoadSource, Loaded, RestoreStep};

use super::StoredCluster;
use crate::client::{CHANGE_TIMEOUT, Error, call};
use crate::{Client, field, wire};

/// The replica lists a store, which can hold 86,400 objects per cell and day.
const LISTING_TIMEOUT: Duration = Duration::from_secs(60);

impl Client {
    pub async fn restore_step(&self, era: Era, step: &RestoreStep) -> Result<(), Error> {
        let (fence, step) = (Some((&self.fence).into()), Some(step.into()));
        let message = wire::RestoreStepRequest { fence, era: era.get(), step };
        call!(self.admin.restore_step(message), CHANGE_TIMEOUT).await.map(drop)
    }

    /// Reports what a source holds for the replica's cell. Changes nothing.
    pub async fn inspect(&self, source: LoadSource) -> Result<Loaded, Error> {
        let message = wire::InspectRequest { fence: Some((&self.fence).into()), source: Some(source.into()) };
        let response = call!(self.admin.inspect(message), LISTING_TIMEOUT).await;
        response?.try_into().map_err(|error| malformed(&error))
    }

    /// Success means that loading has started. The status shows the outcome.
    pub async fn load(&self, era: Era, source: LoadSource) -> Result<(), Error> {
        let (fence, source) = (Some((&self.fence).into()), Some(source.into()));
        let message = wire::LoadRequest { fence, era: era.get(), source };
        call!(self.admin.load(message), CHANGE_TIMEOUT).await.map(drop)
    }

    /// Lists the store of `spec.restore`.
    pub async fn stored_cluster(&self) -> Result<StoredCluster, Error> {
        let response = call!(self.admin.stored_cluster(self.backup_request()), LISTING_TIMEOUT).await;
        response?.try_into().map_err(|error| malformed(&error))
    }

    /// See [`crate::Admin::backup_now`].
    pub async fn backup_now(&self) -> Result<u64, Error> {
        let response = call!(self.admin.backup_now(self.backup_request()), CHANGE_TIMEOUT).await;
        Ok(response?.number)
    }

    /// See [`crate::Admin::backup_verify`].
    pub async fn backup_verify(&self) -> Result<u64, Error> {
        let response = call!(self.admin.backup_verify(self.backup_request()), CHANGE_TIMEOUT).await;
        Ok(response?.number)
    }

    fn backup_request(&self) -> wire::BackupRequest {
        wire::BackupRequest { fence: Some((&self.fence).into()) }
    }
}

fn malformed(error: &field::Error) -> Error {
    Error::Malformed(error.to_string())
}
