//! Members of big groups are told how far it has got: together, and not too often.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cell_core::Command;
use cell_core::record::TellHead;
use cell_types::ConversationId;
use tokio::sync::Notify;
use tokio::time::sleep;

use super::Courier;

/// The first message after a pause is told at once, later ones together; a part of the members each time.
const PERIOD: Duration = Duration::from_millis(100);

/// While there is no room to note who else is to be told.
const PERIOD_FULL: Duration = Duration::from_secs(2);

/// Groups with members who do not know yet how far it has got.
#[derive(Default)]
pub(super) struct Heads {
    groups: Mutex<BTreeSet<ConversationId>>,
    has_some: Notify,
}

impl Heads {
    pub(super) fn note(&self, group: ConversationId) {
        self.groups.lock().expect("no panic happens under this lock").insert(group);
        self.has_some.notify_one();
    }

    fn take(&self) -> BTreeSet<ConversationId> {
        std::mem::take(&mut *self.groups.lock().expect("no panic happens under this lock"))
    }
}

impl Courier {
    /// Runs until the process ends. A group comes up again with every entry that leaves some of its members to be told.
    pub(super) async fn tell_heads(self: Arc<Self>) {
        loop {
            self.heads.has_some.notified().await;
            for conversation in self.heads.take() {
                let commands = self.caller.replica.query(|state| state.heads_per_turn(conversation));
                (0..commands.unwrap_or_default()).for_each(|_| self.tell_head(conversation));
            }
            let is_full = self.caller.replica.read(cell_core::State::is_backlog_full).unwrap_or_default();
            sleep(if is_full { PERIOD_FULL } else { PERIOD }).await;
        }
    }

    fn tell_head(self: &Arc<Self>, conversation: ConversationId) {
        let courier = self.clone();
        self.caller.replica.submit(Command::TellHead(TellHead { conversation }), move |outcome| {
            // A range that is being handed over is looked at again by whoever has it then.
            if outcome.is_err() && courier.leads() {
                courier.heads.note(conversation);
            }
        });
    }
}
