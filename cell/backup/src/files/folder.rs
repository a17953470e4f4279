//! Attachments in a local folder, which several processes share.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use async_trait::async_trait;
use bytes::Bytes;
use cell_types::Space;
use cell_types::Timestamp;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};

use super::{Chunks, FileKey, FileStore, ListedFile, Object, Presigned};
use crate::store::folder::unless_missing;
use crate::store::{Call, Error, FolderStore, Store};

/// Large enough that the switch to a blocking thread costs less than the copy.
const READ_LEN: u64 = 256 << 10;

/// Chunks that have already arrived are written in one call to a blocking thread.
const WRITE_CHUNKS_MAX: usize = 8;

#[derive(Debug, Clone)]
pub struct FolderFiles(FolderStore);

impl FolderFiles {
    /// The first upload creates the folder.
    pub fn new(root: impl Into<PathBuf>) -> Self {
        Self(FolderStore::new(root))
    }

    /// Runs `work` with the path of `name`.
    async fn call<T: Send + 'static>(
        &self,
        call: Call,
        name: String,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> Result<T, Error> {
        let path = self.0.root().join(&name);
        self.0.blocking(call, move || work(&path)).await.map_err(|cause| call.failed(&name, cause))
    }
}

#[async_trait]
impl FileStore for FolderFiles {
    fn records(&self) -> &dyn Store {
        &self.0
    }

    fn space(&self) -> Option<Space> {
        space(self.0.root())
    }

    async fn put(&self, object: Object, len: u64, chunks: BoxStream<'static, Bytes>) -> Result<(), Error> {
        let mut file = self.call(Call::Put, object.to_string(), create).await?;
        let mut batches = chunks.ready_chunks(WRITE_CHUNKS_MAX);
        while let Some(batch) = batches.next().await {
            let write = move |_: &Path| batch.iter().try_for_each(|chunk| file.write_all(chunk)).map(|()| file);
            file = self.call(Call::Put, object.to_string(), write).await?;
        }
        self.call(Call::Put, object.to_string(), move |path| finish(&file, path, len)).await
    }

    async fn get(&self, object: Object, range: Range<u64>) -> Result<Chunks, Error> {
        let open = move |path: &Path| {
            let mut file = File::open(path)?;
            file.seek(SeekFrom::Start(range.start))?;
            Ok(file)
        };
        let file = self.call(Call::Get, object.to_string(), open).await?;
        let next = move |(store, file, remaining): (Self, File, u64)| async move {
            if remaining == 0 {
                return Ok(None);
            }
            let len = remaining.min(READ_LEN);
            let (chunk, file) = store.call(Call::Get, object.to_string(), move |_| read(file, len)).await?;
            Ok(Some((chunk, (store, file, remaining - len))))
        };
        Ok(stream::try_unfold((self.clone(), file, range.end - range.start), next).boxed())
    }

    async fn presign(&self, _: Object, _: Presigned<'_>) -> Result<Option<String>, Error> {
        Ok(None)
    }

    async fn exists(&self, object: Object) -> Result<bool, Error> {
        self.call(Call::Get, object.to_string(), Path::try_exists).await
    }

    async fn list(&self, after: Option<Object>, limit: usize) -> Result<Vec<ListedFile>, Error> {
        let after = after.map(|object| object.to_string()).unwrap_or_default();
        self.call(Call::List, String::new(), move |root| list(root, &after, limit)).await
    }

    async fn delete(&self, key: FileKey) -> Result<(), Error> {
        self.call(Call::Delete, key.to_string(), |path| unless_missing(fs::remove_dir_all(path)).map(drop)).await
    }

    async fn delete_upload(&self, object: Object) -> Result<(), Error> {
        self.call(Call::Delete, object.to_string(), delete_upload).await
    }
}

/// The usage of the file system that contains the folder, or would contain it once created.
pub fn space(folder: &Path) -> Option<Space> {
    let stats = folder.ancestors().find_map(|folder| rustix::fs::statvfs(folder).ok())?;
    let bytes = |blocks: u64| blocks.saturating_mul(stats.f_frsize);
    Some(Space { used_bytes: bytes(stats.f_blocks.saturating_sub(stats.f_bavail)), size_bytes: bytes(stats.f_blocks) })
}

fn directory_of(object: &Path) -> &Path {
    object.parent().expect("an object's name has a directory")
}

fn create(path: &Path) -> io::Result<File> {
    let attempt = || fs::create_dir_all(directory_of(path)).and_then(|()| File::create_new(path));
    // A failed upload of the same file removes the directory while it is empty.
    unless_missing(attempt())?.map_or_else(attempt, Ok)
}

fn finish(file: &File, path: &Path, len: u64) -> io::Result<()> {
    let written = file.metadata()?.len();
    if written != len {
        return Err(io::Error::new(ErrorKind::UnexpectedEof, format!("received {written} of {len} bytes")));
    }
    file.sync_all()?;
    // The file's directory, the root, and the directory in which the root may just have been created.
    let directories = path.ancestors().skip(1).take(3).filter(|directory| !directory.as_os_str().is_empty());
    directories.map(File::open).try_for_each(|directory| directory?.sync_all())
}

fn read(mut file: File, len: u64) -> io::Result<(Bytes, File)> {
    let mut chunk = vec![0; len as usize];
    file.read_exact(&mut chunk).map_err(|error| match error.kind() {
        ErrorKind::UnexpectedEof => io::Error::new(ErrorKind::InvalidData, "it is shorter than the file's size"),
        _ => error,
    })?;
    Ok((chunk.into(), file))
}

/// A directory has no order, so each page reads the whole root. It opens only directories that could be in the page.
fn list(root: &Path, after: &str, limit: usize) -> io::Result<Vec<ListedFile>> {
    let first_directory = after.split('/').next().unwrap_or_default();
    let mut page = BTreeMap::<String, ListedFile>::new();
    for directory in unless_missing(fs::read_dir(root))?.into_iter().flatten() {
        let directory = directory?;
        let key = directory.file_name().to_string_lossy().into_owned();
        let is_beyond = page.len() == limit && page.last_key_value().is_none_or(|(last, _)| key > *last);
        if key.as_str() < first_directory || is_beyond || !directory.file_type()?.is_dir() {
            continue;
        }
        for entry in unless_missing(fs::read_dir(directory.path()))?.into_iter().flatten() {
            let entry = entry?;
            let name = format!("{key}/{}", entry.file_name().to_string_lossy());
            let Some(object) = name.parse().ok().filter(|_| name.as_str() > after) else { continue };
            let Some(metadata) = unless_missing(entry.metadata())? else { continue };
            let modified = metadata.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
            let modified = Timestamp::from_millis(modified.as_millis() as u64);
            page.insert(name, ListedFile { object, len: metadata.len(), modified });
            if page.len() > limit {
                page.pop_last();
            }
        }
    }
    Ok(page.into_values().collect())
}

fn delete_upload(path: &Path) -> io::Result<()> {
    unless_missing(fs::remove_file(path))?;
    match unless_missing(fs::remove_dir(directory_of(path))) {
        Err(error) if error.kind() == ErrorKind::DirectoryNotEmpty => Ok(()),
        removed => removed.map(drop),
    }
}
