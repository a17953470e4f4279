//! Signals that would end this process and leave its terminal without an echo.

use std::future::poll_fn;
use std::io;
use std::task::Poll;

use tokio::signal::unix::{Signal, SignalKind, signal};

/// They end the process no more, from when this is made: before the terminal is changed.
pub(crate) struct Endings(Vec<Signal>);

impl Endings {
    /// Without a terminal only SIGTERM: under `nohup` a script goes on.
    pub(crate) fn listen(has_terminal: bool) -> io::Result<Self> {
        let others = [SignalKind::interrupt(), SignalKind::quit(), SignalKind::hangup()];
        let kinds = others.into_iter().filter(|_| has_terminal).chain([SignalKind::terminate()]);
        kinds.map(signal).collect::<io::Result<_>>().map(Self)
    }

    /// Until any of them comes.
    pub(crate) async fn next(&mut self) {
        poll_fn(|context| {
            let has_come = self.0.iter_mut().any(|signal| signal.poll_recv(context).is_ready());
            if has_come { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }
}
