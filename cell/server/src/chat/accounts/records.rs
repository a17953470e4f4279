//! Records that an account's home cell keeps for the whole cluster: revocations, erasures, and the owners of push
//! addresses.

use cell_api::op::{Json, Outcome, RecordOp};
use cell_core::record::AccountChange;
use cell_protocol::Failure;
use cell_types::UserId;

use super::Accounts;

impl Accounts {
    pub(super) async fn serve_record(&self, account: &UserId, op: RecordOp) -> Outcome {
        let home = &self.home;
        Ok(match op {
            RecordOp::RevokedBefore => {
                Json::of(&home.leader.read_confirmed(|state| state.revoked_before(account)).await?)
            }
            RecordOp::ErasedBefore => {
                Json::of(&home.leader.read_confirmed(|state| state.erased_before(account)).await?)
            }
            RecordOp::PushOwner => Json::of(&home.leader.read_confirmed(|state| state.push_owner(account)).await?),
            RecordOp::ClaimPush(owner) => self.claim_push(account, owner).await.map(|()| Json::EMPTY)?,
            RecordOp::ReleasePush(address) => {
                self.change(account, AccountChange::ReleasePush { address }).await.map(|()| Json::EMPTY)?
            }
        })
    }

    /// The previous owner is forgotten only after it has released the address, so a failure at any step can be repeated.
    async fn claim_push(&self, address: &UserId, owner: UserId) -> Result<(), Failure> {
        loop {
            let expected = self.home.leader.read_confirmed(|state| state.push_owner(address)).await?;
            match &expected {
                Some(current) if *current == owner => return Ok(()),
                Some(previous) => self.router.update_record(previous, RecordOp::ReleasePush(address.clone())).await?,
                None => {}
            }
            self.change(address, AccountChange::OwnPush { expected, owner: owner.clone() }).await?;
        }
    }
}
