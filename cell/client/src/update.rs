//! What the client reports to the application.

use std::time::Duration;

use cell_protocol::{ErrorCode, PresenceView, WhyFresh};
use cell_types::{
    Audience, Body, ConversationId, Cseq, MemberChange, MemberRole, MessageId, Notice, Notify, Reaction, Timestamp,
    Ttl, Useq, UserId,
};

use crate::error::{SendFailure, StopReason};
use crate::session::Sent;
use crate::target::SendTarget;
use cell_protocol::{Conversation, Message};

/// One event. Mailbox events arrive in order, once each and without gaps; for restarts, see
/// [`Builder::keep_cursor`](crate::Builder::keep_cursor).
///
/// Later releases add variants and fields, so a `match` needs a wildcard arm and `..` in its patterns.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Update {
    /// A server accepted the session. Missed events follow, then [`Update::Live`].
    Connected { user: UserId },
    /// The connection was lost or could not be established. The next attempt starts after this delay.
    Reconnecting { after: Duration, why: String },
    /// All missed events were delivered. Messages of large groups may still follow ([`Update::Head`]).
    Live,
    /// Replace all local state with this snapshot. Later events continue from it.
    Reset {
        why: WhyFresh,
        /// The mailbox position of the snapshot.
        at: Useq,
        conversations: Vec<Conversation>,
        /// The cursor for [`Client::list_conversations`](crate::Client::list_conversations), if there are more.
        next: Option<String>,
        /// Who may see when this user is online.
        shown_to: Audience,
    },
    /// A new message, possibly the user's own. If it has `exp`, discard it at that time: no event reports the expiry.
    Message(Message),
    /// A device of `user` has received all messages up to `upto`.
    Delivered { conversation: ConversationId, user: UserId, upto: Cseq },
    /// `user` has read all messages up to `upto`.
    Read { conversation: ConversationId, user: UserId, upto: Cseq },
    /// A conversation was created or changed. After a restart an older state may be delivered again, so keep the greater
    /// `head`.
    Conversation(Conversation),
    /// A group's membership or a member's role changed. `role` is the new role of `user`.
    Member {
        conversation: ConversationId,
        user: UserId,
        change: MemberChange,
        role: Option<MemberRole>,
        by: UserId,
        ts: Timestamp,
    },
    /// A message was edited. Of several edits, the one with the greatest `rev` is current.
    Edited { conversation: ConversationId, cseq: Cseq, rev: u32, body: Body, ts: Timestamp },
    /// A message was deleted for all members.
    Deleted { conversation: ConversationId, cseq: Cseq, rev: u32, ts: Timestamp },
    /// A member added or removed a reaction.
    Reacted { conversation: ConversationId, cseq: Cseq, user: UserId, reaction: Reaction, on: bool },
    /// This user blocked or unblocked `user` ([`Client::block`](crate::Client::block)).
    Blocked { user: UserId, on: bool },
    /// A message was deleted for this user only ([`Client::hide`](crate::Client::hide)).
    Hidden { conversation: ConversationId, cseq: Cseq },
    /// This user changed their settings of a conversation. A `mute_until` of zero means not muted.
    Arranged { conversation: ConversationId, mute_until: Timestamp, archived: bool, marked: bool, notify: Notify },
    /// A member is typing. It repeats while that lasts, and is the first event to be dropped under load.
    Typing { conversation: ConversationId, from: UserId },
    /// Watched users ([`Client::watch`](crate::Client::watch)) went online or offline.
    Presence { users: Vec<PresenceView> },
    /// A large group has messages up to `cseq`, or has changed. The client fetches what is missing: new messages follow in
    /// order as [`Update::Message`], and changes as [`Update::Changed`]. Pins are not fetched; call
    /// [`Client::pins`](crate::Client::pins).
    Head { conversation: ConversationId, cseq: Cseq },
    /// The current state of a message in a large group that was edited, deleted or reacted to. It may be delivered more
    /// than once for one change, and after a restart without a change.
    Changed(Message),
    /// The server stored a message that an earlier run left in the outbox, or again one that a restore had lost.
    Sent(Sent),
    /// A message failed permanently and was removed from the outbox. If a restore has lost a confirmed message that the
    /// client must not send again, the refusal has the name [`LOST`](crate::session::LOST).
    SendFailed { mid: MessageId, to: SendTarget, why: SendFailure },
    /// Another connection of the same user and device replaced this one. The client has stopped.
    Replaced,
    /// The client has stopped. Unanswered messages stay in the outbox.
    Stopped { why: StopReason },
    /// New messages in the conversation expire after `ttl`; `None` turns that off.
    Timer { conversation: ConversationId, ttl: Option<Ttl>, by: UserId, ts: Timestamp },
    /// This user changed who may see their presence ([`Client::show_presence`](crate::Client::show_presence)).
    Shown { to: Audience },
    /// A pin, a rename, a cleared conversation, or a kind of mailbox event that a later release adds.
    Notice(Notice),
    /// This user's whole view of a conversation has changed. It replaces everything except `last`, which is empty.
    State(Conversation),
    /// The server refused a write whose caller had timed out, or that an earlier run left in the outbox. `command` is its name in the
    /// protocol.
    WriteFailed { command: &'static str, conversation: Option<ConversationId>, code: ErrorCode, message: String },
    /// The application's backend set or removed a message's `meta`. An edit removes it too, and ends `streaming`.
    Annotated { conversation: ConversationId, cseq: Cseq, meta: Option<Body> },
    /// A signal, a piece of a streamed text, or a change of a [viewed](crate::Client::view) room. It may be dropped under load.
    Transient { conversation: ConversationId, frame: cell_protocol::Transient },
}
