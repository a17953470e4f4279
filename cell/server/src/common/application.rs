//! The application's backend as a replica sees it: its permissions and its endpoints.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use cell_admin::user_token;
use cell_backup::ClusterFile;
use cell_backup::files::{FileStore, Object};
use cell_backup::location::Bucket;
use cell_backup::settings::Attachments;
use cell_types::backend::{EventType, OnFailure, Permissions, SubscriptionName};
use cell_types::{ClusterId, UserId};
use futures_util::future::BoxFuture;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::common::file_url::FileUrls;
use crate::common::standing::{IS_GUEST, Outside, SharedStanding};

/// The default has no restrictions, hook, subscriptions or attachments.
#[derive(Clone, Default)]
pub struct Application {
    pub permissions: Permissions,
    pub hook: Option<Hook>,
    pub subscriptions: Vec<Subscription>,
    /// `None` with an external identity provider.
    pub token_signer: Option<Arc<dyn TokenSigner>>,
    /// `None` without a file store.
    pub files: Option<Files>,
}

impl Application {
    /// Closes the hook and the webhooks while the cluster is a guest.
    pub(crate) fn closed_to_guests(mut self, standing: &SharedStanding) -> Self {
        let webhooks = self.subscriptions.iter_mut().filter_map(|subscription| subscription.endpoint.as_mut());
        for endpoint in webhooks.chain(self.hook.as_mut().map(|hook| &mut hook.endpoint)) {
            *endpoint = Arc::new(Outside(standing.clone(), endpoint.clone()));
        }
        self
    }
}

/// The settings and the store of attachments.
#[derive(Clone)]
pub struct Files {
    /// The maximum size of a file, in bytes.
    pub size_max: u64,
    pub store: Arc<dyn FileStore>,
    pub urls: FileUrls,
    /// Whether downloads are redirected to the store.
    pub redirect: bool,
    /// `None` if the store is a folder.
    pub bucket: Option<Bucket>,
    pub lifecycle: Arc<FileLifecycle>,
}

/// The state that decides when a replica may delete an attachment, and the uploads that it still has to back up.
#[derive(Default)]
pub struct FileLifecycle {
    cluster: Option<(ClusterId, watch::Receiver<Option<u128>>)>,
    pub(crate) standing: SharedStanding,
    /// How long an external backup can restore an attachment.
    pub(crate) backup_retention: Option<Duration>,
    uncopied: Mutex<VecDeque<UncopiedUpload>>,
    /// Why the cluster may not delete files, as of the leader's last check.
    pub(crate) foreign: Mutex<Option<String>>,
}

/// An upload that the backup lacks.
#[derive(Debug, Clone, Copy)]
pub(crate) struct UncopiedUpload {
    pub(crate) object: Object,
    pub(crate) len: u64,
    pub(crate) since: Instant,
}

/// The limit of the upload queue. The backup's periodic comparison of all files with their copies finds the uploads
/// beyond it.
const UNCOPIED_MAX: usize = 100_000;

impl Files {
    /// How a backup stores the attachments.
    pub(crate) fn attachments(&self) -> Attachments {
        self.bucket.clone().map_or(Attachments::Copied, Attachments::Bucket)
    }

    /// Whether the files are in a bucket that this cluster may only read.
    pub(crate) fn is_read_only(&self) -> bool {
        let FileLifecycle { standing, foreign, .. } = &*self.lifecycle;
        self.bucket.is_some() && standing.is_guest() && foreign.lock().expect("no panic under this lock").is_some()
    }

    pub(crate) fn record_upload(&self, object: Object, len: u64) {
        let mut uncopied = self.lifecycle.uncopied();
        if self.bucket.is_none() && self.lifecycle.backup_retention.is_some() && uncopied.len() < UNCOPIED_MAX {
            uncopied.push_back(UncopiedUpload { object, len, since: Instant::now() });
        }
    }
}

impl FileLifecycle {
    pub(crate) fn new(
        cluster: ClusterId,
        uid: watch::Receiver<Option<u128>>,
        standing: SharedStanding,
        backup_retention: Option<Duration>,
    ) -> Self {
        Self { cluster: Some((cluster, uid)), standing, backup_retention, ..Self::default() }
    }

    /// `None` while the cluster has no uid.
    pub(crate) fn cluster(&self) -> Option<ClusterFile> {
        let (cluster, uid) = self.cluster.as_ref()?;
        Some(ClusterFile { cluster: cluster.clone(), uid: (*uid.borrow())? })
    }

    /// The uploads that the backup lacks, oldest first.
    pub(crate) fn uncopied(&self) -> MutexGuard<'_, VecDeque<UncopiedUpload>> {
        self.uncopied.lock().expect("no panic under this lock")
    }
}

/// The before-send hook.
#[derive(Clone)]
pub struct Hook {
    pub endpoint: Arc<dyn Endpoint>,
    pub timeout: Duration,
    pub on_failure: OnFailure,
    /// The commands that it gets.
    pub types: Vec<cell_types::backend::HookType>,
}

#[derive(Clone)]
pub struct Subscription {
    pub name: SubscriptionName,
    /// Without an endpoint, the backend pulls the events.
    pub endpoint: Option<Arc<dyn Endpoint>>,
    /// `None` means all types.
    pub types: Option<Vec<EventType>>,
}

/// A configured address of the backend. Production signs each request as Standard Webhooks specifies.
pub trait Endpoint: Send + Sync + 'static {
    /// Posts once and follows no redirect. Any HTTP status is a response. The error contains no secret.
    fn post(&self, post: PostRequest) -> BoxFuture<'_, Result<PostResponse, String>>;

    /// False while every post would fail without a request.
    fn is_open(&self) -> bool {
        true
    }
}

impl Endpoint for Outside<dyn Endpoint> {
    fn post(&self, post: PostRequest) -> BoxFuture<'_, Result<PostResponse, String>> {
        if self.is_open() { self.1.post(post) } else { Box::pin(async { Err(IS_GUEST.to_owned()) }) }
    }

    fn is_open(&self) -> bool {
        !self.0.is_guest()
    }
}

#[derive(Debug, Clone)]
pub struct PostRequest {
    /// The `webhook-id`: visible ASCII without a full stop.
    pub id: String,
    pub content_type: &'static str,
    pub body: Bytes,
    pub timeout: Duration,
    /// A longer response body is truncated.
    pub response_len_max: usize,
}

#[derive(Debug, Clone)]
pub struct PostResponse {
    pub status: u16,
    pub retry_after: Option<Duration>,
    pub body: Bytes,
}

/// Signs user tokens with the cluster's current key.
pub trait TokenSigner: Send + Sync + 'static {
    /// `issued_at_s` is in Unix seconds. Fails if the lifetime is not between 1 s and 366 days.
    fn sign(&self, user: &UserId, issued_at_s: u64, ttl: Duration) -> Result<String, user_token::Error>;
}
