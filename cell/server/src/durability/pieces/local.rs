//! The pieces that this replica holds for other cells: files named `piece.*` on its volume. Only their owners delete them.
//! Everything here blocks, except the daily check.

use cell_raft::seams::OpenFile;
use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use cell_backup::cells::ListedPiece;
use cell_backup::cells::piece::{Defect, HEADER_LEN_MAX, Header, file_name, object_name};
use cell_backup::store::{Cause, OBJECT_LEN_MAX};
use cell_raft::runtime::run_blocking;
use cell_raft::seams::Volume;
use cell_types::Space;
use tokio::time::sleep;

/// A whole object with a header and padding.
pub(super) const PIECE_LEN_MAX: usize = OBJECT_LEN_MAX + 2 * HEADER_LEN_MAX;

/// A piece has this prefix and a number as its name until it is durable.
const PARTIAL_PREFIX: &str = "partial-piece.";

/// Soon after a start, so that a replica that restarts daily checks its pieces too.
const FIRST_CHECK_AFTER: Duration = Duration::from_secs(3_600);
const CHECK_INTERVAL: Duration = Duration::from_secs(24 * 3_600);

/// The pause after each piece, which limits the check to about 100 MB per second.
const CHECK_PAUSE: Duration = Duration::from_millis(10);

pub(super) struct LocalPieces {
    volume: Arc<dyn Volume>,
    /// The result of the last read of each file. The lock also covers opening, renaming and removing, because opening a
    /// file creates it.
    headers: Mutex<BTreeMap<String, Result<Header, Defect>>>,
    /// The last number of a partial file; `None` until those of earlier processes are removed.
    last_partial: Mutex<Option<u64>>,
}

impl LocalPieces {
    pub(super) fn new(volume: Arc<dyn Volume>) -> Self {
        Self { volume, headers: Mutex::default(), last_partial: Mutex::default() }
    }

    pub(super) fn put(&self, object: &str, piece: &[u8]) -> Result<(), Cause> {
        let name = name_of(object)?;
        // The remaining space is reserved for this replica's own cell.
        if self.volume.space().is_some_and(Space::is_nearly_full) {
            return Err(Cause::Full("the volume of a replica that holds pieces is nearly full".into()));
        }
        let partial = self.next_partial().map_err(failed)?;
        let written = self.write(&partial, piece).and_then(|()| {
            let mut headers = self.headers();
            self.volume.rename(&partial, &name)?;
            headers.insert(object.to_owned(), Header::read(object, piece));
            Ok(())
        });
        if written.is_err()
            && let Err(error) = self.volume.remove(&partial)
        {
            tracing::debug!(%error, partial, "failed to remove an incomplete piece");
        }
        written.map_err(failed)
    }

    /// Returns a damaged piece too, so that the reader can name it. The next listing reports the damage.
    pub(super) fn get(&self, object: &str) -> Result<Bytes, Cause> {
        let (piece, before) = {
            let headers = self.headers();
            let (file, before) = (self.open(object)?, headers.get(object).cloned());
            drop(headers);
            (read(&*file, PIECE_LEN_MAX).map_err(failed)?, before)
        };
        let header = Header::verify(object, &piece);
        let mut headers = self.headers();
        // Otherwise the piece was replaced or deleted meanwhile.
        if headers.get(object) == before.as_ref() {
            if let Err(defect) = &header
                && before.is_none_or(|before| before.is_ok())
            {
                tracing::warn!(object, %defect, "a piece is damaged; the cell that owns it will rebuild it");
            }
            headers.insert(object.to_owned(), header);
        }
        Ok(piece.into())
    }

    /// At most `count` pieces after an object, and the object after which the next page starts.
    pub(super) fn list(
        &self,
        prefix: &str,
        after: &str,
        count: usize,
    ) -> Result<(Vec<ListedPiece>, Option<String>), Cause> {
        let mut objects = self.objects().map_err(failed)?;
        objects.retain(|object| object.starts_with(prefix) && object.as_str() > after);
        objects.sort();
        let next = (objects.len() > count).then(|| objects[count - 1].clone());
        objects.truncate(count);
        Ok((self.headers_of(objects)?, next))
    }

    pub(super) fn read(&self, object: &str, start: usize, len: usize) -> Result<Bytes, Cause> {
        let file = {
            let _headers = self.headers();
            self.open(object)?
        };
        if start.saturating_add(len) as u64 > file.len().map_err(failed)? {
            return Err(Cause::Damaged("a piece is too short".into()));
        }
        let mut bytes = vec![0; len];
        file.read(start as u64, &mut bytes).map_err(failed)?;
        Ok(bytes.into())
    }

    /// Leaves out the objects of which this volume has no piece.
    pub(super) fn headers_of(&self, objects: Vec<String>) -> Result<Vec<ListedPiece>, Cause> {
        let mut pieces = Vec::new();
        for object in objects {
            match self.header(&object) {
                Ok(header) => pieces.push(ListedPiece { object, header }),
                Err(Cause::NotFound) => {}
                Err(cause) => return Err(cause),
            }
        }
        Ok(pieces)
    }

    pub(super) fn delete(&self, object: &str) -> Result<(), Cause> {
        let (name, mut headers) = (name_of(object)?, self.headers());
        headers.remove(object);
        if self.volume.exists(&name).map_err(failed)? { self.volume.remove(&name).map_err(failed) } else { Ok(()) }
    }

    /// Runs until the process exits.
    pub(super) async fn check_daily(self: Arc<Self>) {
        sleep(FIRST_CHECK_AFTER).await;
        loop {
            let local = self.clone();
            match run_blocking(move || local.objects()).await {
                Ok(objects) => self.check(objects).await,
                Err(error) => tracing::warn!(%error, "failed to list the pieces on this volume"),
            }
            sleep(CHECK_INTERVAL).await;
        }
    }

    async fn check(self: &Arc<Self>, objects: Vec<String>) {
        for object in objects {
            let local = self.clone();
            run_blocking(move || match local.get(&object) {
                Ok(_) | Err(Cause::NotFound) => {}
                Err(error) => {
                    tracing::warn!(object, %error, "failed to read a piece of another cell's backup");
                    local.headers().insert(object, Err(Defect::Content));
                }
            })
            .await;
            sleep(CHECK_PAUSE).await;
        }
    }

    fn objects(&self) -> io::Result<Vec<String>> {
        Ok(self.volume.list()?.iter().filter_map(|file| object_name(file)).collect())
    }

    fn header(&self, object: &str) -> Result<Result<Header, Defect>, Cause> {
        let mut headers = self.headers();
        if let Some(cached) = headers.get(object) {
            let exists = self.volume.exists(&name_of(object)?).map_err(failed)?;
            return if exists { Ok(cached.clone()) } else { Err(Cause::NotFound) };
        }
        let start = read(&*self.open(object)?, HEADER_LEN_MAX).map_err(failed)?;
        Ok(headers.entry(object.to_owned()).or_insert(Header::read(object, &start)).clone())
    }

    /// The caller holds the lock.
    fn open(&self, object: &str) -> Result<Box<dyn OpenFile>, Cause> {
        let name = name_of(object)?;
        if self.volume.exists(&name).map_err(failed)? {
            self.volume.open(&name).map_err(failed)
        } else {
            Err(Cause::NotFound)
        }
    }

    fn next_partial(&self) -> io::Result<String> {
        let mut last = self.last_partial.lock().expect("no panic happens under this lock");
        if last.is_none() {
            for name in self.volume.list()?.iter().filter(|name| name.starts_with(PARTIAL_PREFIX)) {
                self.volume.remove(name)?;
            }
        }
        let number = last.map_or(0, |last| last + 1);
        *last = Some(number);
        Ok(format!("{PARTIAL_PREFIX}{number}"))
    }

    fn write(&self, name: &str, piece: &[u8]) -> io::Result<()> {
        let file = self.volume.open(name)?;
        file.set_len(piece.len() as u64)?;
        file.write(0, piece)?;
        file.sync_data()
    }

    fn headers(&self) -> MutexGuard<'_, BTreeMap<String, Result<Header, Defect>>> {
        self.headers.lock().expect("no panic happens under this lock")
    }
}

fn read(file: &dyn OpenFile, len_max: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; file.len()?.min(len_max as u64) as usize];
    file.read(0, &mut bytes)?;
    Ok(bytes)
}

fn name_of(object: &str) -> Result<String, Cause> {
    file_name(object).ok_or_else(|| Cause::Invalid("the name of the object is invalid".into()))
}

fn failed(error: io::Error) -> Cause {
    let why = format!("failed to access the volume of a replica that holds pieces: {error}");
    if error.kind() == io::ErrorKind::StorageFull { Cause::Full(why) } else { Cause::Unreachable(why) }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use cell_backup::cells::encode;

    use super::*;
    use crate::process::os::volume::FolderVolume;

    /// A folder whose file system reports the usage that the test sets.
    struct Filled(FolderVolume, u64);

    impl Volume for Filled {
        fn open(&self, name: &str) -> io::Result<Box<dyn OpenFile>> {
            self.0.open(name)
        }

        fn exists(&self, name: &str) -> io::Result<bool> {
            self.0.exists(name)
        }

        fn list(&self) -> io::Result<Vec<String>> {
            self.0.list()
        }

        fn rename(&self, from: &str, to: &str) -> io::Result<()> {
            self.0.rename(from, to)
        }

        fn remove(&self, name: &str) -> io::Result<()> {
            self.0.remove(name)
        }

        fn space(&self) -> Option<Space> {
            Some(Space { used_bytes: self.1 << 30, size_bytes: 100 << 30 })
        }
    }

    fn local(folder: &Path, percent_used: u64) -> Arc<LocalPieces> {
        Arc::new(LocalPieces::new(Arc::new(Filled(FolderVolume::open(folder).unwrap(), percent_used))))
    }

    fn piece(object: &str) -> Bytes {
        encode(object, &[7; 1_000], 3).unwrap().remove(0)
    }

    #[test]
    fn pieces_outlast_a_restart_and_are_listed_in_pages() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("partial-piece.7"), "left by a crash").unwrap();
        let first = local(folder.path(), 10);
        ["c1/b", "c1/a", "c1/c", "c1/d", "c2/a"]
            .into_iter()
            .for_each(|object| first.put(object, &piece(object)).unwrap());
        first.delete("c1/b").unwrap();
        drop(first);

        let local = local(folder.path(), 10);
        let page = |after| {
            let (pieces, next) = local.list("c1/", after, 2).unwrap();
            (
                pieces.into_iter().filter(|piece| piece.header.is_ok()).map(|piece| piece.object).collect::<Vec<_>>(),
                next,
            )
        };
        assert_eq!(page(""), (vec!["c1/a".into(), "c1/c".into()], Some("c1/c".into())));
        assert_eq!(page("c1/c"), (vec!["c1/d".into()], None));
        assert_eq!([local.get("c1/a"), local.get("c1/b")], [Ok(piece("c1/a")), Err(Cause::NotFound)]);
        assert_eq!(local.volume.list().unwrap().len(), 4, "no partial file is left, and reading creates none");
    }

    #[test]
    fn a_nearly_full_volume_and_a_path_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        assert!(matches!(local(folder.path(), 100).put("c1/a", &piece("c1/a")), Err(Cause::Full(_))));
        assert!(matches!(local(folder.path(), 10).put("../a", b""), Err(Cause::Invalid(_))));
    }

    #[tokio::test]
    async fn the_check_finds_a_flipped_byte_and_listings_then_report_it() {
        let folder = tempfile::tempdir().unwrap();
        let (local, mut bytes) = (local(folder.path(), 10), piece("c1/a").to_vec());
        local.put("c1/a", &bytes).unwrap();
        *bytes.last_mut().unwrap() ^= 1;
        std::fs::write(folder.path().join("piece.c1+a"), bytes).unwrap();
        local.check(local.objects().unwrap()).await;
        assert_eq!(local.list("", "", 9).unwrap().0[0].header, Err(Defect::Content));
    }
}
