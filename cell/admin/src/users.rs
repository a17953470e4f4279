//! An administrator's work on one user, as [`UserStep`]s.
//!
//! [`Export`] and [`Erasure`] combine the steps across cells. The command-line tools and the server API share them, each with its own
//! [`Leaders`].

mod erase;
mod export;
mod leaders;
pub mod lines;
mod model;

pub use cell_types::user_step::UserStep;
use cell_types::{Timestamp, UserId};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::client::{CHANGE_TIMEOUT, Client, Error, call};
use crate::wire;

pub use erase::{Erased, Erasure, ErasureOutcome, LOCKOUT_DURATION};
pub use export::{Export, Output};
pub use leaders::{BackupNote, Leaders};
pub use model::{
    Counterpart, DeadPush, ErasedConversation, ErasedPart, Page, Remainder, SearchResults, Undelivered,
    UserConversation, UserDetails,
};

/// A step on the admin port.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepCall {
    pub user: UserId,
    pub step: UserStep,
    /// The step repeats an erasure that ended at this time, and keeps newer data.
    pub before: Option<Timestamp>,
}

impl StepCall {
    pub const fn new(user: UserId, step: UserStep) -> Self {
        Self { user, step, before: None }
    }
}

impl Client {
    /// For the leader of the cell that owns the step's key.
    pub async fn user_step<T: DeserializeOwned>(&self, step: &StepCall) -> Result<T, Error> {
        let call = serde_json::to_vec(step).expect("a step is plain data");
        let message = wire::UserStepRequest { fence: Some((&self.fence).into()), call };
        let response = call!(self.admin.user_step(message), CHANGE_TIMEOUT).await?;
        serde_json::from_slice(&response.json).map_err(|error| Error::Malformed(error.to_string()))
    }
}
