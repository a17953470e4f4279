//! An event as it is delivered to one mailbox: its recipient, and the introduction that precedes it.

use std::sync::Arc;

use cell_types::{ConversationId, Cseq, Eseq, UserId, UserKey};

use crate::row::GroupMember;
use crate::stored::{Lineage, MailboxEntry, MailboxKind};

/// An event of a conversation for one member's mailbox.
pub(in crate::command) struct Delivery<'a> {
    pub(in crate::command) conversation: ConversationId,
    pub(in crate::command) lineage: Lineage,
    pub(in crate::command) to: Addressee<'a>,
    /// The entry that the mailbox gets first if it does not know the conversation.
    pub(in crate::command) introduction: &'a MailboxKind,
    /// The preceding event. `None` for a head, which is accepted after any event.
    pub(in crate::command) prev: Option<Eseq>,
    pub(in crate::command) eseq: Eseq,
    /// The entry to append.
    pub(in crate::command) entry: &'a Arc<MailboxEntry>,
    pub(in crate::command) origin: Origin,
}

/// Where a delivery comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::command) enum Origin {
    /// The command that created the event. The mailbox can read the conversation's rows.
    ThisCell,
    /// A delivery record, whose introduction has all that the mailbox needs.
    Record,
}

/// The recipient of an event.
#[derive(Clone, Copy)]
pub(in crate::command) struct Addressee<'a> {
    pub(in crate::command) user: &'a UserId,
    pub(in crate::command) key: UserKey,
    /// The last message before the user joined the group.
    pub(in crate::command) since: Cseq,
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
