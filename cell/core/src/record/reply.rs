//! What `apply` answers to each command, the same on every replica.

use cell_types::{Attempt, ConversationId, Cseq, Level, NodeId, Timestamp, UserId};

use crate::mailboxes::actions::DeliveryAck;
use crate::messages::import_batch::ImportOutcome;
use crate::ranges::transfer::CopyProgress;
use crate::users::actions::administration::ErasedUpto;

/// The answer to one command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    Done,
    /// The message is stored with this number. `again` is set for a retry.
    Sent {
        conversation: ConversationId,
        cseq: Cseq,
        ts: Timestamp,
        again: bool,
    },
    Registered {
        node: NodeId,
    },
    /// The acks are stored. The devices at the indexes in `again` acked more than one log entry sends receipts for, so
    /// their acks must be repeated.
    Acknowledged {
        again: Vec<usize>,
    },
    /// The position at which the next sweep continues. Empty at the end of the key space.
    Swept {
        next: Vec<u8>,
    },
    /// The conversation was created, or already existed.
    Created {
        conversation: ConversationId,
    },
    /// The message has this revision.
    Amended {
        revision: u32,
    },
    /// The move has started, or was already in progress.
    Moving {
        attempt: Attempt,
    },
    /// The progress of a range's copy at its target.
    Copied(CopyProgress),
    /// The target owns the range.
    Installed,
    /// The target will never own the range through this attempt.
    Refused,
    /// One acknowledgement for each delivery record, in order.
    Delivered(Vec<DeliveryAck>),
    /// Tokens that were issued before this are refused.
    Revoked {
        before: Timestamp,
    },
    /// Some or all of a user's data was erased from a conversation.
    Erased(Erased),
    /// A part of the work is done, and the command must be repeated.
    InProgress,
    /// These users block the user in the request.
    Blockers(Vec<UserId>),
    Import(ImportOutcome),
    /// The file is reserved. `again` is set for a retry.
    Reserved {
        again: bool,
    },
    Rejected(Rejection),
    /// Nothing has changed. The command must be repeated once these blocks are thawed ([`crate::State::thaw`]).
    Sealed(crate::cold::read::Span),
}

/// The result of one batch of a conversation's erasure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Erased {
    /// The next part begins after this message. `None`: nothing is left.
    pub next: Option<Cseq>,
    pub messages: u32,
    pub reactions: u32,
    /// Set once nothing is left.
    pub upto: ErasedUpto,
}

/// Why a command changed nothing. Every replica reaches the same rejection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, thiserror::Error)]
pub enum Rejection {
    #[error("the cell is not bootstrapped yet")]
    NotBootstrapped,
    #[error("this cell does not own that key")]
    NotOwner,
    /// Also returned if the requester is not a member.
    #[error("no such conversation")]
    NoSuchConversation,
    #[error("no such message")]
    NoSuchMessage,
    #[error("only the sender of the message may do that")]
    NotTheSender,
    #[error("this mid was already used in this conversation with a different body or different arguments")]
    MidReuse,
    #[error("the message named by `after` has not been stored yet")]
    OutOfOrder,
    #[error("the cell already has its desired number of replicas")]
    TooManyReplicas,
    #[error("no such node")]
    NoSuchNode,
    #[error("this replica was replaced")]
    NodeRetired,
    #[error("a setting is out of range")]
    BadSetting,
    #[error("your role in the group does not allow that")]
    RoleForbids,
    #[error("this cell owns no such range")]
    NoSuchRange,
    #[error("another operation on that range is in progress")]
    RangeBusy,
    #[error("no such move is in progress")]
    NoSuchMove,
    #[error("the move is stale: the range has a newer ownership epoch")]
    OldOffer,
    #[error("the received copy of the range differs from the source")]
    RangeDiffers,
    #[error("the cell is not empty: it still owns a range, or is transferring or deleting one")]
    CellInUse,
    #[error("the cell has been decommissioned")]
    CellDecommissioned,
    #[error("the backlog of deliveries to other cells is too large")]
    Backlog,
    #[error("limit reached: {0}")]
    LimitReached(&'static str),
    /// The text does not reveal the block, because clients show it to users.
    #[error("not sent")]
    Blocked,
    #[error("you cannot block yourself; specify another user")]
    Oneself,
    #[error("that user is not a member of the group")]
    NoSuchMember,
    #[error("the group is nearly full and other membership changes are in progress; retry the request")]
    GroupBusy,
    #[error("this device's tokens were just revoked; retry the request")]
    JustRevoked,
    /// Given by the leader instead of proposing the command, so it never enters the log.
    #[error("this needs feature level {0}, which the cluster has not activated yet; finalize its upgrade")]
    NeedsLevel(Level),
    #[error("this step belongs to another restore, or comes before its turn")]
    RestoreOutOfTurn,
    /// The request contradicts what is stored.
    #[error("{0}")]
    Conflict(&'static str),
    /// The request cannot apply to its object.
    #[error("{0}")]
    Invalid(&'static str),
    /// A permission or a restriction forbids it.
    #[error("{0}")]
    Denied(&'static str),
    /// The member must wait this many milliseconds for the next message.
    #[error("this conversation is in slow mode; send the message later")]
    TooSoon(u64),
    #[error("no such report")]
    NoSuchReport,
    /// The leader's verdict in a moderated command refused it.
    #[error("the application refused this command")]
    Vetoed,
    /// Also returned if the user may not see the file, or cannot attach it.
    #[error(
        "no such file; to attach a file, its sender must have uploaded it to this conversation and not attached it yet"
    )]
    NoSuchFile,
}

impl Rejection {
    /// A stable name: goes into the digest, and serves as a metric label.
    pub const fn code(self) -> &'static str {
        match self {
            Self::NotBootstrapped => "not_founded",
            Self::NotOwner => "not_owner",
            Self::NoSuchConversation => "no_such_conversation",
            Self::NoSuchMessage => "no_such_message",
            Self::NotTheSender => "not_the_sender",
            Self::MidReuse => "mid_reuse",
            Self::OutOfOrder => "out_of_order",
            Self::TooManyReplicas => "too_many_replicas",
            Self::NoSuchNode => "no_such_node",
            Self::NodeRetired => "node_retired",
            Self::BadSetting => "bad_setting",
            Self::RoleForbids => "role_forbids",
            Self::NoSuchRange => "no_such_range",
            Self::RangeBusy => "range_busy",
            Self::NoSuchMove => "no_such_move",
            Self::OldOffer => "old_offer",
            Self::RangeDiffers => "range_differs",
            Self::CellInUse => "cell_in_use",
            Self::CellDecommissioned => "cell_retired",
            Self::Backlog => "backlog",
            Self::LimitReached(_) => "limit_reached",
            Self::Blocked => "blocked",
            Self::Oneself => "oneself",
            Self::NoSuchMember => "no_such_member",
            Self::GroupBusy => "group_busy",
            Self::JustRevoked => "just_revoked",
            Self::NeedsLevel(_) => "needs_level",
            Self::RestoreOutOfTurn => "restore_out_of_turn",
            Self::Conflict(_) => "conflict",
            Self::Invalid(_) => "invalid",
            Self::Denied(_) => "denied",
            Self::Vetoed => "vetoed",
            Self::TooSoon(_) => "too_soon",
            Self::NoSuchReport => "no_such_report",
            Self::NoSuchFile => "no_such_file",
        }
    }
}
