//! Refuses the commands that cannot succeed now, so that they cost neither a hook call nor a log entry.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cell_core::Rejection;
use cell_gateway::home::HomeCommand;
use cell_protocol::Failure;
use cell_types::{PlacementKey, Timestamp};

use crate::chat::home::caller::Caller;
use crate::chat::home::leader::Leader;
use crate::chat::home::refusal::{rejected, revoked};
use crate::chat::home::settings::CellSettings;

pub(in crate::chat::home) struct Gate {
    leader: Arc<Leader>,
    settings: Arc<CellSettings>,
    /// Lets commands skip a read of the state while no range is frozen.
    may_be_frozen: AtomicBool,
    /// Lets commands skip a read of the state while no user is fenced.
    may_have_fences: AtomicBool,
}

impl Gate {
    pub(in crate::chat::home) const fn new(leader: Arc<Leader>, settings: Arc<CellSettings>) -> Self {
        Self { leader, settings, may_be_frozen: AtomicBool::new(true), may_have_fences: AtomicBool::new(true) }
    }

    pub(in crate::chat::home) fn note_cell_change(&self) {
        self.may_be_frozen.store(true, Ordering::Relaxed);
        self.may_have_fences.store(true, Ordering::Relaxed);
        self.settings.note_cell_change();
    }

    pub(super) fn admit(&self, caller: &Caller, command: &HomeCommand) -> Result<(), Failure> {
        if caller.issued_at.is_some_and(|issued_at| self.is_fenced(&caller.user, issued_at)) {
            return Err(revoked());
        }
        if matches!(command, HomeCommand::Acknowledge { .. } | HomeCommand::WatchAs { .. }) {
            // These are answered from memory, and a gateway considers a cell that answers to be up.
            let is_cut_off = self.leader.replica.status().borrow().is_cut_off;
            return if is_cut_off { Err(Failure::misrouted("the cell has no quorum")) } else { Ok(()) };
        }
        self.settings.check()?;
        // `apply` would refuse it too. But gateways retry ten times a second while the target is down, and in the log that would
        // delay the cell's other ranges.
        if self.may_be_frozen.load(Ordering::Relaxed) && self.is_frozen(command.placement(&caller.user)) {
            return Err(rejected(Rejection::NotOwner));
        }
        Ok(())
    }

    /// Whether an erasure has revoked the tokens that were issued to this user at this time.
    fn is_fenced(&self, user: &cell_types::UserId, issued_at: Timestamp) -> bool {
        // The flag is cleared under the state's lock, and so before a later fence sets it.
        let check = |state: &cell_core::State| {
            self.may_have_fences.store(state.has_fences(), Ordering::Relaxed);
            state.is_fenced(user, issued_at)
        };
        self.may_have_fences.load(Ordering::Relaxed) && self.leader.replica.read(check) == Some(true)
    }

    fn is_frozen(&self, key: PlacementKey) -> bool {
        // The flag is cleared under the state's lock, and thus before a later freeze sets it.
        let is_frozen = self.leader.replica.read(|state| {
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
