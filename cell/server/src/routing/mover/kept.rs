//! After a move, the source keeps its whole copy until the owner's backup has the range. If the owner is lost before that,
//! a restore serves this copy again.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cell_core::ranges::Leftover;
use cell_core::record::ForgetRows;
use cell_core::{Command, State};
use cell_types::OwnedRange;
use tokio::time::sleep;

use super::context::{MoverContext, open_restore};
use crate::durability::pieces::Pieces;

/// The interval between queries to an owner.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// What happens to a complete copy outside a restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CopyRetention {
    /// The copy waits for [`release`].
    UntilBackedUp,
    /// The copy is removed, because backups are off.
    Discard,
}

impl CopyRetention {
    pub(super) fn next_to_remove(self, state: &State) -> Option<&Leftover> {
        let transfers = state.transfers();
        let is_removable = |leftover: &&Leftover| {
            !transfers.kept.contains(&(leftover.range, leftover.epoch))
                || (self == Self::Discard && open_restore(state).is_none())
        };
        transfers.leftovers.iter().find(is_removable)
    }
}

/// Removing the first row makes a copy an ordinary leftover on every replica.
pub(super) async fn release(context: MoverContext, pieces: Arc<Pieces>) {
    let replica = &context.caller.replica;
    loop {
        sleep(POLL_INTERVAL).await;
        let kept = replica.read(|state| open_restore(state).is_none().then(|| state.transfers().kept.clone()));
        let Some(kept) = kept.flatten().filter(|_| !context.caller.is_halted()) else { continue };
        let ranges: Vec<_> = kept.iter().map(|(range, _)| *range).collect();
        let owners: BTreeSet<_> =
            context.caller.descriptors.claims(&ranges).into_iter().map(|claim| claim.cell).collect();
        let mut stored = Vec::new();
        for owner in owners {
            stored.extend(pieces.stored_by(&owner).await);
        }
        for (range, epoch) in kept.into_iter().filter(|copy| is_replaced(*copy, &stored)) {
            if let Err(error) = replica.propose(Command::ForgetRows(ForgetRows { range, epoch, rows_max: 1 })).await {
                tracing::debug!(%error, %range, "failed to release the copy of a moved range; will retry");
            }
        }
    }
}

/// Whether backups hold every key of a copy at a later epoch.
fn is_replaced((range, epoch): OwnedRange, stored: &[OwnedRange]) -> bool {
    let mut missing = vec![range];
    for (later, _) in stored.iter().filter(|(_, stored_at)| *stored_at > epoch) {
        missing = missing.into_iter().flat_map(|part| part.without(*later)).collect();
    }
    missing.is_empty()
}

#[cfg(test)]
mod tests {
    use cell_types::Epoch;

    use super::*;

    #[test]
    fn a_copy_is_removed_only_when_all_its_keys_are_stored_at_a_later_epoch() {
        let at = |range: &str, epoch| (range.parse().unwrap(), Epoch::new(epoch));
        let copy = at("10-30", 4);
        assert!(is_replaced(copy, &[at("0-20", 5), at("20-30", 7)]));
        assert!(!is_replaced(copy, &[at("0-20", 5)]));
        assert!(!is_replaced(copy, &[at("0-20", 5), at("20-30", 3)]), "the owner had that part once before");
    }
}
