//! The payload of a log entry: a batch of commands with one timestamp from the leader's clock.

pub(crate) mod action;
pub(crate) mod actor;
pub(crate) mod change;
pub(crate) mod effect;
pub(crate) mod frozen;
pub(crate) mod level7;
pub(crate) mod profile;
pub(crate) mod reply;

use std::num::NonZeroU32;

use bytes::Bytes;
use cell_store::Error;
use cell_types::restore::RestoreStep;
use cell_types::{
    BootCount, CellName, ClusterId, ConversationId, DeviceId, Epoch, Era, FileId, Incarnation, KeyRange, Level, NodeId,
    ReplicaName, Timestamp, Useq, UserId, VolumeId, numbered,
};
use serde::{Deserialize, Serialize};

use crate::cell::stored::{Setting, SigningKey};
use crate::mailboxes::stored::MailboxKind;

pub use crate::cold::actions::{ColdCommand, SealStep};
pub use crate::files::actions::*;
pub use crate::groups::actions::*;
pub use crate::mailboxes::actions::{
    AckDeliveries, ApplyDeliveries, DeliveryAck, DeliveryKind, DeliveryRecord, ForkInfo, ImportedPrefix,
};
pub use crate::messages::actions::*;
pub use crate::messages::import_batch::{Import, ImportOutcome, ImportedMessage, Violation};
pub use crate::ranges::actions::{
    AbortMove, ForgetRows, FreezeRange, InstallRange, MergeRanges, NoteCopied, OfferRange, RefuseRange, ReleaseRange,
    SplitRange, StageRows, StartMove,
};
pub use crate::subscriptions::actions::{EventPosition, EventTypes, Subscribed, SubscriptionCommand, SubscriptionKey};
pub use crate::users::actions::account::*;
pub use crate::users::actions::administration::*;
pub use crate::users::actions::push::*;
pub use crate::users::actions::settings::*;
pub use actor::Actor;
pub use change::{Action, Change, Verdict};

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
    /// One byte of format version, then postcard, for a cell at this level.
    pub fn encode(&self, level: Level) -> Bytes {
        let mut start = Command::buffer_for(&self.commands);
        start.push(RECORD_FORMAT);
        if level >= Level::ACTORS {
            postcard::to_extend(self, &mut start)
        } else {
            postcard::to_extend(
                &(self.stamp, self.commands.iter().map(level7::AtLevel7).collect::<Vec<_>>()),
                &mut start,
            )
        }
        .expect("writing to memory cannot fail");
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
            Self::Change(change) if matches!(change.action, Action::Send(_) | Action::MarkRead(_)) => {
                change.actor.user().map_or(Waiter::Unknown, Waiter::User)
            }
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

numbered! {
    /// One command of a log entry. [`frozen`] reads the numbers that are missing here.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum Command {
        /// Everything that a user, the backend or an administrator asks for. The other commands are the cluster's own.
        Change(Box<Change>) = 65,
        Bootstrap(Bootstrap) = 0,
        Acknowledge(Acknowledge) = 3,
        Sweep(Sweep) = 4,
        ChangeSetting(Setting) = 5,
        Activate(Activate) = 6,
        CompareDigest(CompareDigest) = 7,
        RegisterVolume(RegisterVolume) = 8,
        ReportBoot(ReportBoot) = 9,
        RetireNode(RetireNode) = 10,
        AddSigningKey(SigningKey) = 11,
        RetireSigningKey(RetireSigningKey) = 12,
        SplitRange(SplitRange) = 13,
        MergeRanges(MergeRanges) = 14,
        StartMove(StartMove) = 15,
        NoteCopied(NoteCopied) = 16,
        FreezeRange(FreezeRange) = 17,
        AbortMove(AbortMove) = 18,
        ReleaseRange(ReleaseRange) = 19,
        ForgetRows(ForgetRows) = 20,
        OfferRange(OfferRange) = 21,
        StageRows(StageRows) = 22,
        InstallRange(InstallRange) = 23,
        RefuseRange(RefuseRange) = 24,
        /// Permanently decommissions the cell. Refused while the cell owns, sends, receives or deletes a range.
        Decommission = 25,
        ApplyDeliveries(ApplyDeliveries) = 26,
        AckDeliveries(AckDeliveries) = 27,
        BroadcastHead(BroadcastHead) = 30,
        SettlePushes(SettlePushes) = 33,
        /// Removes expired bodies, up to the limit of one log entry.
        RemoveExpired = 43,
        FindBlockers(FindBlockers) = 48,
        /// Sets how many rows the backlog of deliveries to other cells may have.
        LimitBacklog(NonZeroU32) = 51,
        /// A planner's step of the restore of this era.
        Restore(Era, RestoreStep) = 52,
        /// Proposed by the leader: continues the resync or the sweep of this era by a few hundred users or conversations.
        WalkRestored(Era) = 53,
        /// Proposed by the leader: the other cells have acknowledged everything that the resync of this era sent.
        EndResync(Era) = 54,
        Subscription(SubscriptionCommand) = 56,
        /// Sweeps the entities that a [`crate::SweepScan`] has found, or without any, those that are marked. Those that exceed the limit of
        /// one log entry stay marked, and the reply is [`crate::Reply::InProgress`].
        SweepDue(Vec<Bytes>) = 63,
        Cold(Box<ColdCommand>) = 64,
        CompleteFile(Box<CompleteFile>) = 66,
        /// Proposed by the leader: the bytes of these discarded files are deleted from the store.
        ForgetFiles(Vec<(ConversationId, FileId)>) = 67,
    }
    else frozen::read
}

impl From<Change> for Command {
    fn from(change: Change) -> Self {
        Self::Change(Box::new(change))
    }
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
    /// The position at which the last sweep ended ([`reply::Reply::Swept`]). Empty to start from the beginning.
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

impl From<ColdCommand> for Command {
    fn from(command: ColdCommand) -> Self {
        Self::Cold(Box::new(command))
    }
}
