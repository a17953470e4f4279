//! Makes the calls of an export or an erasure on the admin port.

use cell_admin::users::{Leaders, StepCall, UserStep};
use cell_types::UserId;
use serde::de::DeserializeOwned;

use crate::homes::{Cells, Homes};

impl<C: Cells> Leaders for Homes<C> {
    type Error = anyhow::Error;

    fn malformed(what: &'static str, error: serde_json::Error) -> anyhow::Error {
        anyhow::Error::new(error).context(format!("{what} is malformed"))
    }

    async fn steps<T: DeserializeOwned>(&mut self, user: &UserId, steps: Vec<UserStep>) -> anyhow::Result<Vec<T>> {
        let calls: Vec<_> =
            steps.into_iter().map(|step| StepCall { user: user.clone(), step, before: self.erased_at }).collect();
        if let [call] = &calls[..] {
            return Ok(vec![self.call(call.step.placement(user), async |home| home.user_step(call).await).await?]);
        }
        self.call_each(&calls, |call| call.step.placement(user), async |home, call| home.user_step(call).await).await
    }
}
