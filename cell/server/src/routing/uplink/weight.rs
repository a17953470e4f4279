//! Estimates the memory that a message between a gateway and a home holds, and whether it is urgent.

use cell_gateway::home::RoomUpdate;
use cell_gateway::home::{FromHome, HomeCommand, Opened, ToHome};
use cell_protocol::Command;
use cell_protocol::Transient;
use cell_protocol::{Answer, Conversation, Event, EventKind, Message};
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
            Self::Command { command: HomeCommand::Client(command), .. } => match command {
                Command::Send { body, .. } | Command::Edit { body, .. } => body.as_bytes().len(),
                Command::MakeGroup { users, .. }
                | Command::AddMembers { users, .. }
                | Command::RemoveMembers { users, .. } => names(users),
                _ => 0,
            },
            Self::Command { command: HomeCommand::WatchAs { users, .. }, .. } => names(users),
            Self::Signal { data, .. } => data.as_bytes().len(),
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
            Self::Opened(Opened { fresh: Some((_, snapshot)), .. }) => conversations(&snapshot.conversations),
            Self::Events { events, .. } => events.iter().map(event).sum(),
            Self::Response { result: Ok(ok), .. } => answer(ok),
            Self::Watch { users, .. } => names(users),
            Self::Transient { frame, .. } | Self::Room { update: RoomUpdate::Frame(frame), .. } => match frame {
                Transient::Signal { data, .. } => data.as_bytes().len(),
                Transient::Delta { text, .. } => text.len(),
                Transient::Viewed { messages, .. } => messages.iter().map(message).sum(),
                _ => 0,
            },
            _ => 0,
        };
        ENVELOPE_LEN + content
    }
}

fn answer(answer: &Answer) -> usize {
    match answer {
        Answer::Page { messages, .. } | Answer::Found { messages, .. } | Answer::PartlyFound { messages, .. } => {
            messages.iter().map(message).sum()
        }
        Answer::Conversations { conversations: all, .. } => conversations(all),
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
        EventKind::Conversation(of) => conversations(std::slice::from_ref(of)),
        EventKind::InlineHead { messages, .. } => ENVELOPE_LEN + messages.iter().map(message).sum::<usize>(),
        EventKind::Edited { body, .. } | EventKind::Annotated { meta: Some(body), .. } => {
            ENVELOPE_LEN + body.as_bytes().len()
        }
        _ => ENVELOPE_LEN,
    }
}

fn message(message: &Message) -> usize {
    let reactions = message.reactions.iter().map(|(user, key)| 2 * TEXT_LEN + user.as_str().len() + key.as_str().len());
    ENVELOPE_LEN + message.content_len() + reactions.sum::<usize>()
}

fn conversations(conversations: &[Conversation]) -> usize {
    let data = |one: &Conversation| one.data.as_ref().map_or(0, |data| data.as_bytes().len());
    conversations.iter().map(|one| ENVELOPE_LEN + data(one) + one.last.iter().map(message).sum::<usize>()).sum()
}

#[cfg(test)]
mod tests {
    use cell_gateway::home::{RequestId, SessionId, TraceId};
    use cell_protocol::PageMore;
    use cell_types::{Body, ConversationId, Cseq, MessageId, Timestamp, Useq};

    use super::*;

    #[test]
    fn a_message_weighs_its_body_both_ways() {
        const LEN: usize = 60_000;
        let (session, request, user) = (SessionId(1), RequestId(1), "alice".parse::<UserId>().unwrap());
        let (conversation, mid) = (ConversationId::direct(&user, &user), MessageId::from_u128(1));
        let body = Body::from_checked("1".repeat(LEN).into());
        let view = Message::new(conversation, Cseq::ZERO, user.clone(), Timestamp::default(), Some(body.clone()))
            .with(|it| it.mid = Some(mid));
        let command = HomeCommand::Client(Command::send(cell_protocol::Target::User(user.clone()), mid, body));
        let send = ToHome::Command { session, trace: TraceId(1, request), request, user, command, issued_at: None };
        let events = vec![Event { useq: Useq::ZERO, covers: 1, kind: EventKind::Message(view.clone()) }];
        let result =
            Ok(Answer::Page { conversation, messages: vec![view], more: PageMore::OneWay(false), notices: Vec::new() });
        let down = [FromHome::Events { session, events }, FromHome::Response { session, request, result }];
        assert_eq!([send.weight(), down[0].weight(), down[1].weight()].map(|weight| weight > LEN), [true; 3]);
    }
}
