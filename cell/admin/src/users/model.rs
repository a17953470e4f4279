//! The domain types of the calls about one user.
//!
//! Replicas exchange the responses as JSON, so a new field needs a default.

use cell_types::{Audience, ConversationId, Cseq, DeviceId, Eseq, Notify, PlacementKey, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::field::{Error, parse};
use crate::wire;

/// What the home cell stores about a user: the devices, and a page of the conversations.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserDetails {
    /// Each device with the time at which it was last seen.
    pub devices: Vec<(DeviceId, Timestamp)>,
    /// Who may see when the user is online.
    pub shown_to: Audience,
    /// As JSON, as the server API shows it; `None` if it is empty.
    pub profile: Option<String>,
    /// [`Timestamp::MAX`] for a ban without an end.
    pub banned_until: Option<Timestamp>,
    pub conversations: Vec<UserConversation>,
    /// The next page begins after this one.
    pub next: Option<ConversationId>,
}

/// A current or former conversation of a user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserConversation {
    pub conversation: ConversationId,
    pub with: Counterpart,
    pub head: Cseq,
    pub read: Cseq,
    /// This field and the following ones are the user's settings for the conversation. `mute_until` is zero if it is not
    /// muted.
    pub blocked: bool,
    pub mute_until: Timestamp,
    pub archived: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub marked: bool,
    #[serde(default, skip_serializing_if = "Notify::is_all")]
    pub notify: Notify,
}

/// The other side of a conversation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Counterpart {
    User(UserId),
    Group {
        name: String,
        members: u32,
    },
    /// A group that the user has left.
    Left,
}

/// Conversations in one range that a user's home cell may not know yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Undelivered {
    pub conversations: Vec<ConversationId>,
    /// The key at which the next page starts.
    pub next: Option<PlacementKey>,
}

/// A user's conversations in part of one range, whether or not the home cell knows them. It includes groups from which
/// the user was erased.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SearchResults {
    pub conversations: Vec<UserConversation>,
    /// Where the next page starts. `None` at the end of the key space.
    pub next: Option<ConversationId>,
}

/// A page of a conversation's messages or members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    /// A `page` or `members` frame of the client protocol.
    pub frame: String,
    /// The cursor of the next page.
    pub next: Option<u64>,
}

/// What one call erased from a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErasedPart {
    pub messages: u32,
    pub reactions: u32,
    pub rest: Remainder,
}

/// What remains to be erased from a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Remainder {
    /// The next part begins after this message.
    After(Cseq),
    Nothing(ErasedConversation),
}

/// The position of a conversation when a user was erased from it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErasedConversation {
    pub conversation: ConversationId,
    pub incarnation: u32,
    pub eseq: Eseq,
    pub cseq: Cseq,
}

impl From<Page> for wire::PageResponse {
    fn from(Page { frame, next }: Page) -> Self {
        Self { frame, next }
    }
}

impl From<Undelivered> for wire::ListUndeliveredResponse {
    fn from(Undelivered { conversations, next }: Undelivered) -> Self {
        Self {
            conversations: conversations.iter().map(ToString::to_string).collect(),
            next: next.map(PlacementKey::get),
        }
    }
}

impl TryFrom<wire::ListUndeliveredResponse> for Undelivered {
    type Error = Error;

    fn try_from(listed: wire::ListUndeliveredResponse) -> Result<Self, Error> {
        let conversations =
            listed.conversations.iter().map(|id| parse("conversation", id)).collect::<Result<_, _>>()?;
        Ok(Self { conversations, next: listed.next.map(PlacementKey::new) })
    }
}

impl From<SearchResults> for wire::SearchConversationsResponse {
    fn from(SearchResults { conversations, next }: SearchResults) -> Self {
        Self {
            conversations: conversations.into_iter().map(Into::into).collect(),
            next: next.map(|next| next.to_string()),
        }
    }
}

impl TryFrom<wire::SearchConversationsResponse> for SearchResults {
    type Error = Error;

    fn try_from(response: wire::SearchConversationsResponse) -> Result<Self, Error> {
        Ok(Self {
            conversations: response.conversations.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()?,
            next: response.next.map(|next| parse("next", &next)).transpose()?,
        })
    }
}

impl From<UserDetails> for wire::DescribeUserResponse {
    fn from(details: UserDetails) -> Self {
        let device =
            |(device, seen): (DeviceId, Timestamp)| wire::Device { device: device.to_string(), seen: seen.as_millis() };
        Self {
            devices: details.devices.into_iter().map(device).collect(),
            conversations: details.conversations.into_iter().map(Into::into).collect(),
            next: details.next.map(|next| next.to_string()),
            presence: details.shown_to.to_string(),
            profile: details.profile,
            banned_until: details.banned_until.map(Timestamp::as_millis),
        }
    }
}

impl TryFrom<wire::DescribeUserResponse> for UserDetails {
    type Error = Error;

    fn try_from(details: wire::DescribeUserResponse) -> Result<Self, Error> {
        let device =
            |wire::Device { device, seen }: wire::Device| Ok((parse("device", &device)?, Timestamp::from_millis(seen)));
        Ok(Self {
            devices: details.devices.into_iter().map(device).collect::<Result<_, _>>()?,
            conversations: details.conversations.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()?,
            next: details.next.map(|next| parse("next", &next)).transpose()?,
            shown_to: parse("presence", &details.presence)?,
            profile: details.profile,
            banned_until: details.banned_until.map(Timestamp::from_millis),
        })
    }
}

impl From<UserConversation> for wire::Conversation {
    fn from(entry: UserConversation) -> Self {
        let (with, name, members) = match entry.with {
            Counterpart::User(user) => (Some(user.to_string()), None, None),
            Counterpart::Group { name, members } => (None, Some(name), Some(members)),
            Counterpart::Left => (None, None, None),
        };
        let conversation = entry.conversation.to_string();
        let (head, read, mute_until) = (entry.head.get(), entry.read.get(), entry.mute_until.as_millis());
        let UserConversation { blocked, archived, marked, notify, .. } = entry;
        let notify = (!notify.is_all()).then(|| notify.as_str().to_owned());
        Self { conversation, with, name, members, head, read, blocked, mute_until, archived, marked, notify }
    }
}

impl TryFrom<wire::Conversation> for UserConversation {
    type Error = Error;

    fn try_from(entry: wire::Conversation) -> Result<Self, Error> {
        let wire::Conversation {
            conversation,
            with,
            name,
            members,
            head,
            read,
            blocked,
            mute_until,
            archived,
            marked,
            notify,
        } = entry;
        let with = match (with, name) {
            (Some(user), _) => Counterpart::User(parse("with", &user)?),
            (None, Some(name)) => Counterpart::Group { name, members: members.unwrap_or_default() },
            (None, None) => Counterpart::Left,
        };
        Ok(Self {
            conversation: parse("conversation", &conversation)?,
            with,
            head: Cseq::new(head),
            read: Cseq::new(read),
            blocked,
            mute_until: Timestamp::from_millis(mute_until),
            archived,
            marked,
            notify: notify.map_or(Ok(Notify::All), |name| parse("notify", &name))?,
        })
    }
}

impl From<ErasedPart> for wire::EraseConversationResponse {
    fn from(ErasedPart { messages, reactions, rest }: ErasedPart) -> Self {
        let (next, erased) = match rest {
            Remainder::After(next) => (Some(next.get()), None),
            Remainder::Nothing(erased) => (None, Some((&erased).into())),
        };
        Self { next, messages, reactions, erased }
    }
}

impl TryFrom<wire::EraseConversationResponse> for ErasedPart {
    type Error = Error;

    fn try_from(part: wire::EraseConversationResponse) -> Result<Self, Error> {
        let wire::EraseConversationResponse { next, messages, reactions, erased } = part;
        let rest = match next {
            Some(next) => Remainder::After(Cseq::new(next)),
            None => Remainder::Nothing(erased.ok_or(Error::Missing("erased"))?.try_into()?),
        };
        Ok(Self { messages, reactions, rest })
    }
}

impl From<&ErasedConversation> for wire::ErasedConversation {
    fn from(erased: &ErasedConversation) -> Self {
        let ErasedConversation { conversation, incarnation, eseq, cseq } = *erased;
        Self { conversation: conversation.to_string(), incarnation, eseq: eseq.get(), cseq: cseq.get() }
    }
}

impl TryFrom<wire::ErasedConversation> for ErasedConversation {
    type Error = Error;

    fn try_from(erased: wire::ErasedConversation) -> Result<Self, Error> {
        let wire::ErasedConversation { conversation, incarnation, eseq, cseq } = erased;
        let conversation = parse("conversation", &conversation)?;
        Ok(Self { conversation, incarnation, eseq: Eseq::new(eseq), cseq: Cseq::new(cseq) })
    }
}

/// A push notification that failed permanently.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeadPush {
    pub device: DeviceId,
    pub conversation: ConversationId,
    /// When it was abandoned.
    pub at: Timestamp,
    /// The provider's last error.
    pub why: String,
}

impl From<DeadPush> for wire::DeadPush {
    fn from(DeadPush { device, conversation, at, why }: DeadPush) -> Self {
        Self { device: device.to_string(), conversation: conversation.to_string(), at: at.as_millis(), why }
    }
}

impl TryFrom<wire::DeadPush> for DeadPush {
    type Error = Error;

    fn try_from(wire::DeadPush { device, conversation, at, why }: wire::DeadPush) -> Result<Self, Error> {
        let conversation = parse("conversation", &conversation)?;
        Ok(Self { device: parse("device", &device)?, conversation, at: Timestamp::from_millis(at), why })
    }
}
