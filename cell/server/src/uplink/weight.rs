//! Estimates the memory that a message between a gateway and a home holds, and whether it is urgent.

use cell_gateway::home::{FromHome, HomeCommand, Opened, ToHome};
use cell_protocol::{Answer, ConversationView, Event, EventKind, MessageView};
use cell_types::UserId;

/// The size of a message's IDs, numbers and names, without its body.
const ENVELOPE_LEN: usize = 256;

/// The overhead of a short string.
const TEXT_LEN: usize = 32;

/// The properties of an item that a queue needs.
pub(super) trait Weigh {
    /// Whether the producer of these items slows down while their queue is congested.
    const IS_PACED: bool = false;

    /// The approximate size in bytes.
    fn weight(&self) -> usize;

    /// Whether the item is not urgent, and may be sent together with the next urgent one.
    fn may_wait(&self) -> bool {
        false
    }
}

impl Weigh for ToHome {
    fn weight(&self) -> usize {
        let body = match self {
            Self::Command {
                command:
                    HomeCommand::Send { body, .. } | HomeCommand::SendFiles { body, .. } | HomeCommand::Edit { body, .. },
                ..
            } => body.as_bytes().len(),
            Self::Command {
                command:
                    HomeCommand::MakeGroup { users, .. }
                    | HomeCommand::AddMembers { users, .. }
                    | HomeCommand::RemoveMembers { users, .. }
                    | HomeCommand::WatchAs { users, .. },
                ..
            } => names(users),
            Self::Dated { command, .. } => return command.weight(),
            Self::Open(open) => size_of_val(&open.unacked[..]),
            _ => 0,
        };
        ENVELOPE_LEN + body
    }

    fn may_wait(&self) -> bool {
        matches!(self, Self::Acknowledge { .. })
    }
}

impl Weigh for FromHome {
    fn weight(&self) -> usize {
        let content = match self {
            Self::Opened(Opened { fresh: Some((_, snapshot)), .. })
            | Self::CountedOpened(Opened { fresh: Some((_, snapshot)), .. }, _) => {
                conversations(&snapshot.conversations)
            }
            Self::ExtendedOpened(Opened { fresh: Some((_, snapshot)), .. }, _, extras) => {
                conversations(&snapshot.conversations) + extras.text_len()
            }
            Self::Events { events, .. } => events.iter().map(event).sum(),
            Self::Answered { result: Ok(ok), .. } => answer(ok),
            Self::Watch { users, .. } => names(users),
            _ => 0,
        };
        ENVELOPE_LEN + content
    }
}

fn answer(answer: &Answer) -> usize {
    match answer {
        Answer::Page { messages, .. } | Answer::Found { messages, .. } => messages.iter().map(message).sum(),
        Answer::ExtendedPage { messages, extras, .. } | Answer::ExtendedFound { messages, extras, .. } => {
            messages.iter().map(message).sum::<usize>() + extras.text_len()
        }
        Answer::Conversations { conversations: all, .. } | Answer::CountedConversations { conversations: all, .. } => {
            conversations(all)
        }
        Answer::ExtendedConversations { conversations: all, extras, .. } => conversations(all) + extras.text_len(),
        Answer::Members { members, .. } => ENVELOPE_LEN * members.len(),
        Answer::Receipts { receipts, .. } => ENVELOPE_LEN * receipts.len(),
        Answer::Profiles { profiles } => profiles.iter().map(|profile| ENVELOPE_LEN + profile.text_len()).sum(),
        _ => 0,
    }
}

fn names(users: &[UserId]) -> usize {
    users.iter().map(|user| TEXT_LEN + user.as_str().len()).sum()
}

fn event(event: &Event) -> usize {
    match &event.kind {
        EventKind::Message(of) => message(of),
        EventKind::ExtendedMessage(of, extras) => message(of) + extras.text_len(),
        EventKind::ExtendedConversation(_, extras) => ENVELOPE_LEN + extras.text_len(),
        EventKind::InlineHead { messages, extras, .. } => {
            ENVELOPE_LEN + messages.iter().map(message).sum::<usize>() + extras.text_len()
        }
        EventKind::Edited { body, .. } => ENVELOPE_LEN + body.as_bytes().len(),
        _ => ENVELOPE_LEN,
    }
}

fn message(message: &MessageView) -> usize {
    let reactions = message.reactions.iter().map(|(user, key)| 2 * TEXT_LEN + user.as_str().len() + key.as_str().len());
    ENVELOPE_LEN + message.body.as_ref().map_or(0, |body| body.as_bytes().len()) + reactions.sum::<usize>()
}

fn conversations(conversations: &[ConversationView]) -> usize {
    conversations.iter().map(|one| ENVELOPE_LEN + one.last.iter().map(message).sum::<usize>()).sum()
}

#[cfg(test)]
mod tests {
    use cell_gateway::home::{HomeTarget, RequestId, SessionId, TraceId};
    use cell_protocol::PageMore;
    use cell_types::{Body, ConversationId, Cseq, MessageId, Timestamp, Useq};

    use super::*;

    #[test]
    fn a_message_weighs_its_body_both_ways() {
        const LEN: usize = 60_000;
        let (session, request, user) = (SessionId(1), RequestId(1), "alice".parse::<UserId>().unwrap());
        let (conversation, mid) = (ConversationId::direct(&user, &user), MessageId::from_u128(1));
        let body = Body::from_checked("1".repeat(LEN).into());
        let view = MessageView {
            conversation,
            cseq: Cseq::ZERO,
            from: user.clone(),
            mid: Some(mid),
            ts: Timestamp::default(),
            body: Some(body.clone()),
            rev: 0,
            deleted: false,
            hidden: false,
            re: None,
            reactions: Vec::new(),
            exp: None,
        };
        let command = HomeCommand::Send { to: HomeTarget::User(user.clone()), mid, body, after: None, re: None };
        let send = ToHome::Command { session, trace: TraceId(1, request), request, user, command };
        let events = vec![Event { useq: Useq::ZERO, covers: 1, kind: EventKind::Message(view.clone()) }];
        let result = Ok(Answer::Page { conversation, messages: vec![view], more: PageMore::OneWay(false) });
        let down = [FromHome::Events { session, events }, FromHome::Answered { session, request, result }];
        assert_eq!([send.weight(), down[0].weight(), down[1].weight()].map(|weight| weight > LEN), [true; 3]);
    }
}
