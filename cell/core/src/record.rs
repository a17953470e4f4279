//! The payload of a log entry: a batch of commands with one timestamp from the leader's clock.

mod account;
mod amend;
mod backend;
mod cold;
mod conversation;
mod delivery;
mod erasure;
mod file;
mod group;
mod identified;
mod import;
mod moderation;
mod post;
mod profile;
mod push;
mod subscription;
mod timer;
mod transfer;
mod user;
mod user_settings;

use std::num::NonZeroU32;

use bytes::Bytes;
use cell_types::restore::RestoreStep;
use cell_types::{
    Body, BootCount, CellName, ClusterId, ConversationId, Cseq, DeviceId, Epoch, Era, Incarnation, KeyRange, Level,
    MessageId, NodeId, ReplicaName, Timestamp, Useq, UserId, VolumeId,
};
use serde::{Deserialize, Serialize};

use crate::Error;
use crate::stored::{MailboxKind, Setting, SigningKey};

pub use account::{Account, AccountChange};
pub use amend::{Amend, AmendKind};
pub use backend::{BackendCommand, ConversationCommand, CreateGroup, DataChange, OpenDirect, UpdateGroup};
pub(crate) use cold::BlockDigest;
pub use cold::{ColdCommand, SealStep};
pub use conversation::{Pin, Rename};
pub use delivery::{
    AckDeliveries, ApplyDeliveries, DeliveryAck, DeliveryKind, DeliveryRecord, ForkInfo, ImportedPrefix,
};
pub use erasure::ErasureCommand;
pub use file::{FileCommand, Requester, ReserveFile};
pub use group::{BroadcastHead, ChangeMembers, MakeGroup};
pub use identified::{Identified, Join, Marks, ReadAll, Write};
pub use import::{Import, ImportOutcome, ImportedMessage, Violation};
pub use moderation::{Moderated, Report, Screened, Screening, Verdict};
pub use post::{Author, Post};
pub use push::{RegisterPush, ReplayPushes, SettlePushes, SettledPush};
pub use subscription::{EventPosition, EventTypes, Subscribed, SubscriptionCommand, SubscriptionKey};
pub use timer::SetTimer;
pub use transfer::{
    AbortMove, ForgetRows, FreezeRange, InstallRange, MergeRanges, NoteCopied, OfferRange, RefuseRange, ReleaseRange,
    SplitRange, StageRows, StartMove,
};
pub use user::{EraseConversation, EraseUser, ErasedUpto, ForgetConversation, RevokeTokens};
pub use user_settings::{Arrange, Block, Clear, FindBlockers, Hide, SettingsUpdate, ShowPresence};

/// One log entry: many clients' commands, one fsync.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// The leader's clock; log time is the maximum of these so far.
    pub stamp: Timestamp,
    pub commands: Vec<Command>,
}

/// Version of a log entry's bytes.
const RECORD_FORMAT: u8 = 1;

impl Batch {
    /// One byte of format version, then postcard.
    pub fn encode(&self) -> Bytes {
        let mut start = Command::buffer_for(&self.commands);
        start.push(RECORD_FORMAT);
        postcard::to_extend(self, &mut start).expect("writing to memory cannot fail");
        start.into()
    }

    /// Reads what [`Self::encode`] wrote, by this program or an older one. The log has verified the entry's checksum, so
    /// bytes that cannot be decoded come from a newer program.
    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        let (format, payload) = bytes.split_first().ok_or_else(|| Error::Unknown("an empty log entry".to_owned()))?;
        if *format > RECORD_FORMAT {
            return Err(Error::NewerFormat { found: u32::from(*format), known: u32::from(RECORD_FORMAT) });
        }
        match postcard::take_from_bytes(payload) {
            Ok((batch, [])) => Ok(batch),
            Ok(_) => Err(Error::Unknown("a log entry with trailing bytes".to_owned())),
            Err(error) => Err(Error::Unknown(format!("a log entry ({error})"))),
        }
    }
}

/// Who would notice if a command waited a few milliseconds for others to share its log entry.
pub enum Waiter<'a> {
    Nobody,
    User(&'a UserId),
    Unknown,
}

/// A background command of this weight is worth an entry, and its sender may be behind.
const BACKGROUND_WEIGHT_MAX: u64 = 16 << 10;

impl Command {
    pub fn waiter(&self) -> Waiter<'_> {
        match self {
            Self::Send(send) => Waiter::User(&send.sender),
            Self::Post(post) => Waiter::User(&post.message.sender),
            Self::MarkRead(mark) => Waiter::User(&mark.reader),
            Self::ApplyDeliveries(_) | Self::AckDeliveries(_) | Self::Acknowledge(_) | Self::SettlePushes(_)
                if self.weight() < BACKGROUND_WEIGHT_MAX =>
            {
                Waiter::Nobody
            }
            _ => Waiter::Unknown,
        }
    }

    /// Returns an empty buffer that is nearly always large enough for the encoded commands. They take a little more
    /// than their [`Self::weight`], and growing a buffer would copy all of it.
    pub fn buffer_for(commands: &[Self]) -> Vec<u8> {
        let weight: u64 = commands.iter().map(Self::weight).sum();
        Vec::with_capacity(64 + (weight + weight / 2) as usize)
    }

    /// Whether the command changes many rows of a range or of a large group's members, which takes longer than a batch
    /// of messages.
    pub fn is_bulk(&self) -> bool {
        matches!(self, Self::StageRows(_) | Self::ForgetRows(_) | Self::BroadcastHead(_))
    }

    /// Whether delaying the command prolongs the time during which a range is not served.
    pub fn is_urgent(&self) -> bool {
        matches!(self, Self::StageRows(_) | Self::FreezeRange(_) | Self::InstallRange(_))
    }

    /// Whether the command bypasses the interval between log entries. It directly follows the entry of a send, and
    /// fills an entry by itself.
    pub fn skips_pacing(&self) -> bool {
        matches!(self, Self::BroadcastHead(_))
    }

    /// Whether the command carries already acknowledged events between cells. It may overtake other commands, which at
    /// worst causes a redelivery.
    pub fn is_delivery(&self) -> bool {
        matches!(self, Self::ApplyDeliveries(_) | Self::AckDeliveries(_))
    }

    /// Whether the command is a step of a started move, including its cleanup. These steps depend only on their order
    /// among themselves.
    pub fn is_step_of_move(&self) -> bool {
        matches!(
            self,
            Self::NoteCopied(_)
                | Self::FreezeRange(_)
                | Self::AbortMove(_)
                | Self::ReleaseRange(_)
                | Self::OfferRange(_)
                | Self::StageRows(_)
                | Self::InstallRange(_)
                | Self::RefuseRange(_)
                | Self::ForgetRows(_)
        )
    }
}

pub(crate) fn content_len(content: &MailboxKind) -> usize {
    128 + content.body_len().or_else(|| Some(content.notice()?.text_len())).unwrap_or(0) + content.data_len()
}

/// A change to a cell's state. Each has its own file under `command/`. Variants are only appended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    Bootstrap(Bootstrap),
    Send(SendMessage),
    MarkRead(MarkRead),
    Acknowledge(Acknowledge),
    Sweep(Sweep),
    ChangeSetting(Setting),
    Activate(Activate),
    CompareDigest(CompareDigest),
    RegisterVolume(RegisterVolume),
    ReportBoot(ReportBoot),
    RetireNode(RetireNode),
    AddSigningKey(SigningKey),
    RetireSigningKey(RetireSigningKey),
    SplitRange(SplitRange),
    MergeRanges(MergeRanges),
    StartMove(StartMove),
    NoteCopied(NoteCopied),
    FreezeRange(FreezeRange),
    AbortMove(AbortMove),
    ReleaseRange(ReleaseRange),
    ForgetRows(ForgetRows),
    OfferRange(OfferRange),
    StageRows(StageRows),
    InstallRange(InstallRange),
    RefuseRange(RefuseRange),
    /// Permanently decommissions the cell. Refused while the cell owns, sends, receives or deletes a range.
    Decommission,
    ApplyDeliveries(ApplyDeliveries),
    AckDeliveries(AckDeliveries),
    MakeGroup(MakeGroup),
    ChangeMembers(ChangeMembers),
    BroadcastHead(BroadcastHead),
    Amend(Amend),
    RegisterPush(RegisterPush),
    SettlePushes(SettlePushes),
    ReplayPushes(ReplayPushes),
    Block(Block),
    Hide(Hide),
    Arrange(Arrange),
    RevokeTokens(RevokeTokens),
    EraseConversation(EraseConversation),
    ForgetConversation(ForgetConversation),
    EraseUser(EraseUser),
    SetTimer(SetTimer),
    /// Removes expired bodies, up to the limit of one log entry.
    RemoveExpired,
    ShowPresence(ShowPresence),
    Pin(Pin),
    Rename(Rename),
    Clear(Clear),
    FindBlockers(FindBlockers),
    /// Makes a group, but leaves out the listed users, who block its maker. A retry may list others.
    MakeGroupWithout(MakeGroup, Vec<UserId>),
    /// The same for adding members.
    AddWithout(ChangeMembers, Vec<UserId>),
    /// Sets how many rows the backlog of deliveries to other cells may have.
    LimitBacklog(NonZeroU32),
    /// A planner's step of the restore of this era.
    Restore(Era, RestoreStep),
    /// Proposed by the leader: continues the resync or the sweep of this era by a few hundred users or conversations.
    WalkRestored(Era),
    /// Proposed by the leader: the other cells have acknowledged everything that the resync of this era sent.
    EndResync(Era),
    Import(Import),
    Subscription(SubscriptionCommand),
    /// A profile, a ban, or the start or end of an erasure job.
    Account(Account),
    /// The backend's commands, moderated commands and reports.
    Conversation(Box<ConversationCommand>),
    File(Box<FileCommand>),
    Erasure(Box<ErasureCommand>),
    /// Every send, from [`Level::TAGGED_RECORDS`] on. The other variants of a send remain for older log entries.
    Post(#[serde(with = "cell_types::tagged")] Box<Post>),
    Identified(Box<Identified>),
    /// Sweeps the entities that a [`crate::SweepScan`] has found, or without any, those that are marked. Those that exceed the limit of
    /// one log entry stay marked, and the reply is [`crate::Reply::InProgress`].
    SweepDue(Vec<Bytes>),
    Cold(Box<ColdCommand>),
}

/// Bootstraps a cell with its identity and ranges. It is the cell's first command, and a repeat changes nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bootstrap {
    pub cluster: ClusterId,
    pub cell: CellName,
    pub incarnation: Incarnation,
    /// The first cell owns all keys at epoch 1. Every later cell starts empty.
    pub ranges: Vec<(KeyRange, Epoch)>,
    /// The slot, volume and node ID of each initial member.
    pub initial_members: Vec<(ReplicaName, VolumeId, NodeId)>,
    /// The desired number of voters: 1, 3 or 5.
    pub voters: u32,
}

/// The destination of a message. Both ways of addressing a direct conversation are equivalent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Recipient {
    User(UserId),
    Conversation(ConversationId),
}

impl Recipient {
    /// The conversation that a message of this sender goes into.
    pub fn conversation(&self, sender: &UserId) -> ConversationId {
        match self {
            Self::User(other) => ConversationId::direct(sender, other),
            Self::Conversation(id) => *id,
        }
    }
}

/// Stores, numbers and delivers a message. Runs at the conversation's home.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SendMessage {
    pub sender: UserId,
    pub to: Recipient,
    pub mid: MessageId,
    pub body: Body,
    /// The message is applied only if the sender's message with this ID is already in the conversation.
    pub after: Option<MessageId>,
    /// The message that this one answers.
    pub re: Option<Cseq>,
}

/// Raises a member's read watermark, clamped to the head. Runs at the conversation's home.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarkRead {
    pub reader: UserId,
    pub conversation: ConversationId,
    pub upto: Cseq,
}

/// The device acks since the last flush. Runs at the users' home.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acknowledge {
    pub devices: Vec<DeviceAck>,
}

/// One device's cumulative ack. Also makes the device known, and marks it as seen at log time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeviceAck {
    pub user: UserId,
    pub device: DeviceId,
    pub acked: Useq,
}

/// Trims mailboxes, forgets devices and dedupe entries past their window, for the next entities in key order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sweep {
    /// The position at which the last sweep ended ([`crate::reply::Reply::Swept`]). Empty to start from the beginning.
    pub from: Vec<u8>,
    /// The number of entities (users and conversations) to visit.
    pub entities_max: u32,
}

/// Raises the cell's feature level. The planner requests it once every process of the cluster supports the level.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activate {
    pub level: Level,
}

/// The proposer's digest after an earlier entry; a replica whose own differs there is broken.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CompareDigest {
    pub index: u64,
    pub digest: u64,
}

/// Gives the volume in a slot a node id that was never used before; idempotent by volume id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisterVolume {
    pub replica: ReplicaName,
    pub volume: VolumeId,
}

/// A replica started for the `boot`th time on its volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportBoot {
    pub node: NodeId,
    pub boot: BootCount,
}

/// Records that the node has permanently left the Raft membership.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetireNode {
    pub node: NodeId,
}

/// A signing key's last token has expired.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetireSigningKey {
    pub id: u32,
}
