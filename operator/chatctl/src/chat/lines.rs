//! Formats the lines that a chat prints.

use cell_client::{
    Body, Conversation, ConversationKind, Cseq, MemberChange, MemberRole, MemberView, Message, Reaction, Ttl, UserId,
    parse_body,
};
use operator_terminal::amount::counted;

/// The delivery status of one of the user's own messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum DeliveryStatus {
    Sent,
    Delivered,
    Read,
}

/// The status line of one of the user's own messages.
pub(super) fn status_line(status: DeliveryStatus, text: &str) -> String {
    match status {
        DeliveryStatus::Sent => format!("  ✓ {text}"),
        DeliveryStatus::Delivered => format!("  ✓✓ {text}"),
        DeliveryStatus::Read => format!("  ✓✓ (read) {text}"),
    }
}

pub(super) fn message_line(message: &Message) -> String {
    let text = body_text(message.body.as_ref());
    // A user's line always begins with a name and a colon.
    if message.system { format!("— {text} —") } else { format!("{}: {text}", message.from) }
}

/// Prefixes a line with its group's name.
pub(super) fn in_group(name: &str, line: &str) -> String {
    format!("[{name}] {line}")
}

/// Describes a membership change.
pub(super) fn member_line(user: &UserId, change: MemberChange, role: Option<MemberRole>, by: &UserId) -> String {
    match change {
        MemberChange::Add => format!("{by} added {user}"),
        MemberChange::Remove => format!("{by} removed {user}"),
        MemberChange::Leave => format!("{user} left"),
        MemberChange::Role => {
            format!("{by} changed the role of {user} to {}", role_name(role.unwrap_or(MemberRole::Member)))
        }
    }
}

/// A large group does not report who renamed it.
pub(super) fn rename_line(name: &str, by: Option<&UserId>) -> String {
    match by {
        Some(by) => format!("{by} renamed the group to {name}"),
        None => format!("the group was renamed to {name}"),
    }
}

fn role_name(role: MemberRole) -> &'static str {
    match role {
        MemberRole::Member => "member",
        MemberRole::Admin => "admin",
        MemberRole::Owner => "owner",
    }
}

pub(super) fn members_lines(members: &[MemberView]) -> Vec<String> {
    let mut lines = vec![heading(members.len(), "member")];
    lines.extend(members.iter().map(|member| match member.role {
        MemberRole::Member => member.user.to_string(),
        role => format!("{} ({})", member.user, role_name(role)),
    }));
    lines
}

fn heading(count: usize, thing: &str) -> String {
    format!("— {} —", counted(count, thing))
}

/// Replaces control characters, so that other users cannot send escape sequences to the terminal.
pub(super) fn printable(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect()
}

/// Formats a text body as it is, and any other body as JSON.
fn body_text(body: Option<&Body>) -> String {
    let text = match body {
        None => "(deleted)".to_owned(),
        Some(body) => {
            parse_body::<String>(body).unwrap_or_else(|| String::from_utf8_lossy(body.as_bytes()).into_owned())
        }
    };
    printable(&text)
}

/// Reports an edit or deletion of a message that was already printed.
pub(super) fn amended_line(cseq: Cseq, body: Option<&Body>) -> String {
    format!("  ~ message {cseq}: {}", body_text(body))
}

pub(super) fn reaction_line(user: &UserId, (reaction, on): (&Reaction, bool), cseq: Cseq) -> String {
    let verb = if on { "added" } else { "removed" };
    format!("  ~ {user} {verb} {} {} message {cseq}", reaction, if on { "to" } else { "from" })
}

pub(super) fn block_line(user: &UserId, on: bool) -> String {
    format!("  ~ {user} is {}", if on { "blocked" } else { "unblocked" })
}

/// Reports a timer change. Messages that were already printed stay on the terminal when they expire.
pub(super) fn timer_line(by: &UserId, ttl: Option<Ttl>) -> String {
    match ttl {
        Some(ttl) => format!("  ~ {by} set new messages to expire after {} s", ttl.as_millis() / 1_000),
        None => format!("  ~ {by} turned off disappearing messages"),
    }
}

pub(super) fn history_lines(messages: &[Message]) -> Vec<String> {
    let mut lines = vec![heading(messages.len(), "message")];
    lines.extend(messages.iter().map(|message| format!("{} {}", message.cseq, message_line(message))));
    lines
}

/// Groups are numbered, so that the user can select one without typing its name.
pub(super) fn list_lines(conversations: &[Conversation]) -> Vec<String> {
    let mut groups = 0;
    let line = |conversation: &Conversation| {
        let name = match (conversation.kind, &conversation.with) {
            (ConversationKind::Group, _) => {
                groups += 1;
                format!("{groups} [{}]", printable(conversation.name.as_deref().unwrap_or_default()))
            }
            (ConversationKind::Direct, with) => with.as_ref().map(ToString::to_string).unwrap_or_default(),
        };
        let last = conversation.last.last().map(message_line).unwrap_or_default();
        format!("{name} ({} unread)  {last}", conversation.unread())
    };
    let mut lines = vec![heading(conversations.len(), "conversation")];
    lines.extend(conversations.iter().map(line));
    lines
}

#[cfg(test)]
mod tests {
    use cell_client::{ConversationId, Message, Timestamp, to_body};

    use super::*;

    fn message(body: &impl serde::Serialize) -> Message {
        Message::new(
            ConversationId::direct(&"alice".parse().unwrap(), &"bob".parse().unwrap()),
            Cseq::new(1),
            "bob".parse().unwrap(),
            Timestamp::from_millis(0),
            Some(to_body(body).unwrap()),
        )
    }

    #[test]
    fn a_message_cannot_inject_escape_sequences() {
        assert_eq!(message_line(&message(&"\x1b[2Jgone\r\nnew")), "bob:  [2Jgone  new");
    }

    #[test]
    fn a_system_message_has_no_sender() {
        let mut system = message(&"Order shipped");
        system.system = true;
        assert_eq!(message_line(&system), "— Order shipped —");
    }

    #[test]
    fn members_are_shown_with_their_special_roles() {
        let member = |user: &str, role| MemberView { user: user.parse().unwrap(), role };
        let members = [member("alice", MemberRole::Owner), member("bob", MemberRole::Member)];
        assert_eq!(members_lines(&members), ["— 2 members —", "alice (owner)", "bob"]);
    }

    #[test]
    fn non_text_bodies_are_shown_as_json_and_deleted_ones_as_deleted() {
        assert_eq!(message_line(&message(&[1, 2])), "bob: [1,2]");
        assert_eq!(
            message_line(&message(&0).with(|it| {
                it.body = None;
                it.deleted = true;
            })),
            "bob: (deleted)"
        );
    }
}
