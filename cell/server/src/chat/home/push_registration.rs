//! `push.reg` and `push.unreg`. A push address has one owner: the user who registered it last.
//!
//! The registration is written first, which keeps the order of a connection's commands. It then claims the address,
//! which takes it from its previous owner, and is confirmed. Before each push to an unconfirmed device, the leader
//! checks who owns its address.

use std::sync::Arc;

use cell_api::op::RecordOp;
use cell_core::record::{Account, AccountChange, Command, RegisterPush};
use cell_protocol::{Answer, ErrorCode, Failure};
use cell_raft::runtime::spawn;
use cell_types::{DeviceId, PushRegistration, UserId};

use super::Home;

const RETRY_MS: u64 = 1_000;

impl Home {
    pub(super) fn register_push(
        self: &Arc<Self>,
        caller: super::pipeline::Caller,
        register: RegisterPush,
        answer: impl FnOnce(Result<Answer, Failure>) + Send + 'static,
    ) {
        if let Some(Err(why)) = register.registration.as_ref().map(|new| self.check_push(new)) {
            return answer(Err(why));
        }
        let (home, RegisterPush { user, device, registration }) = (self.clone(), register.clone());
        let (sender, written) = tokio::sync::oneshot::channel();
        self.write(Command::RegisterPush(register), move |result| drop(sender.send(result)));
        spawn(async move {
            let mut result = written.await.unwrap_or_else(|_| Err(Failure::misrouted(super::pipeline::STOPPED)));
            if let Some(registration) = registration.filter(|_| result.is_ok())
                && let Err(failure) =
                    home.with_keepalive(&caller, home.claim_push(&user, device, registration.account())).await
            {
                let message =
                    format!("failed to take the push address from its previous owner; retry later: {failure}");
                result = Err(Failure::new(ErrorCode::Unavailable, message).retry_after(RETRY_MS));
            }
            // Pushes that wait for a retry with the old token, or for the end of the old quiet hours, can be sent now.
            if let Some(pushes) = home.pushes() {
                pushes.schedule([user.key()]);
            }
            answer(result);
        });
    }

    async fn claim_push(&self, user: &UserId, device: DeviceId, address: UserId) -> Result<(), Failure> {
        self.router.update_record(&address, RecordOp::ClaimPush(user.clone())).await?;
        if self.replica.query(|state| state.is_push_confirmed(user.key(), &device)) != Some(true) {
            let change = AccountChange::ConfirmPush { device, address };
            self.commit(Command::Account(Account { user: user.clone(), change })).await?;
        }
        Ok(())
    }

    fn check_push(&self, registration: &PushRegistration) -> Result<(), Failure> {
        let checked = match self.pushes() {
            Some(pushes) => pushes.check(registration),
            None => Err("push notifications are not configured on this cluster".to_owned()),
        };
        checked.map_err(|message| Failure::new(ErrorCode::BadRequest, message))
    }
}
