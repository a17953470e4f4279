//! The leader's side of the server API: confirmed reads and durable writes, with failures in the API's terms.

mod conversation;
mod import;

use cell_core::{Command, Rejection, Reply, State};
use cell_protocol::{ErrorCode, Failure};

use super::refusal::{disk_full, rejected, unavailable};
use super::service::Home;

impl Home {
    /// Performs a linearizable read.
    pub(crate) async fn read_confirmed<T>(
        &self,
        query: impl FnMut(&State) -> Result<Result<T, Rejection>, cell_core::Error>,
    ) -> Result<T, Failure> {
        self.confirm().await.map_err(|error| unavailable(&error))?;
        self.cold.query(query).await?.map_err(refusal)
    }

    /// Returns once the command is durable and applied. The reply is never [`Reply::Rejected`].
    pub(crate) async fn commit(&self, command: Command) -> Result<Reply, Failure> {
        let commit = self.meters.start_commit();
        let outcome = self.cold.propose(command).await;
        commit.finish();
        match outcome {
            Ok(Reply::Rejected(rejection)) => Err(refusal(rejection)),
            Ok(reply) => Ok(reply),
            Err(error) => Err(error.into()),
        }
    }

    /// Refuses a command that adds data while the volumes are nearly full.
    pub(crate) fn check_space(&self) -> Result<(), Failure> {
        if self.replica.is_full() && self.is_leader() { Err(disk_full()) } else { Ok(()) }
    }
}

pub(crate) fn refusal(rejection: Rejection) -> Failure {
    match rejection {
        Rejection::Conflict(_) => Failure::new(ErrorCode::Conflict, rejection.to_string()),
        other => rejected(other),
    }
}
