//! Writes the logs of the simulated processes to the trace.

use std::io;
use std::sync::LazyLock;

use tracing::Dispatch;
use tracing::subscriber::{DefaultGuard, NoSubscriber};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::MakeWriter;

use crate::machine::Process;
use crate::trace;

/// With a single subscriber, `tracing` lets the first thread that reaches a callsite decide for all threads whether it
/// is enabled. A concurrent silent run would thus disable it (`Rebuilder::JustOne` in tracing-core).
static SECOND_SUBSCRIBER: LazyLock<Dispatch> = LazyLock::new(|| Dispatch::new(NoSubscriber::new()));

/// Sends logs to this thread's trace until the guard is dropped. The filter uses the syntax of `tracing`, such as
/// `info,cell_raft=debug`.
pub(crate) fn capture(filter: &str) -> DefaultGuard {
    LazyLock::force(&SECOND_SUBSCRIBER);
    let logs = tracing_subscriber::fmt()
        .with_env_filter(EnvFilter::new(filter))
        .without_time()
        .with_ansi(false)
        .with_writer(Lines)
        .finish();
    tracing::subscriber::set_default(logs)
}

struct Lines;

impl<'a> MakeWriter<'a> for Lines {
    type Writer = Self;

    fn make_writer(&'a self) -> Self {
        Self
    }
}

impl io::Write for Lines {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let process = Process::current().map_or_else(|| "the world".to_owned(), |process| process.name());
        trace::log(|| format!("{process} says {}", String::from_utf8_lossy(bytes).trim_end()));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
