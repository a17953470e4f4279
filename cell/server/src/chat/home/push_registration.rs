//! `push.reg` and `push.unreg`. A push address has one owner: the user who registered it last.
//!
//! The registration is written first, which keeps the order of a connection's commands. It then claims the address,
//! which takes it from its previous owner, and is confirmed. Before each push to an unconfirmed device, the leader
//! checks who owns its address.

use std::sync::Arc;

use cell_api::op::RecordOp;
use cell_core::record::{Account, AccountChange, Actor, Change, RegisterPush};
use cell_protocol::{Answer, ErrorCode, Failure};
use cell_raft::runtime::spawn;
use cell_types::{DeviceId, PushRegistration, UserId};

use super::caller::{Caller, Respond};
use super::executor::Executor;
use super::leader::Leader;
use super::refusal::stopped;
use crate::chat::pushes::Pushes;

const RETRY_MS: u64 = 1_000;

pub(super) struct PushRegistrations {
    pub(super) leader: Arc<Leader>,
    pub(super) executor: Arc<Executor>,
    pub(super) pushes: Option<Arc<Pushes>>,
}

impl PushRegistrations {
    pub(super) fn register(self: &Arc<Self>, caller: Caller, register: RegisterPush, answer: Respond) {
        if let Some(Err(why)) = register.registration.as_ref().map(|new| self.check_push(new)) {
            return answer(Err(why));
        }
        let (own, RegisterPush { device, registration, .. }) = (self.clone(), register.clone());
        let (user, (sender, written)) = (caller.user.clone(), tokio::sync::oneshot::channel());
        let change = Change::new(Actor::User(user.clone()), register);
        self.executor.submit(change, Box::new(move |result| drop(sender.send(result))));
        spawn(async move {
            let mut result = written.await.unwrap_or_else(|_| Err(stopped())).map(|_| Answer::Done);
            if let Some(registration) = registration.filter(|_| result.is_ok())
                && let Err(failure) =
                    caller.with_keepalive(&own.leader, own.claim_push(&user, device, registration.account())).await
            {
                let message =
                    format!("failed to take the push address from its previous owner; retry later: {failure}");
                result = Err(Failure::new(ErrorCode::Unavailable, message).retry_after(RETRY_MS));
            }
            // Pushes that wait for a retry with the old token, or for the end of the old quiet hours, can be sent now.
            if let Some(pushes) = &own.pushes {
                pushes.schedule([user.key()]);
            }
            answer(result);
        });
    }

    async fn claim_push(&self, user: &UserId, device: DeviceId, address: UserId) -> Result<(), Failure> {
        self.leader.router.update_record(&address, RecordOp::ClaimPush(user.clone())).await?;
        if self.leader.replica.query(|state| state.is_push_confirmed(user.key(), &device)) != Some(true) {
            let change = AccountChange::ConfirmPush { device, address };
            self.executor.run(Change::new(Actor::User(user.clone()), Account::new(user.clone(), change))).await?;
        }
        Ok(())
    }

    fn check_push(&self, registration: &PushRegistration) -> Result<(), Failure> {
        let checked = match &self.pushes {
            Some(pushes) => pushes.check(registration),
            None => Err("push notifications are not configured on this cluster".to_owned()),
        };
        checked.map_err(|message| Failure::new(ErrorCode::BadRequest, message))
    }
}
