//! An event on its last step: whom it is for, and what they get before it.

use std::sync::Arc;

use cell_types::{ConversationId, Cseq, Eseq, UserId, UserKey};

use crate::row::GroupMember;
use crate::view::{Lineage, MailboxEntry, MailboxKind};

/// An event of a conversation for one member's mailbox.
pub(super) struct Delivery<'a> {
    pub(super) conversation: ConversationId,
    pub(super) lineage: Lineage,
    pub(super) to: Addressee<'a>,
    /// What the mailbox gets first if it does not know the conversation.
    pub(super) introduction: &'a MailboxKind,
    /// The event before this one; none where only the newest one counts.
    pub(super) prev: Option<Eseq>,
    pub(super) eseq: Eseq,
    /// What the mailbox gets.
    pub(super) entry: &'a Arc<MailboxEntry>,
}

/// Whom an event is for.
#[derive(Clone, Copy)]
pub(super) struct Addressee<'a> {
    pub(super) user: &'a UserId,
    pub(super) key: UserKey,
    /// The last message from before they came into a group.
    pub(super) since: Cseq,
}

impl<'a> From<&'a GroupMember> for Addressee<'a> {
    fn from(member: &'a GroupMember) -> Self {
        Self { user: &member.user, key: member.key, since: member.since }
    }
}

/// An introduction for somebody who came after this message.
pub(crate) fn introduced_after(mut introduction: MailboxKind, since: Cseq) -> MailboxKind {
    if let MailboxKind::Group { head, .. } = &mut introduction {
        *head = since.max(*head);
    }
    introduction
}
