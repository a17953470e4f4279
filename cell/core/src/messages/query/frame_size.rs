//! Upper estimates of the bytes that rows take in a frame, and the limit of what one read decodes.

use cell_types::{Reaction, UserId};

use crate::mailboxes::stored::{Amendment, MailboxKind, Message};

/// The bytes around a body in a frame: field names, IDs and numbers.
pub(crate) const MESSAGE_OVERHEAD: usize = 256;

/// The limit of bytes read from disk for one delivery record or page, or under one lock: a few milliseconds.
pub(crate) const DECODED_BYTES_MAX: usize = 4 << 20;

/// An upper estimate of a message's bytes in a frame. It allows for escaped quotes in user IDs and reactions.
pub(crate) fn frame_bytes(message: &Message) -> usize {
    let body = message.body.as_ref().map_or(0, |body| body.as_bytes().len());
    let reaction = |(user, reaction): &(UserId, Reaction)| 2 * (user.as_str().len() + reaction.as_str().len()) + 8;
    body + 2 * message.sender.as_str().len()
        + message.reactions.iter().map(reaction).sum::<usize>()
        + 3 * message.flags.extras_len()
        + MESSAGE_OVERHEAD
}

/// The same for any entry of a mailbox.
pub(crate) fn entry_bytes(kind: &MailboxKind) -> usize {
    let text = match kind {
        MailboxKind::Message { message, .. } => return frame_bytes(message),
        MailboxKind::Conversation { with: user, .. }
        | MailboxKind::Blocked { user, .. }
        | MailboxKind::Read { user, .. }
        | MailboxKind::Delivered { user, .. } => user.as_str().len(),
        MailboxKind::Group { name, .. } => name.len(),
        MailboxKind::WithData { .. } | MailboxKind::WithDetails { .. } => {
            return entry_bytes(kind.unwrapped()) + kind.data_len();
        }
        MailboxKind::Summary { summary, .. } => return 4 * MESSAGE_OVERHEAD + summary.labels.frame_len(),
        MailboxKind::GroupDeleted { by, .. } => by.as_ref().map_or(0, |by| by.as_str().len()),
        MailboxKind::Member { user, by, .. } => user.as_str().len() + by.as_str().len(),
        MailboxKind::Amended { amendment: Amendment::Edited(body), .. } => body.as_bytes().len(),
        MailboxKind::Amended { amendment: Amendment::Annotated(_), .. } => kind.data_len(),
        MailboxKind::Amended {
            amendment: Amendment::Reacted { user, .. } | Amendment::Counted { user, .. }, ..
        } => user.as_str().len(),
        MailboxKind::Amended { .. }
        | MailboxKind::Head { .. }
        | MailboxKind::Hidden { .. }
        | MailboxKind::Arranged { .. }
        | MailboxKind::Marked { .. }
        | MailboxKind::AudienceChanged { .. } => 0,
        MailboxKind::Timer { by, .. } => by.as_str().len(),
        MailboxKind::Notice(notice) => notice.text_len(),
    };
    2 * text + MESSAGE_OVERHEAD
}
