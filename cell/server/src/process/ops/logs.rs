//! Structured logs on standard error, as text or JSON.

use std::io;

use tracing_appender::non_blocking::{ErrorCounter, NonBlockingBuilder, WorkerGuard};
use tracing_subscriber::EnvFilter;

use crate::process::options::LogFormat;

/// The most lines that wait to be written: some megabytes. More are dropped, because a replica must not wait for the
/// reader of its log.
const WAITING_LINES_MAX: usize = 8_192;

/// The thread that writes the log. When this is dropped, the queued lines have about a second to be written.
pub struct Logs {
    dropped: ErrorCounter,
    _writer: WorkerGuard,
}

impl Logs {
    /// Counts the lines that were dropped because the queue was full.
    pub fn dropped(&self) -> ErrorCounter {
        self.dropped.clone()
    }
}

/// Starts logging for the process. Fails if the filter is invalid.
pub fn start(filter: &str, format: LogFormat) -> io::Result<Logs> {
    let filter = parse(filter)?;
    let queue = NonBlockingBuilder::default().buffered_lines_limit(WAITING_LINES_MAX).thread_name("log");
    let (queue, writer) = queue.finish(io::stderr());
    let dropped = queue.error_counter();
    // An internal error about a line would be written directly to standard error.
    let logs = tracing_subscriber::fmt().with_env_filter(filter).with_writer(queue).log_internal_errors(false);
    let started = match format {
        LogFormat::Text => logs.with_ansi(false).try_init(),
        LogFormat::Json => logs.json().flatten_event(true).try_init(),
    };
    started.map_err(io::Error::other)?;
    Ok(Logs { dropped, _writer: writer })
}

/// Parses a filter, with the same errors as [`start`].
pub fn parse(filter: &str) -> io::Result<EnvFilter> {
    EnvFilter::try_new(filter)
        .map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, format!("invalid log filter `{filter}`: {error}")))
}
