//! The task after its session has stopped. It delivers the last events and fails new requests with the reason.

use tokio::sync::mpsc;

use super::Request;
use super::task::Task;

impl Task {
    /// Runs until all handles are dropped and the application has received the last events.
    pub(super) async fn run_stopped(mut self) {
        self.notify_closed();
        let mut has_clients = true;
        while has_clients || (self.has_stream && self.session.has_event()) {
            if self.has_stream && !self.session.has_event() {
                // Replacing the sender with a closed one ends the application's stream.
                (self.events, _) = mpsc::channel(1);
                self.has_stream = false;
            }
            match self.next_request(&mut has_clients).await {
                Some(request) => {
                    self.request(request);
                    self.perform_all().await;
                    self.notify_closed();
                }
                None => tracing::trace!("the stopped client delivered an event, or a handle was dropped"),
            }
        }
    }

    /// Emits one event, or returns the next request.
    async fn next_request(&mut self, has_clients: &mut bool) -> Option<Request> {
        let has_event = self.has_stream && self.session.has_event();
        tokio::select! {
            request = self.requests.recv(), if *has_clients => {
                *has_clients = request.is_some();
                request
            }
            permit = self.events.reserve(), if has_event => {
                match permit {
                    Ok(permit) => if let Some(event) = self.session.next_update() { permit.send(event) },
                    Err(_) => self.has_stream = false,
                }
                None
            }
        }
    }

    fn notify_closed(&mut self) {
        for done in std::mem::take(&mut self.closed) {
            // The caller may have stopped waiting.
            done.send(()).unwrap_or_default();
        }
    }
}
