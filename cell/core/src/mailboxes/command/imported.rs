//! Imported messages count as read. A mailbox learns that in the same command as their `head`, so they never cause a push.

use cell_store::Error;
use cell_types::{ConversationId, ConversationKind, Cseq, UserId, UserKey};

use super::watermark::{Watermark, deliver_watermark};
use crate::mailboxes::row::member::MemberKey;
use crate::mailboxes::stored::{Lineage, MailboxKind};
use crate::record::effect::Effect;
use crate::state::tables::{Tables, expect_row};

/// Call this after the mailbox has accepted `event`. The conversation's messages up to `imported` were imported.
pub(crate) fn mark_imported_read(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    (user, key): (&UserId, UserKey),
    (conversation, lineage): (ConversationId, Lineage),
    event: &MailboxKind,
    imported: Cseq,
) -> Result<(), Error> {
    let MailboxKind::Head { cseq, .. } = *event else { return Ok(()) };
    let upto = imported.min(cseq);
    if upto == Cseq::ZERO {
        return Ok(());
    }
    let peer = match conversation.kind() {
        ConversationKind::Direct => {
            Some(expect_row(tables.members.get(&MemberKey { user: key, conversation })?, "member")?.with.clone())
        }
        ConversationKind::Group => None,
    };
    for reader in std::iter::once(user).chain(&peer) {
        deliver_watermark(tables, effects, (user, key), (conversation, lineage), (reader, Watermark::Read(upto)))?;
    }
    Ok(())
}
