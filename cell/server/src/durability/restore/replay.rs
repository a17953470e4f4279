//! Loads a chain into a state file, and compares the digest after the base and after each log object.

use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use cell_backup::{Chain, Key, Log, LogName, cell_prefix};
use cell_core::Chunk;
use cell_raft::check::{BaseCheck, check_entries};
use cell_raft::load::Loader;
use cell_raft::runtime::run_blocking;
use futures_util::StreamExt;

use super::plan::read_done;
use super::source::Reader;
use super::{Error, Source};

/// Chunks of about 8 MiB that are fetched and decoded while one is written.
const CHUNKS_AHEAD: usize = 4;

/// Log objects are many and mostly small, so latency dominates. They stay compressed while they wait.
const LOGS_AHEAD: usize = 16;

/// A verification survives a short outage of the store.
const VERIFY_RETRY_FOR: Duration = Duration::from_secs(10);

/// Receives the bytes loaded so far, and those of the whole chain.
pub(super) type Progress<'a> = &'a (dyn Fn(u64, u64) + Send + Sync);

/// Loads the chain into a scratch file. It stops at the first object that is missing or wrong.
pub(crate) async fn load_chain(
    source: &Source,
    chain: &Chain,
    file: &File,
    progress: Progress<'_>,
) -> Result<(), Error> {
    replay(&Reader { source: source.clone(), retry_for: VERIFY_RETRY_FOR }, chain, file, progress).await
}

/// Like [`load_chain`] without a file: every object is decrypted and decoded, and must continue its predecessor.
pub(crate) async fn read_chain(source: &Source, chain: &Chain, progress: Progress<'_>) -> Result<(), Error> {
    let reader = Reader { source: source.clone(), retry_for: VERIFY_RETRY_FOR };
    let mut count = counter(chain, progress);
    let (done, header) = (read_done(&reader, chain).await?, read_header(&reader, chain).await?);
    let mut base = BaseCheck::begin(&header).map_err(|error| Error::of_object(chain.base.chunk(1), error))?;
    let mut chunks = read_chunks(&reader, chain, done.chunks);
    while let Some((name, chunk)) = chunks.next().await {
        let (chunk, len) = chunk?;
        base.add(chunk).map_err(|error| Error::of_object(name, error))?;
        count(len);
    }
    base.finish(chain.base.index, done.state.digest).map_err(|error| Error::of_object(chain.base.done(), error))?;
    let mut logs = reader.read_ahead(chain.logs.clone(), LOGS_AHEAD, |key, name, sealed| {
        let entries = Log::open(key, name, &sealed)?.entries;
        check_entries(name.first, &entries)
            .map(|()| sealed.len())
            .map_err(|error| Error::of_object(name.to_string(), error))
    });
    while let Some((_, len)) = logs.next().await {
        count(len?);
    }
    Ok(())
}

/// Stops after the last entry whose log time is not later than `chain.stored_until`.
pub(super) async fn replay(reader: &Reader, chain: &Chain, file: &File, progress: Progress<'_>) -> Result<(), Error> {
    let mut count = counter(chain, progress);
    let (done, header) = (read_done(reader, chain).await?, read_header(reader, chain).await?);
    file.load(chain.base.chunk(1), move |loader| loader.begin_base(&header)).await?;

    let mut chunks = read_chunks(reader, chain, done.chunks);
    while let Some((name, chunk)) = chunks.next().await {
        let (chunk, len) = chunk?;
        file.load(name, move |loader| loader.write_chunk(&chunk)).await?;
        count(len);
    }
    let index = chain.base.index;
    file.load(chain.base.done(), move |loader| loader.check(index, done.state.digest)).await?;

    let read_logs = |names| reader.read_ahead(names, LOGS_AHEAD, |_, _, sealed| Ok(sealed));
    let mut logs = read_logs(chain.logs.clone());
    while let Some((name, sealed)) = logs.next().await {
        if matches!(&sealed, Err(Error::Store(error)) if error.is_not_found())
            && let Some(rest) = merged_since(reader, chain, &name).await?
        {
            logs = read_logs(rest);
            continue;
        }
        let (sealed, key, until) = (sealed?, reader.source.key.clone(), chain.stored_until);
        let (text, len) = (name.to_string(), sealed.len());
        let apply = move |loader: &mut Loader| {
            let log = Log::open(&key, &name, &sealed)?;
            let applied = loader.apply(&log.entries, until);
            let checked = applied.and_then(|is_whole| {
                // The digest is that of the object's last entry.
                if is_whole { loader.check(name.last, log.state.digest) } else { Ok(()) }
            });
            checked.map_err(|error| Error::of_object(text, error))
        };
        file.with(apply).await?;
        count(len);
    }
    count(usize::MAX);
    Ok(())
}

/// The rest of the chain, if a leader has merged the missing object into another since the listing.
async fn merged_since(reader: &Reader, chain: &Chain, missing: &LogName) -> Result<Option<Vec<LogName>>, Error> {
    let catalog = reader.catalog(&cell_prefix(&missing.writer.cell)).await?;
    let rest = catalog.logs_from(&chain.base, chain.stored_until).into_iter().filter(|log| log.last >= missing.first);
    let rest: Vec<_> = rest.collect();
    let is_whole = rest.last().is_some_and(|last| last.last >= chain.last_index) && !rest.contains(missing);
    Ok(is_whole.then_some(rest))
}

/// Returns a progress counter that takes the length of each object that was read.
fn counter(chain: &Chain, progress: Progress<'_>) -> impl FnMut(usize) {
    let (total, mut loaded) = (chain.base_bytes + chain.log_bytes, 0_u64);
    move |bytes| {
        loaded = loaded.saturating_add(bytes as u64);
        progress(loaded.min(total), total);
    }
}

async fn read_header(reader: &Reader, chain: &Chain) -> Result<Bytes, Error> {
    let name = chain.base.chunk(1);
    reader.read(&name.clone(), move |key, sealed| key.open(&name, &sealed)).await
}

fn read_chunks(
    reader: &Reader,
    chain: &Chain,
    chunks: u32,
) -> impl futures_util::Stream<Item = (String, Result<(Chunk, usize), Error>)> + Unpin {
    let names = (2..=chunks).map(|number| chain.base.chunk(number)).collect();
    reader.read_ahead(names, CHUNKS_AHEAD, |key, name: &String, sealed| open_chunk(key, name, &sealed))
}

/// Also returns the length of the object.
fn open_chunk(key: &Key, name: &str, sealed: &Bytes) -> Result<(Chunk, usize), Error> {
    let chunk = Chunk::decode(&key.open(name, sealed)?);
    let chunk = chunk.map_err(|error| Error::Object { name: name.to_owned(), error: io::Error::other(error) })?;
    Ok((chunk, sealed.len()))
}

/// A loader whose work runs on a blocking thread.
pub(crate) struct File(Arc<Mutex<Loader>>);

impl File {
    pub(crate) fn new(loader: Loader) -> Self {
        Self(Arc::new(Mutex::new(loader)))
    }

    pub(super) async fn with<T: Send + 'static>(&self, work: impl FnOnce(&mut Loader) -> T + Send + 'static) -> T {
        let loader = self.0.clone();
        run_blocking(move || work(&mut loader.lock().expect("the loader catches the panics of its store"))).await
    }

    /// Removes the file, unless it was staged. The next start removes it, too.
    pub(crate) async fn discard(self) {
        if let Err(error) = self.with(Loader::discard).await {
            tracing::warn!(%error, "failed to remove a temporary state file");
        }
    }

    async fn load(
        &self,
        name: String,
        work: impl FnOnce(&mut Loader) -> io::Result<()> + Send + 'static,
    ) -> Result<(), Error> {
        self.with(work).await.map_err(|error| Error::of_object(name, error))
    }
}
