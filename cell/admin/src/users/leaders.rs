//! The calls that exports and erasures need, independent of the transport to the leaders.

use std::future::Future;

use cell_types::UserId;
use serde::de::DeserializeOwned;

use super::UserStep;

/// Executes steps at the leaders that own their keys, and repeats them through failovers and range moves. The command-line tools use
/// the admin port, and replicas their peer connections.
pub trait Leaders {
    type Error;

    /// The error for a response that cannot be read.
    fn malformed(what: &'static str, error: serde_json::Error) -> Self::Error;

    /// Executes the steps concurrently, and returns their responses in order.
    fn steps<T: DeserializeOwned>(
        &mut self,
        user: &UserId,
        steps: Vec<UserStep>,
    ) -> impl Future<Output = Result<Vec<T>, Self::Error>>;

    fn step<T: DeserializeOwned>(
        &mut self,
        user: &UserId,
        step: UserStep,
    ) -> impl Future<Output = Result<T, Self::Error>> {
        async { Ok(self.steps(user, vec![step]).await?.remove(0)) }
    }
}

/// Whether a restore would repeat a change that took effect.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum BackupNote {
    /// The note is stored, or none is needed.
    Stored,
    /// The note is not stored. The text is the leader's explanation.
    Missing(String),
}
