//! Sealed copies of attachments in a backup store, for clusters that keep their attachments in a folder.
//!
//! A copy consists of the parts `attachments/FILE.CONVERSATION/UPLOAD-NUMBER`. Part 0 is written last, so it marks a whole copy.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::{SinkExt, StreamExt, TryStreamExt, stream};

use super::{FileStore, Object, Trash};
use crate::seal::{self, Key, Salt};
use crate::store::{self, Store};

const ROOT: &str = "attachments/";

/// Sealing this much takes a few milliseconds, which needs no blocking thread.
const PART_LEN: u64 = 1 << 20;

#[derive(Clone)]
pub struct Copies {
    pub store: Arc<dyn Store>,
    pub key: Arc<Key>,
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Backup(#[from] store::Error),
    #[error(transparent)]
    Seal(#[from] seal::Error),
    #[error("failed to access the attachment store: {0}")]
    Files(store::Error),
}

impl Copies {
    /// Copies an upload of `len` bytes from the attachment store.
    pub async fn save(
        &self,
        files: &dyn FileStore,
        object: Object,
        len: u64,
        salt: impl Fn() -> Salt,
    ) -> Result<(), Error> {
        for number in (0..parts(len)).rev() {
            let (name, range) = (part(object, number), number * PART_LEN..len.min((number + 1) * PART_LEN));
            let chunks = if range.is_empty() {
                stream::empty().boxed()
            } else {
                files.get(object, range).await.map_err(Error::Files)?
            };
            let content = chunks.try_collect::<Vec<_>>().await.map_err(Error::Files)?.concat();
            self.store.put(&name, self.key.seal(&name, &content, salt())?).await?;
        }
        Ok(())
    }

    /// Reads and authenticates every part.
    pub async fn verify(&self, object: Object, len: u64) -> Result<(), Error> {
        for number in 0..parts(len) {
            self.read(object, number).await?;
        }
        Ok(())
    }

    /// Writes the upload to the attachment store, in place of whatever an interrupted attempt has left.
    pub async fn restore(&self, files: &dyn FileStore, object: Object, len: u64) -> Result<(), Error> {
        let (mut sender, chunks) = futures_channel::mpsc::channel(1);
        let first = self.read(object, 0).await?;
        let read = async move {
            let mut content = first;
            // A closed channel means that the write has failed, and its error is reported.
            for number in 1..=parts(len) {
                if sender.send(content).await.is_err() || number == parts(len) {
                    break;
                }
                content = self.read(object, number).await?;
            }
            Ok::<_, Error>(())
        };
        files.delete_upload(object).await.map_err(Error::Files)?;
        let (read, written) = futures_util::future::join(read, files.put(object, len, chunks.boxed())).await;
        let restored = read.and(written.map_err(Error::Files));
        if restored.is_err() {
            files.delete_upload(object).await.map_err(Error::Files)?;
        }
        restored
    }

    /// Every upload of which there is a part, and those of which the copy is whole.
    pub async fn list(&self) -> Result<(BTreeSet<Object>, BTreeSet<Object>), store::Error> {
        let (mut all, mut whole) = (BTreeSet::new(), BTreeSet::new());
        for listed in self.store.list(ROOT).await? {
            let Some((object, number)) = listed.name[ROOT.len()..].rsplit_once('-') else { continue };
            let Ok(object) = object.parse::<Object>() else { continue };
            all.insert(object);
            whole.extend((number.parse() == Ok(0)).then_some(object));
        }
        Ok((all, whole))
    }

    pub fn trash(&self) -> Trash<'_> {
        Trash::below(&*self.store, ROOT)
    }

    async fn read(&self, object: Object, number: u64) -> Result<Bytes, Error> {
        let name = part(object, number);
        Ok(self.key.open(&name, &self.store.get(&name).await?)?)
    }
}

fn parts(len: u64) -> u64 {
    len.div_ceil(PART_LEN).max(1)
}

fn part(object: Object, number: u64) -> String {
    format!("{ROOT}{object}-{number:04}")
}
