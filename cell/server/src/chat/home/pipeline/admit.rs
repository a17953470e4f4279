//! Step 1: refuses the commands that cannot succeed now, so that they cost neither a hook call nor a log entry.

use std::sync::atomic::Ordering;

use cell_core::Rejection;
use cell_gateway::home::HomeCommand;
use cell_protocol::{Command, Failure};
use cell_types::PlacementKey;

use super::Job;
use crate::chat::home::refusal::{rejected, revoked};
use crate::chat::home::service::Home;
use crate::chat::home::settings::AWAITED;

impl Home {
    pub(super) fn admit(&self, Job { caller, command, .. }: &Job) -> Result<(), Failure> {
        if caller.issued_at.is_some_and(|issued_at| self.is_fenced(&caller.user, issued_at)) {
            return Err(revoked());
        }
        if matches!(command, HomeCommand::Acknowledge { .. } | HomeCommand::WatchAs { .. }) {
            // These are answered from memory, and a gateway considers a cell that answers to be up.
            let is_cut_off = self.replica.status().borrow().is_cut_off;
            return if is_cut_off { Err(Failure::misrouted("the cell has no quorum")) } else { Ok(()) };
        }
        if self.awaits_settings() {
            return Err(Failure::misrouted(AWAITED));
        }
        if matches!(command.client(), Some(Command::Send { files, .. }) if !files.is_empty()) {
            self.store()?;
        }
        // `apply` would refuse it too. But gateways retry ten times a second while the target is down, and in the log that would
        // delay the cell's other ranges.
        if self.may_be_frozen.load(Ordering::Relaxed) && self.is_frozen(command.placement(&caller.user)) {
            return Err(rejected(Rejection::NotOwner));
        }
        Ok(())
    }

    fn is_frozen(&self, key: PlacementKey) -> bool {
        // The flag is cleared under the state's lock, and thus before a later freeze sets it.
        let is_frozen = self.replica.read(|state| {
            let transfers = state.transfers();
            self.may_be_frozen.store(transfers.outgoing.iter().any(|move_| move_.is_frozen), Ordering::Relaxed);
            transfers.is_frozen(key)
        });
        is_frozen == Some(true)
    }

    /// A move is about to be aborted. Gateways may already know that from its target, and their retries follow that log entry.
    pub(crate) fn expect_unfreeze(&self) {
        self.may_be_frozen.store(false, Ordering::Relaxed);
    }
}
