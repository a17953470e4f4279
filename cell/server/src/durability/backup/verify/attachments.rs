//! Verifies that a restore would find the bytes of each attachment.

use std::sync::Arc;

use cell_backup::files::{Copies, FileStore, Object};
use cell_backup::settings::Attachments;
use cell_backup::store::{Call, Cause};
use cell_backup::{Credentials, S3Store, location};
use futures_util::{StreamExt, stream};

use super::Findings;
use crate::durability::backup::copies;
use crate::durability::backup::error::Error;
use crate::durability::backup::leader::Leader;
use crate::durability::backup::session::Session;
use crate::durability::restore::{Source, Uploads};

const CHECKS_AT_ONCE: usize = 16;

/// Each attachment costs a request, so the daily verification covers all of them over this many days.
const ROTATION_DAYS: u64 = 28;

/// Where a restore reads the attachments from.
pub(super) enum AttachmentStore {
    Copies(Copies),
    Bucket(Arc<dyn FileStore>),
}

impl AttachmentStore {
    /// A bucket is opened with the credentials of the environment.
    pub(super) fn open(source: &Source, attachments: &Attachments) -> Result<Self, location::Error> {
        Ok(match attachments {
            Attachments::Copied => Self::Copies(Copies { store: source.store.clone(), key: source.key.clone() }),
            Attachments::Bucket(bucket) => Self::Bucket(Arc::new(S3Store::new(bucket, &Credentials::from_env())?)),
        })
    }

    async fn check(&self, object: Object, len: u64) -> Result<(), Error> {
        match self {
            Self::Copies(copies) => Ok(copies.verify(object, len).await?),
            Self::Bucket(bucket) if bucket.exists(object).await? => Ok(()),
            Self::Bucket(_) => Err(Call::Get.failed(&format!("the attachment {object}"), Cause::NotFound).into()),
        }
    }

    async fn failures(&self, uploads: Vec<(Object, u64)>) -> Vec<(Object, u64, Error)> {
        let check =
            |(object, len)| async move { self.check(object, len).await.err().map(|error| (object, len, error)) };
        let outcomes: Vec<_> = stream::iter(uploads).map(check).buffered(CHECKS_AT_ONCE).collect().await;
        outcomes.into_iter().flatten().collect()
    }
}

pub(super) async fn verify_loaded(store: &AttachmentStore, mut uploads: Uploads<'_>, findings: &mut Findings) {
    while let Some(page) = next(&mut uploads, findings).await {
        if !report(store.failures(page).await, findings) {
            return;
        }
    }
}

/// A copy that is missing or damaged is also written again.
pub(super) async fn verify_own(leader: &Leader, session: &Session, is_requested: bool, findings: &mut Findings) {
    let (replica, Some(files)) = (&leader.parts.replica, &leader.parts.files) else { return };
    let store = match copies::folder(&leader.parts, session) {
        Some(_) => AttachmentStore::Copies(session.copies()),
        None if files.bucket.is_some() => AttachmentStore::Bucket(files.store.clone()),
        None => return,
    };
    let (mut uploads, day) = (Uploads::of_replica(replica), replica.time().as_millis() / 86_400_000);
    while let Some(mut page) = next(&mut uploads, findings).await {
        page.retain(|(object, _)| is_requested || object.upload % ROTATION_DAYS == day % ROTATION_DAYS);
        let bytes = page.iter().map(|(_, len)| len).sum::<u64>();
        if !page.is_empty() {
            copies::caught_up(leader).await;
        }
        let mut failures = store.failures(page).await;
        failures.retain(|(Object { key, .. }, ..)| {
            replica
                .query(|state| state.file(key.conversation, key.file, replica.time()))
                .is_some_and(|file| file.is_ok())
        });
        failures.iter().for_each(|(object, len, _)| files.record_upload(*object, *len));
        leader.ledger().verify_progress.iter_mut().for_each(|progress| progress.add(bytes + 1));
        if !report(failures, findings) {
            return;
        }
    }
}

async fn next(uploads: &mut Uploads<'_>, findings: &mut Findings) -> Option<Vec<(Object, u64)>> {
    uploads.next().await.inspect_err(|error| findings.add(error.to_string(), None)).ok()?
}

/// False if the store itself has failed, so that further checks would fail too.
fn report(failures: Vec<(Object, u64, Error)>, findings: &mut Findings) -> bool {
    failures.into_iter().all(|(.., error)| {
        findings.add(error.to_string(), None);
        error.is_damage()
    })
}
