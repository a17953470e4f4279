//! A store in a local folder. An object is written to `.partial/`, synced, and then renamed to its name.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use tokio::sync::Semaphore;
use xxhash_rust::xxh3::xxh3_64;

use super::{Call, Cause, Error, Listed, OBJECT_LEN_MAX, Store, check_put, folder_of, is_valid_name};

const PARTIAL: &str = ".partial";

/// A partial file of this age was left by a crash.
const PARTIAL_AGE_MAX: Duration = Duration::from_secs(3_600);

/// A network file system can block indefinitely.
const CALL_TIMEOUT: Duration = Duration::from_secs(120);

/// The threads that one folder may hold. A call that never returns keeps its thread, and the log needs threads too.
const THREADS_MAX: usize = 32;

/// Only the `put` of a top-level object, which is `cluster.json`, creates the folder. If the folder disappears later, for
/// example with its mount, the store is unreachable: it does not continue in a new folder that lacks the base.
#[derive(Debug, Clone)]
pub struct FolderStore(Arc<Folder>);

#[derive(Debug)]
struct Folder {
    root: PathBuf,
    /// Directories whose own entries are known to be durable.
    synced: Mutex<BTreeSet<PathBuf>>,
    threads: Arc<Semaphore>,
}

impl FolderStore {
    /// Does not access the folder yet.
    pub fn new(root: impl Into<PathBuf>) -> Self {
        let threads = Arc::new(Semaphore::new(THREADS_MAX));
        Self(Arc::new(Folder { root: root.into(), synced: Mutex::default(), threads }))
    }

    pub(crate) fn root(&self) -> &Path {
        &self.0.root
    }

    async fn call<T: Send + 'static>(
        &self,
        call: Call,
        name: &str,
        work: impl FnOnce(&Folder, &str) -> io::Result<T> + Send + 'static,
    ) -> Result<T, Error> {
        call.check(name)?;
        let (folder, owned_name) = (Arc::clone(&self.0), name.to_owned());
        self.blocking(call, move || work(&folder, &owned_name)).await.map_err(|cause| call.failed(name, cause))
    }

    /// Runs a part of a call on a blocking thread.
    pub(crate) async fn blocking<T: Send + 'static>(
        &self,
        call: Call,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> Result<T, Cause> {
        let run = async {
            let permit = self.0.threads.clone().acquire_owned().await.expect("the semaphore is never closed");
            tokio::task::spawn_blocking(move || (work(), permit).0).await
        };
        let result = match tokio::time::timeout(CALL_TIMEOUT, run).await {
            Ok(joined) => joined.unwrap_or_else(|error| Err(io::Error::other(error))),
            Err(_) => Err(ErrorKind::TimedOut.into()),
        };
        result.map_err(|error| cause(call, &self.0.root, &error))
    }
}

#[async_trait]
impl Store for FolderStore {
    async fn put(&self, name: &str, bytes: Bytes) -> Result<(), Error> {
        check_put(name, &bytes)?;
        self.call(Call::Put, name, move |folder, name| folder.put(name, &bytes)).await
    }

    async fn get(&self, name: &str) -> Result<Bytes, Error> {
        self.call(Call::Get, name, Folder::get).await
    }

    async fn get_range(&self, name: &str, range: std::ops::Range<usize>) -> Result<Bytes, Error> {
        let read = move |folder: &Folder, name: &str| {
            let (mut file, mut bytes) = (File::open(folder.root.join(name))?, Vec::with_capacity(range.len()));
            io::Seek::seek(&mut file, io::SeekFrom::Start(range.start as u64))?;
            io::Read::read_to_end(&mut io::Read::take(file, range.len() as u64), &mut bytes).map(|_| bytes.into())
        };
        self.call(Call::Get, name, read).await
    }

    async fn list(&self, prefix: &str) -> Result<Vec<Listed>, Error> {
        self.call(Call::List, prefix, Folder::list).await
    }

    async fn folders(&self, folder: &str) -> Result<Vec<String>, Error> {
        self.call(Call::List, folder, Folder::folders).await
    }

    async fn delete(&self, name: &str) -> Result<(), Error> {
        self.call(Call::Delete, name, Folder::delete).await
    }
}

impl Folder {
    fn put(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        static WRITES: AtomicU64 = AtomicU64::new(0);
        if name.contains('/') {
            fs::metadata(&self.root)?;
        }
        let directory = self.root.join(folder_of(name));
        self.create_durably(&directory)?;
        let partials = self.root.join(PARTIAL);
        fs::create_dir_all(&partials)?;
        let number = WRITES.fetch_add(1, Ordering::Relaxed);
        let partial = partials.join(format!("{:016x}-{}-{number}", xxh3_64(name.as_bytes()), std::process::id()));
        let written = write_synced(&partial, bytes).and_then(|()| fs::rename(&partial, self.root.join(name)));
        if written.is_err()
            && let Err(error) = unless_missing(fs::remove_file(&partial))
        {
            tracing::warn!(path = %partial.display(), %error, "failed to remove a partial backup object");
        }
        written?;
        File::open(directory)?.sync_all()
    }

    fn create_durably(&self, directory: &Path) -> io::Result<()> {
        let mut synced = self.synced.lock().unwrap_or_else(PoisonError::into_inner);
        if synced.contains(directory) && directory.is_dir() {
            return Ok(());
        }
        // Another process may have created a directory below the root without syncing it yet.
        let unsynced = directory.ancestors().take_while(|path| path.starts_with(&self.root) || !path.exists()).count();
        fs::create_dir_all(directory)?;
        for parent in directory.ancestors().skip(1).take(unsynced) {
            File::open(parent)?.sync_all()?;
        }
        synced.insert(directory.to_owned());
        Ok(())
    }

    fn get(&self, name: &str) -> io::Result<Bytes> {
        let path = self.root.join(name);
        if fs::metadata(&path)?.len() > OBJECT_LEN_MAX as u64 {
            return Err(io::Error::new(ErrorKind::InvalidData, format!("it has more than {OBJECT_LEN_MAX} bytes")));
        }
        fs::read(path).map(Bytes::from)
    }

    fn list(&self, prefix: &str) -> io::Result<Vec<Listed>> {
        fs::metadata(&self.root)?;
        let mut objects = Vec::new();
        let mut folders = vec![folder_of(prefix).to_owned()];
        while let Some(folder) = folders.pop() {
            for entry in unless_missing(fs::read_dir(self.root.join(&folder)))?.into_iter().flatten() {
                let entry = entry?;
                let file = entry.file_name().to_string_lossy().into_owned();
                let name = if folder.is_empty() { file } else { format!("{folder}/{file}") };
                if !is_valid_name(&name) || !name.starts_with(prefix) {
                    continue;
                }
                match unless_missing(fs::metadata(entry.path()))? {
                    Some(metadata) if metadata.is_dir() => folders.push(name),
                    Some(metadata) => objects.push(Listed { name, len: metadata.len() }),
                    None => {}
                }
            }
        }
        objects.sort();
        Ok(objects)
    }

    fn folders(&self, folder: &str) -> io::Result<Vec<String>> {
        fs::metadata(&self.root)?;
        let mut names = Vec::new();
        for entry in unless_missing(fs::read_dir(self.root.join(folder)))?.into_iter().flatten() {
            let entry = entry?;
            let name = format!("{folder}{}", entry.file_name().to_string_lossy());
            names.extend((is_valid_name(&name) && entry.path().is_dir()).then(|| name + "/"));
        }
        names.sort();
        Ok(names)
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        fs::metadata(&self.root)?;
        let path = self.root.join(name);
        unless_missing(fs::remove_file(&path))?;
        for directory in path.ancestors().skip(1).take(name.matches('/').count()) {
            match unless_missing(fs::remove_dir(directory)) {
                Err(error) if error.kind() == ErrorKind::DirectoryNotEmpty => break,
                removed => removed?,
            };
            self.synced.lock().unwrap_or_else(PoisonError::into_inner).remove(directory);
        }
        self.remove_old_partials()
    }

    fn remove_old_partials(&self) -> io::Result<()> {
        for entry in unless_missing(fs::read_dir(self.root.join(PARTIAL)))?.into_iter().flatten() {
            let path = entry?.path();
            let modified = unless_missing(fs::metadata(&path).and_then(|metadata| metadata.modified()))?;
            if modified.is_some_and(|modified| modified.elapsed().is_ok_and(|age| age > PARTIAL_AGE_MAX)) {
                unless_missing(fs::remove_file(path))?;
            }
        }
        Ok(())
    }
}

fn write_synced(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = File::create(path)?;
    file.write_all(bytes)?;
    file.sync_all()
}

/// Other processes delete objects at the same time.
pub(crate) fn unless_missing<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

fn cause(call: Call, root: &Path, error: &io::Error) -> Cause {
    let detail = format!("{}: {error}", root.display());
    match error.kind() {
        ErrorKind::NotFound if call == Call::Get => Cause::NotFound,
        ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem => Cause::Denied(detail),
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => Cause::Full(detail),
        ErrorKind::InvalidData => Cause::Damaged(error.to_string()),
        _ => Cause::Unreachable(detail),
    }
}
