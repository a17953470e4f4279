//! Each command's size, cost and feature level, in one match without a default arm.

use cell_types::{ConversationKind, Level, UserId};

use super::change::{Action, Change};
use super::{Command, content_len, level7};
use crate::mailboxes::actions::{ApplyDeliveries, DeliveryKind, DeliveryRecord};
use crate::mailboxes::stored::MailboxKind;
use crate::messages::actions::{Recipient, SendMessage};
use crate::ranges::reader::weigh;

/// Effort of an event that is delivered to up to 256 members. It limits a log entry to 64 group messages. When they
/// counted like direct messages, 720 of them in flight stalled acknowledgements for 350 to 550 ms, longer than an
/// election timeout.
const GROUP_EFFORT: usize = 16;

struct Profile {
    bytes: usize,
    effort: usize,
    level: Level,
}

/// A short command that every level has.
const SMALL: Profile = Profile { bytes: 64, effort: 1, level: Level::INITIAL };

impl Command {
    /// Its approximate size in the log. Entries are filled by this estimate, and an entry thirty times larger than
    /// estimated would reach no peer.
    pub fn weight(&self) -> u64 {
        self.profile().bytes as u64
    }

    /// The approximate time that `apply` takes for it, in direct messages. Only the state knows a group's size, so the
    /// estimate is more than most groups take, and a fifth of what the largest do.
    pub fn effort(&self) -> usize {
        self.profile().effort
    }

    /// The level that a cell must have before this command enters its log.
    pub fn level(&self) -> Level {
        if let Self::Change(change) = self { level7::level(change) } else { self.profile().level }
    }

    /// Inlined, so that each caller computes only its own field.
    #[inline(always)]
    fn profile(&self) -> Profile {
        let sized = |bytes: usize| Profile { bytes, ..SMALL };
        let listing = |users: &[UserId]| 64 + users.iter().map(|user| 32 + user.as_str().len()).sum::<usize>();
        match self {
            Self::Change(change) => Profile {
                bytes: SMALL.bytes / 2 + postcard::serialized_size(change).expect("counting bytes cannot fail"),
                effort: effort(change),
                level: Level::INITIAL,
            },
            Self::CompleteFile(_) => sized(2 * SMALL.bytes),
            Self::ForgetFiles(files) => {
                Profile { effort: 1 + files.len() / 4, ..sized(SMALL.bytes + 48 * files.len()) }
            }
            Self::FindBlockers(find) => {
                Profile { bytes: listing(&find.among), effort: GROUP_EFFORT, level: Level::EXACT_COUNTS }
            }
            Self::LimitBacklog(_) => Profile { level: Level::EXACT_COUNTS, ..SMALL },
            Self::Restore(_, step) => {
                let bytes = postcard::to_vec(step).expect("writing to memory cannot fail").len();
                Profile { bytes, level: Level::ERAS, ..SMALL }
            }
            Self::WalkRestored(_) => Profile { effort: 32 * GROUP_EFFORT, level: Level::ERAS, ..SMALL },
            Self::SweepDue(found) => Profile { level: Level::VIEWS, ..sized(SMALL.bytes + 32 * found.len()) },
            Self::Cold(command) => {
                let (bytes, rows) = command.cost();
                let level = if matches!(**command, crate::cold::actions::ColdCommand::Erased(..)) {
                    Level::UNREADABLE_HISTORY
                } else {
                    Level::COLD
                };
                Profile { bytes: SMALL.bytes + bytes, effort: 1 + 2 * rows, level }
            }
            Self::EndResync(_) => Profile { level: Level::ERAS, ..SMALL },
            Self::Subscription(command) => {
                Profile { bytes: 64 + 40 * command.items(), effort: 1 + command.items() / 16, level: Level::SERVER_API }
            }
            Self::BroadcastHead(_) => Profile { effort: 4 * GROUP_EFFORT, ..SMALL },
            Self::Acknowledge(acks) => sized(48 * acks.devices.len()),
            // The receiver of a move compares its level with the source's, so rows need no level of their own.
            Self::StageRows(stage) => sized(stage.rows.iter().map(weigh).sum()),
            Self::ApplyDeliveries(batch) => {
                Profile { bytes: delivery_bytes(batch), effort: 1, level: delivery_level(batch) }
            }
            Self::AckDeliveries(settle) => sized(80 * settle.acked.len()),
            Self::SettlePushes(settle) => sized(96 * settle.pushes.len()),
            Self::Bootstrap(_)
            | Self::Sweep(_)
            | Self::ChangeSetting(_)
            | Self::Activate(_)
            | Self::CompareDigest(_)
            | Self::RegisterVolume(_)
            | Self::ReportBoot(_)
            | Self::RetireNode(_)
            | Self::AddSigningKey(_)
            | Self::RetireSigningKey(_)
            | Self::SplitRange(_)
            | Self::MergeRanges(_)
            | Self::StartMove(_)
            | Self::NoteCopied(_)
            | Self::FreezeRange(_)
            | Self::AbortMove(_)
            | Self::ReleaseRange(_)
            | Self::ForgetRows(_)
            | Self::OfferRange(_)
            | Self::InstallRange(_)
            | Self::RefuseRange(_)
            | Self::Decommission
            | Self::RemoveExpired => SMALL,
        }
    }
}

fn effort(change: &Change) -> usize {
    let events = match &change.action {
        // Its conversation's ID would cost a hash.
        Action::Send(SendMessage { to: Recipient::User(_), .. }) => return 1,
        Action::MarkRead(_) | Action::Hide(_) | Action::Clear(_) | Action::ReleaseFile(_) => return 1,
        Action::ReserveFile(_) => return 2,
        Action::ReadAll(_) => return 16 * GROUP_EFFORT,
        Action::EraseConversation(_) => return GROUP_EFFORT,
        Action::Import(import) => {
            return GROUP_EFFORT + import.messages.len() / 4 + import.files.iter().map(Vec::len).sum::<usize>();
        }
        Action::ChangeMembers(change) => change.part_users().len().max(1),
        // It notifies as many members as one head broadcast command does.
        Action::DeleteGroup(_) => 4,
        _ => 1,
    };
    events * if change.conversation().is_some_and(|id| id.kind() == ConversationKind::Group) { GROUP_EFFORT } else { 1 }
}

fn delivery_bytes(batch: &ApplyDeliveries) -> usize {
    let records = batch.records.iter().map(DeliveryRecord::weight).sum::<usize>();
    // A message is delivered in its current state, with its reactions.
    let reactions = batch.contents.iter().flat_map(MailboxKind::reactions);
    let reactions = reactions.map(|(user, reaction)| 2 + user.as_str().len() + reaction.as_str().len());
    records + batch.contents.iter().map(content_len).chain(reactions).sum::<usize>()
}

fn delivery_level(batch: &ApplyDeliveries) -> Level {
    let introductions = batch.records.iter().flat_map(DeliveryRecord::introductions);
    let of_contents = batch.contents.iter().chain(introductions).map(MailboxKind::level);
    let of_records = batch.records.iter().map(|record| match &record.kind {
        DeliveryKind::Settings(update) if update.hidden.cleared().is_some() => Level::PINS,
        DeliveryKind::Forked { .. } => Level::ERAS,
        DeliveryKind::Imported { .. } => Level::SERVER_API,
        DeliveryKind::OwnRead { .. } | DeliveryKind::MarkRead { .. } => Level::VIEWS,
        DeliveryKind::Settings(_)
        | DeliveryKind::Events { .. }
        | DeliveryKind::Read { .. }
        | DeliveryKind::Delivered { .. }
        | DeliveryKind::Withdrawn { .. } => Level::INITIAL,
    });
    of_contents.chain(of_records).max().unwrap_or(Level::INITIAL)
}
