//! An export as a stream, which makes progress only while it is read.

use std::future::ready;

use bytes::Bytes;
use cell_admin::users::{Export, Output};
use cell_protocol::{ErrorCode, Failure};
use cell_types::UserId;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use tokio::sync::mpsc;

use super::Accounts;
use super::cluster::Cluster;

impl Accounts {
    /// Chunks of whole lines. An error is the last item.
    pub(crate) fn export(&self, user: UserId) -> BoxStream<'static, Result<Bytes, Failure>> {
        let (sender, mut chunks) = mpsc::channel(1);
        let (name, at, cluster) = (self.cluster.clone(), self.replica.time(), Cluster(self.router.clone()));
        let producer = async move {
            let mut export = Export::new(name, &user, at, cluster, Chunks(sender));
            let written = match export.add_listed().await {
                Ok(()) => export.finish().await,
                Err(failure) => Err(failure),
            };
            // The same channel keeps the failure behind the lines that precede it.
            if let Err(failure) = written
                && export.output.0.send(Err(failure)).await.is_err()
            {
                tracing::debug!("the reader of an export went away");
            }
        };
        let producer = stream::once(producer).filter_map(|()| ready(None));
        stream::select(stream::poll_fn(move |context| chunks.poll_recv(context)), producer).boxed()
    }
}

struct Chunks(mpsc::Sender<Result<Bytes, Failure>>);

impl Output<Failure> for Chunks {
    async fn write(&mut self, lines: Vec<u8>) -> Result<(), Failure> {
        let sent = self.0.send(Ok(lines.into())).await;
        sent.map_err(|_| Failure::new(ErrorCode::Unavailable, "the reader of the export went away"))
    }
}
