//! Checks that a mailbox keeps its state when it moves between cells: its head, its floor, and its devices' acks and
//! cursors.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_core::mailboxes::MailboxBounds;
use cell_protocol::WhyFresh;
use cell_types::{Epoch, Useq, UserId};

use super::{Applied, Check, ClientInfo, Observation, Truth, Violation, name};

#[derive(Default)]
pub(super) struct MailboxContinuity {
    /// The most advanced state observed for each user's mailbox at each epoch.
    furthest: BTreeMap<UserId, BTreeMap<Epoch, MailboxBounds>>,
    /// The cursor of each connection that is waiting for its `welcome`.
    cursors: BTreeMap<u64, Useq>,
    /// Each user's highest cursor that was rejected because entries after it were trimmed.
    trimmed: BTreeMap<UserId, Useq>,
}

impl Check for MailboxContinuity {
    fn name(&self) -> &'static str {
        "mailbox goes on"
    }

    /// These runs never rewrite history, so no cursor has another `ep` or lies past the head. An unjustified fresh
    /// start would hide a gap.
    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, _: Duration) -> Result<(), Violation> {
        if let Observation::Hello { resume: Some(resume) } = observation {
            self.cursors.insert(client.connection, resume.useq);
        }
        let Observation::Welcome(welcome) = observation else { return Ok(()) };
        match (welcome.fresh, self.cursors.remove(&client.connection)) {
            (None, _) | (Some(WhyFresh::New), None) => {}
            (Some(WhyFresh::Trimmed), Some(cursor)) => {
                let highest = self.trimmed.entry(client.user.clone()).or_insert(cursor);
                *highest = cursor.max(*highest);
            }
            (Some(why), _) => {
                let (user, head) = (name(&client.user), welcome.head);
                return Err(format!(
                    "{user}'s {} has a cursor that is refused ({why:?}), at the head {head}",
                    client.device
                ));
            }
        }
        Ok(())
    }

    fn finish(&mut self, _: &Truth) -> Result<(), Violation> {
        for (user, cursor) in &self.trimmed {
            if !self.furthest.get(user).is_some_and(|epochs| epochs.values().any(|bounds| bounds.floor > *cursor)) {
                return Err(format!("{} was told that entries after {cursor} are gone, and none is", name(user)));
            }
        }
        Ok(())
    }

    fn on_mailbox(&mut self, at: Applied, epoch: Epoch, user: &UserId, now: &MailboxBounds) -> Result<(), Violation> {
        let epochs = self.furthest.entry(user.clone()).or_default();
        // The owner of a range at a later epoch must have everything that was committed at earlier epochs.
        for (earlier, before) in epochs.range(..epoch) {
            if let Some(what) = regression(before, now) {
                let (user, cell) = (name(user), at.replica);
                return Err(format!("{user}'s mailbox at epoch {epoch} in {cell} is behind epoch {earlier}: {what}"));
            }
        }
        let furthest = epochs.entry(epoch).or_insert_with(|| now.clone());
        if furthest.head <= now.head && furthest.floor <= now.floor {
            *furthest = now.clone();
        }
        Ok(())
    }
}

/// Describes what has moved backwards, if anything has.
fn regression(before: &MailboxBounds, now: &MailboxBounds) -> Option<String> {
    if (now.head, now.floor) != (now.head.max(before.head), now.floor.max(before.floor)) {
        return Some(format!("{} to {}, and was {} to {}", now.floor, now.head, before.floor, before.head));
    }
    let acked = |device| now.devices.iter().find(|(known, _)| known == device).map_or(Useq::ZERO, |(_, acked)| *acked);
    let behind = before.devices.iter().find(|(device, before)| acked(device) < *before);
    behind.map(|(device, before)| format!("{device} has acked {}, and had {before}", acked(device)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::Slot;

    fn passes(check: &mut MailboxContinuity, cell: u32, epoch: u64, (floor, head, acked): (u64, u64, u64)) -> bool {
        let devices = vec![("phone".parse().unwrap(), Useq::new(acked))];
        let now = MailboxBounds { floor: Useq::new(floor), head: Useq::new(head), devices };
        let at = Applied { replica: Slot { cell, number: 0 }, index: 1 };
        check.on_mailbox(at, Epoch::new(epoch), &"alice".parse().unwrap(), &now).is_ok()
    }

    #[test]
    fn a_moved_mailbox_never_regresses() {
        let mut check = MailboxContinuity::default();
        assert!(passes(&mut check, 0, 1, (2, 9, 5)));
        assert!(passes(&mut check, 0, 1, (0, 7, 5)), "a replica that is behind");
        assert!(passes(&mut check, 1, 2, (2, 9, 5)));
        assert!(!passes(&mut check, 1, 2, (2, 8, 5)), "numbers are given twice");
        assert!(!passes(&mut check, 1, 2, (1, 9, 5)), "what was trimmed is back");
        assert!(!passes(&mut check, 1, 2, (2, 9, 4)), "an ack is forgotten");
        assert!(passes(&mut check, 0, 1, (2, 10, 5)));
        assert!(!passes(&mut check, 1, 2, (2, 9, 5)), "the former owner went on");
    }
}
