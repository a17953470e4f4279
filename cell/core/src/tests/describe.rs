//! Renders mailbox entries and messages as the text that tests compare.

use cell_types::{Cseq, Notice};

use crate::mailboxes::stored::{Amendment, MailboxEntry, MailboxKind, Message};
use crate::mailboxes::summary::Counterpart;

pub(super) fn describe(entry: &MailboxEntry) -> String {
    match &entry.kind {
        MailboxKind::Conversation { with, .. } => format!("conversation with {with}"),
        MailboxKind::Message { message, .. } => format!("message {}", describe_message(message)),
        MailboxKind::Read { user, upto, .. } => format!("{user} read {upto}"),
        MailboxKind::Delivered { user, upto, .. } => format!("{user} got {upto}"),
        MailboxKind::Group { name, members, head: Cseq::ZERO, .. } => format!("group {name} of {members}"),
        MailboxKind::Group { name, members, head, .. } => format!("group {name} of {members} after {head}"),
        MailboxKind::Member { user, change, by, .. } => format!("{change:?} {user} by {by}"),
        MailboxKind::Head { cseq, .. } => format!("head {cseq}"),
        MailboxKind::Amended { cseq, amendment, .. } => match amendment {
            Amendment::Edited(body) => format!("{cseq} is {body:?} now"),
            Amendment::Annotated(meta) => format!("{cseq} has {meta:?}"),
            Amendment::Counted { reaction, unlisted, .. } => format!("{cseq} has {unlisted} more {reaction}"),
            Amendment::Deleted => format!("{cseq} is gone"),
            Amendment::Reacted { user, reaction, on: true } => format!("{user} put {reaction} on {cseq}"),
            Amendment::Reacted { user, reaction, on: false } => format!("{user} took {reaction} from {cseq}"),
        },
        MailboxKind::Blocked { user, on } => format!("{user} {}", if *on { "is blocked" } else { "may write" }),
        MailboxKind::Hidden { cseq, .. } => format!("{cseq} is hidden"),
        MailboxKind::Arranged { mute_until, archived, .. } => {
            format!("muted until {}, archived: {archived}", mute_until.as_millis())
        }
        MailboxKind::Timer { ttl: Some(ttl), by, .. } => format!("messages stay for {} ms, by {by}", ttl.as_millis()),
        MailboxKind::Timer { ttl: None, by, .. } => format!("messages stay, by {by}"),
        MailboxKind::AudienceChanged { to } => format!("shown to {to:?}"),
        MailboxKind::WithData { group, data } => {
            format!("{} with {data:?}", describe(&MailboxEntry { at: entry.at, kind: MailboxKind::clone(group) }))
        }
        MailboxKind::Marked { own, .. } => format!("marked: {}, notify: {:?}", own.marked, own.notify),
        MailboxKind::Summary { is_new: false, .. } => "state".to_owned(),
        MailboxKind::Summary { summary, .. } => {
            let (conversation, head) = (summary.id, summary.head);
            let kind = match summary.with.clone() {
                Counterpart::User(with) => MailboxKind::Conversation { conversation, with },
                Counterpart::Group { name, members } => {
                    MailboxKind::Group { conversation, name, members, head, ttl: None }
                }
            };
            let kind = match summary.labels.data.clone() {
                None => kind,
                data => MailboxKind::WithData { group: Box::new(kind), data },
            };
            describe(&MailboxEntry { at: entry.at, kind })
        }
        MailboxKind::GroupDeleted { .. } | MailboxKind::WithDetails { .. } => {
            panic!("a mailbox does not store {entry:?}")
        }
        MailboxKind::Notice(notice) => match notice {
            Notice::Pin { cseq, on, by: Some(by), .. } => format!("{by} {}pinned {cseq}", if *on { "" } else { "un" }),
            Notice::Rename { name, by: Some(by), .. } => format!("renamed to {name} by {by}"),
            Notice::Rename { name, by: None, .. } => format!("renamed to {name}"),
            Notice::Clear { upto, .. } => format!("cleared up to {upto}"),
            other => format!("{other:?}"),
        },
    }
}

pub(super) fn describe_message(message: &Message) -> String {
    match &message.body {
        Some(body) => format!("{} {body:?}", message.cseq),
        None if message.flags.hidden => format!("{} (hidden)", message.cseq),
        None => format!("{} (deleted)", message.cseq),
    }
}
