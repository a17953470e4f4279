//! Structured logs on standard error, as text or JSON.

use std::io;

use tracing_subscriber::EnvFilter;

use crate::options::LogFormat;

/// Starts logging for the process. Errors on a filter that cannot be read.
pub fn start(filter: &str, format: LogFormat) -> io::Result<()> {
    let filter = parse(filter)?;
    // A line that cannot be written, as on a full disk, would be complained of in the same place, and that panics whoever logs.
    let logs = tracing_subscriber::fmt().with_env_filter(filter).with_writer(io::stderr).log_internal_errors(false);
    let started = match format {
        LogFormat::Text => logs.with_ansi(false).try_init(),
        LogFormat::Json => logs.json().flatten_event(true).try_init(),
    };
    started.map_err(io::Error::other)
}

/// Errors as [`start`] would.
pub fn parse(filter: &str) -> io::Result<EnvFilter> {
    EnvFilter::try_new(filter).map_err(|error| {
        io::Error::new(io::ErrorKind::InvalidInput, format!("the log filter `{filter}` is wrong: {error}"))
    })
}
