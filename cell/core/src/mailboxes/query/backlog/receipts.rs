//! Reads the pending read watermarks.

use cell_store::Error;

use super::{PendingDelivery, PendingKind};
use crate::groups::row::head_broadcast::HeadBroadcastKey;
use crate::mailboxes::actions::DeliveryKind;
use crate::mailboxes::row::member::MemberKey;
use crate::mailboxes::row::outbox::OutboxKey;
use crate::mailboxes::row::receipt::{OwnReadKey, ReadReceiptKey};
use crate::mailboxes::stored::Lineage;
use crate::state::State;
use crate::state::tables::expect_row;

impl State {
    /// If events are pending for the user, the receipt names their incarnation, so that it is accepted only after the
    /// rewind that would discard it. Without such events it names none, because it would otherwise wait forever.
    pub(super) fn pending_read(&self, key: ReadReceiptKey) -> Result<Option<PendingDelivery>, Error> {
        let Some(receipt) = self.tables.read_receipts.get(&key)? else { return Ok(None) };
        let conversation = key.conversation;
        let has_events = self.tables.outboxes.get(&OutboxKey { conversation, member: key.to })?.is_some()
            || (self.tables.head_broadcasts.get(&HeadBroadcastKey(conversation))?.is_some()
                && self.tables.group(conversation)?.is_some_and(|group| group.member(key.to).is_some()));
        let home = has_events.then(|| self.tables.conversation_in_era(conversation)).transpose()?;
        let lineage = home.map_or(Lineage::FIRST, |home| home.lineage);
        let kind = match receipt.at {
            Some(at) => PendingKind::Own(DeliveryKind::OwnRead { upto: receipt.upto, at, unmarks: receipt.unmarks }),
            None => PendingKind::Read { of: receipt.of.clone(), upto: receipt.upto },
        };
        Ok(Some(PendingDelivery { conversation, lineage, to: receipt.to.clone(), kind }))
    }

    pub(super) fn pending_own_read(
        &self,
        key @ OwnReadKey { user, conversation }: OwnReadKey,
    ) -> Result<Option<PendingDelivery>, Error> {
        let Some(receipt) = self.tables.own_reads.get(&key)? else { return Ok(None) };
        let incarnation =
            expect_row(self.tables.members.get(&MemberKey { user, conversation })?, "member")?.incarnation;
        let kind = PendingKind::Own(DeliveryKind::MarkRead { upto: receipt.upto });
        Ok(Some(PendingDelivery {
            conversation,
            lineage: Lineage { incarnation, ..Lineage::FIRST },
            to: receipt.to.clone(),
            kind,
        }))
    }
}
