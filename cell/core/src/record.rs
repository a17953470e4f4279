//! What a log entry says: a batch of commands under one stamp of the leader's clock.

mod account;
mod amend;
mod backend;
mod conversation;
mod erasure;
mod file;
mod group;
mod import;
mod moderation;
mod parcel;
mod personal;
mod profile;
mod push;
mod subscription;
mod timer;
mod transfer;
mod user;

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
pub use backend::{BackendCommand, ConversationCommand, CreateGroup, DataChange, UpdateGroup};
pub use conversation::{Pin, Rename};
pub use erasure::ErasureCommand;
pub use file::{FileCommand, Requester, ReserveFile};
pub use group::{ChangeMembers, MakeGroup, TellHead};
pub use import::{Import, ImportOutcome, ImportedMessage, Violation};
pub use moderation::{Moderated, Report, Screened, Screening, Verdict};
pub use parcel::{ImportedPrefix, Parcel, ParcelKind, Receipt, Restored, SettleParcels, TakeParcels};
pub use personal::{Arrange, Block, Clear, Decided, FindBlockers, Hide, ShowPresence};
pub use push::{RegisterPush, ReplayPushes, SettlePushes, SettledPush};
pub use subscription::{EventPosition, EventTypes, Subscribed, SubscriptionCommand, SubscriptionKey};
pub use timer::SetTimer;
pub use transfer::{
    ForgetRows, FreezeRange, InstallRange, MergeRanges, NoteCopied, OfferRange, RefuseRange, ReleaseRange, SplitRange,
    StageRows, StartMove, TakeBack,
};
pub use user::{EraseConversation, EraseUser, ErasedUpto, ForgetConversation, RevokeTokens};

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
        postcard::to_extend(self, start).expect("writing to memory cannot fail").into()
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

impl Command {
    /// Empty, and nearly always large enough for their bytes. Those are a little more than their [`Self::weight`], and a buffer that grows
    /// at its end is copied whole.
    pub fn buffer_for(commands: &[Self]) -> Vec<u8> {
        let weight: u64 = commands.iter().map(Self::weight).sum();
        Vec::with_capacity(64 + (weight + weight / 2) as usize)
    }

    /// It changes many rows of a range or of a large group's members, which takes longer than a crowd's messages.
    pub fn is_bulk(&self) -> bool {
        matches!(self, Self::StageRows(_) | Self::ForgetRows(_) | Self::TellHead(_))
    }

    /// The users of a range are not served until it is applied, or the later it is, the longer they will not be.
    pub fn is_urgent(&self) -> bool {
        matches!(self, Self::StageRows(_) | Self::FreezeRange(_) | Self::InstallRange(_))
    }

    /// It need not wait for the interval between entries: it follows the entry of a send at once, and fills an entry by itself.
    pub fn skips_pacing(&self) -> bool {
        matches!(self, Self::TellHead(_))
    }

    /// It carries what was acknowledged already between cells. Whichever commands it overtakes, at worst something is brought again.
    pub fn is_delivery(&self) -> bool {
        matches!(self, Self::TakeParcels(_) | Self::SettleParcels(_))
    }

    /// A step of a move that has begun, down to removing what is left. These rely on their order among themselves, and on no other.
    pub fn is_step_of_move(&self) -> bool {
        matches!(
            self,
            Self::NoteCopied(_)
                | Self::FreezeRange(_)
                | Self::TakeBack(_)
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
    128 + content.body_len().or_else(|| Some(content.notice()?.text_len())).unwrap_or_else(|| content.data_len())
}

/// What a cell can be asked to change, one file each under `command/`. Variants are only appended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    Found(Found),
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
    TakeBack(TakeBack),
    ReleaseRange(ReleaseRange),
    ForgetRows(ForgetRows),
    OfferRange(OfferRange),
    StageRows(StageRows),
    InstallRange(InstallRange),
    RefuseRange(RefuseRange),
    /// The cell ends for ever. Refused unless it owns, sends, receives and still removes nothing.
    RetireCell,
    TakeParcels(TakeParcels),
    SettleParcels(SettleParcels),
    MakeGroup(MakeGroup),
    ChangeMembers(ChangeMembers),
    TellHead(TellHead),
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
    /// Takes out bodies that have ended by themselves, as many as one entry may.
    RemoveEnded,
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
    /// The leader's: continues the resync or the sweep of this era by some hundred users or conversations.
    WalkRestored(Era),
    /// The leader's: the other cells have taken what the resync of this era sent.
    EndResync(Era),
    Import(Import),
    Subscription(SubscriptionCommand),
    /// A profile, a ban, or the start or end of an erasure job.
    Account(Account),
    /// The backend's commands, moderated commands and reports.
    Conversation(Box<ConversationCommand>),
    File(Box<FileCommand>),
    Erasure(Box<ErasureCommand>),
}

/// The first command of a cell: who it is and what it owns. Applied once; repeated, it changes nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Found {
    pub cluster: ClusterId,
    pub cell: CellName,
    pub incarnation: Incarnation,
    /// The first cell owns everything at epoch 1; every later one is born empty.
    pub ranges: Vec<(KeyRange, Epoch)>,
    /// The founders: their slots, volumes and node ids.
    pub founders: Vec<(ReplicaName, VolumeId, NodeId)>,
    /// How many voters the cell is to have: 1, 3 or 5.
    pub voters: u32,
}

/// Where a message goes; both ways of naming one conversation are one.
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

/// A message to be stored, numbered and delivered. Led by the conversation's home.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SendMessage {
    pub sender: UserId,
    pub to: Recipient,
    pub mid: MessageId,
    pub body: Body,
    /// Applied only if this one of the sender's is already in the conversation.
    pub after: Option<MessageId>,
    /// The message that this one answers.
    pub re: Option<Cseq>,
}

/// A member has read up to here: a monotonic maximum, clamped to the head. Led by the conversation's home.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarkRead {
    pub reader: UserId,
    pub conversation: ConversationId,
    pub upto: Cseq,
}

/// What devices acked since the last flush. Led by the users' homes.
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
    /// Where the last sweep ended ([`crate::reply::Reply::Swept`]); empty to begin anew.
    pub from: Vec<u8>,
    /// Entities (users and conversations) to look at.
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

/// The node has left the membership for ever.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetireNode {
    pub node: NodeId,
}

/// A signing key's last token has expired.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetireSigningKey {
    pub id: u32,
}
