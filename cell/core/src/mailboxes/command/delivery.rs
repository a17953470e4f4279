//! An event as it is delivered to one mailbox: its recipient, and the introduction that precedes it.

use std::sync::Arc;

use cell_types::{ConversationId, Cseq, Eseq, UserId, UserKey};

use crate::groups::row::group::GroupMember;
use crate::mailboxes::stored::{Lineage, MailboxEntry, MailboxKind};

/// An event of a conversation for one member's mailbox.
pub(crate) struct Delivery<'a> {
    pub(crate) conversation: ConversationId,
    pub(crate) lineage: Lineage,
    pub(crate) to: Addressee<'a>,
    /// The entry that the mailbox gets first if it does not know the conversation.
    pub(crate) introduction: &'a MailboxKind,
    /// The preceding event. `None` for a head, which is accepted after any event.
    pub(crate) prev: Option<Eseq>,
    pub(crate) eseq: Eseq,
    /// The entry to append.
    pub(crate) entry: &'a Arc<MailboxEntry>,
    pub(crate) origin: Origin,
}

/// Where a delivery comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// The command that created the event. The mailbox can read the conversation's rows.
    ThisCell,
    /// A delivery record, whose introduction has all that the mailbox needs.
    Record,
}

/// The recipient of an event.
#[derive(Clone, Copy)]
pub(crate) struct Addressee<'a> {
    pub(crate) user: &'a UserId,
    pub(crate) key: UserKey,
    /// The last message before the user joined the group.
    pub(crate) since: Cseq,
}

impl<'a> From<&'a GroupMember> for Addressee<'a> {
    fn from(member: &'a GroupMember) -> Self {
        Self { user: &member.user, key: member.key, since: member.since }
    }
}

/// Adapts an introduction for a member who joined after this message.
pub(crate) fn introduced_after(mut introduction: MailboxKind, since: Cseq) -> MailboxKind {
    if let MailboxKind::Group { head, .. } = &mut introduction {
        *head = since.max(*head);
    }
    introduction
}
