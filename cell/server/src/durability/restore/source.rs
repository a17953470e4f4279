//! A store with its key, and reading from it.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cell_backup::{Catalog, ClusterFile, ClusterSettings, Key, Store, store};
use cell_raft::runtime::{run_blocking, spawn};
use futures_util::{Stream, StreamExt, stream};
use tokio::time::{Instant, sleep};

use super::Error;
use crate::common::application::Files;

const RETRY_PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub struct Source {
    pub store: Arc<dyn Store>,
    pub key: Arc<Key>,
    pub kind: SourceKind,
}

#[derive(Clone)]
pub enum SourceKind {
    /// The store must belong to this cluster.
    Own(ClusterFile),
    /// The store `cells`, which has no `cluster.json`.
    Cells,
    /// The store of any cluster.
    Other,
}

/// Called on a blocking thread whenever the store is needed. `None` if none is configured. An error is a complete message.
pub type OpenSource = Arc<dyn Fn() -> Result<Option<Source>, String> + Send + Sync>;

/// The stores of `spec.backup` and `spec.restore`. By default, neither is configured.
#[derive(Clone)]
pub struct Sources {
    pub backup: OpenSource,
    pub other: OpenSource,
    pub files: Option<Files>,
    /// The folder or bucket of sealed history.
    pub cold: Option<Arc<dyn Store>>,
    pub standing: crate::common::standing::SharedStanding,
}

impl Default for Sources {
    fn default() -> Self {
        Self {
            backup: Arc::new(|| Ok(None)),
            other: Arc::new(|| Ok(None)),
            files: None,
            cold: None,
            standing: <_>::default(),
        }
    }
}

/// A source, and how long each call to it is retried while it is unreachable.
#[derive(Clone)]
pub(super) struct Reader {
    pub(super) source: Source,
    pub(super) retry_for: Duration,
}

impl Reader {
    pub(super) async fn check_cluster(&self) -> Result<(), Error> {
        let store = &*self.source.store;
        match &self.source.kind {
            SourceKind::Own(cluster) => retry(self.retry_for, || cluster.check(store)).await,
            SourceKind::Other => retry(self.retry_for, || ClusterFile::read(store)).await.map(drop),
            SourceKind::Cells => Ok(()),
        }
    }

    pub(super) async fn catalog(&self, prefix: &str) -> Result<Catalog, Error> {
        let listing = retry(self.retry_for, || self.source.store.list(prefix)).await?;
        Ok(run_blocking(move || Catalog::new(&listing)).await)
    }

    /// `None` for the store `cells`, and for a backup of release 0.2.0.
    pub(super) async fn settings(&self) -> Result<Option<ClusterSettings>, Error> {
        if matches!(self.source.kind, SourceKind::Cells) {
            return Ok(None);
        }
        retry(self.retry_for, || ClusterSettings::read(&*self.source.store, &self.source.key)).await
    }

    /// Fetches an object, and calls `open` with it on a blocking thread.
    pub(super) async fn read<T: Send + 'static, E: Into<Error>>(
        &self,
        name: &str,
        open: impl FnOnce(&Key, Bytes) -> Result<T, E> + Send + 'static,
    ) -> Result<T, Error> {
        let sealed = retry::<_, store::Error, _>(self.retry_for, || self.source.store.get(name)).await?;
        let key = self.source.key.clone();
        run_blocking(move || open(&key, sealed).map_err(Into::into)).await
    }

    /// Like [`Self::read`] for many objects, in order. Up to `ahead` are read while the caller works on earlier ones.
    pub(super) fn read_ahead<N, T>(
        &self,
        names: Vec<N>,
        ahead: usize,
        open: fn(&Key, &N, Bytes) -> Result<T, Error>,
    ) -> impl Stream<Item = (N, Result<T, Error>)> + Send + Unpin + use<N, T>
    where
        N: ToString + Clone + Send + 'static,
        T: Send + 'static,
    {
        let reader = self.clone();
        let start = move |name: N| {
            let (reader, text, opened) = (reader.clone(), name.to_string(), name.clone());
            let task = spawn(async move { reader.read(&text, move |key, sealed| open(key, &opened, sealed)).await });
            async move {
                match task.await {
                    Ok(read) => (name, read),
                    Err(error) => {
                        let error = Error::Object { name: name.to_string(), error: error.into() };
                        (name, Err(error))
                    }
                }
            }
        };
        stream::iter(names).map(start).buffered(ahead).boxed()
    }
}

/// Retries a call for up to `retry_for` while its error is retryable.
pub(super) async fn retry<T, E: Into<Error>, F: Future<Output = Result<T, E>>>(
    retry_for: Duration,
    call: impl Fn() -> F,
) -> Result<T, Error> {
    let deadline = Instant::now() + retry_for;
    loop {
        match call().await.map_err(Into::into) {
            Err(error) if error.is_retryable() && Instant::now() < deadline => {
                tracing::warn!(%error, "failed to read the source of a restore; will retry");
            }
            outcome => return outcome,
        }
        sleep(RETRY_PAUSE).await;
    }
}
