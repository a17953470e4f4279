//! Checks that a mailbox keeps every entry that one of its user's known devices has not acknowledged.
//!
//! In a simulation run, no entry becomes old enough to be trimmed unacknowledged, and no device is forgotten.

use std::collections::BTreeMap;

use cell_core::mailboxes::MailboxBounds;
use cell_types::{Epoch, Useq, UserId};

use super::{Applied, Check, Violation, name};
use crate::network::Slot;

#[derive(Default)]
pub(super) struct NeverTrimmedUnacked {
    /// Each replica's last observed state of each mailbox, with its applied index.
    before: BTreeMap<(Slot, UserId), (u64, MailboxBounds)>,
}

impl Check for NeverTrimmedUnacked {
    fn name(&self) -> &'static str {
        "never trimmed unacked"
    }

    fn on_mailbox(&mut self, at: Applied, _: Epoch, user: &UserId, now: &MailboxBounds) -> Result<(), Violation> {
        let Applied { replica, index } = at;
        let before = self.before.insert((replica, user.clone()), (index, now.clone()));
        // A restarted replica may be behind its earlier state.
        let Some((_, before)) = before.filter(|(at, before)| *at <= index && before.floor < now.floor) else {
            return Ok(());
        };
        for (device, _) in &before.devices {
            let acked = now.devices.iter().find(|(known, _)| known == device).map_or(Useq::ZERO, |(_, acked)| *acked);
            if acked < now.floor {
                let (user, floor) = (name(user), now.floor);
                return Err(format!("{user}'s mailbox was trimmed up to {floor}, and the {device} has {acked}"));
            }
        }
        Ok(())
    }
}
