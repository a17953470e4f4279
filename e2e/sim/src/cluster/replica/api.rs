//! A machine's part in the server API: its configuration, and calls into its process.

use std::time::Duration;

use cell_api::Outcome;
use cell_api::op::Request;
use cell_server::common::application::Application;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::Replica;

/// The API's guaranteed response time, plus the wait of a pull.
const ANSWERED_WITHIN: Duration = Duration::from_secs(17);

impl Replica {
    /// Configures the processes that start from now on.
    pub fn set_application(&self, application: Application) {
        self.inner().application = application;
    }

    /// Returns `None` if the process is down, is paused, or exits meanwhile.
    pub async fn call_api(&self, request: Request) -> Option<Outcome> {
        let (process, assembly) = self.process().zip(self.assembly()).filter(|_| self.is_managed())?;
        let (sender, answer) = oneshot::channel();
        // The caller may have timed out.
        process.spawn(async move { drop(sender.send(assembly.backend.call(request).await)) });
        timeout(ANSWERED_WITHIN, answer).await.ok()?.ok()
    }
}
