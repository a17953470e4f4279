//! Catches the signals that would otherwise terminate this process and leave its terminal without echo.

use std::future::poll_fn;
use std::io;
use std::task::Poll;

use tokio::signal::unix::{Signal, SignalKind, signal};

/// From its creation on, these signals do not terminate the process. Create it before changing the terminal's modes.
pub(crate) struct ExitSignals(Vec<Signal>);

impl ExitSignals {
    /// Without a terminal it catches only SIGTERM, so that a script keeps running under `nohup`.
    pub(crate) fn listen(has_terminal: bool) -> io::Result<Self> {
        let others = [SignalKind::interrupt(), SignalKind::quit(), SignalKind::hangup()];
        let kinds = others.into_iter().filter(|_| has_terminal).chain([SignalKind::terminate()]);
        kinds.map(signal).collect::<io::Result<_>>().map(Self)
    }

    /// Waits for any of the signals.
    pub(crate) async fn next(&mut self) {
        poll_fn(|context| {
            let is_received = self.0.iter_mut().any(|signal| signal.poll_recv(context).is_ready());
            if is_received { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }
}
