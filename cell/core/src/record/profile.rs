//! Each command's size, cost and feature level, in one match without a default arm.

use cell_types::{ConversationId, ConversationKind, Level, MemberRole, UserId};

use super::{ApplyDeliveries, Command, DeliveryKind, DeliveryRecord, FileCommand, Recipient, content_len};
use super::{ErasureCommand, Write};
use crate::stored::MailboxKind;
use crate::transfer::weigh;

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
        self.profile().level
    }

    /// Inlined, so that each caller computes only its own field.
    #[inline(always)]
    fn profile(&self) -> Profile {
        let in_conversation = |id: ConversationId, bytes: usize| {
            let effort = if id.kind() == ConversationKind::Group { GROUP_EFFORT } else { 1 };
            Profile { bytes: SMALL.bytes + bytes, effort, ..SMALL }
        };
        let sized = |bytes: usize| Profile { bytes, ..SMALL };
        let listing = |users: &[UserId]| 64 + users.iter().map(|user| 32 + user.as_str().len()).sum::<usize>();
        match self {
            Self::Send(send) => {
                let bytes = send.sender.as_str().len() + send.body.as_bytes().len();
                match send.to {
                    Recipient::Conversation(id) => in_conversation(id, bytes),
                    Recipient::User(_) => sized(SMALL.bytes + bytes),
                }
            }
            Self::Post(post) => {
                let replacement =
                    if let super::Verdict::Replace(body) = &post.verdict { body.as_bytes().len() } else { 0 };
                let send = &post.message;
                let bytes = send.sender.as_str().len()
                    + send.body.as_bytes().len()
                    + replacement
                    + 16 * post.files.len()
                    + if post.push == cell_types::PushChoice::Usual { 0 } else { 2_048 };
                let profile = match send.to {
                    Recipient::Conversation(id) => in_conversation(id, bytes),
                    Recipient::User(_) => sized(SMALL.bytes + bytes),
                };
                Profile { level: Level::TAGGED_RECORDS, ..profile }
            }
            Self::Amend(amend) => {
                in_conversation(amend.conversation, amend.change.body().map_or(0, |body| body.as_bytes().len()))
            }
            Self::SetTimer(set) => in_conversation(set.conversation, 0),
            Self::Identified(identified) => {
                let profile = match (&identified.write, identified.write.conversation()) {
                    (Write::ReadAll(_), _) => Profile { effort: 16 * GROUP_EFFORT, ..SMALL },
                    (_, conversation) => conversation.map_or(SMALL, |id| in_conversation(id, 0)),
                };
                Profile { level: Level::VIEWS, ..profile }
            }
            Self::Pin(pin) => Profile { level: Level::PINS, ..in_conversation(pin.conversation, 0) },
            Self::Rename(rename) => {
                Profile { level: Level::PINS, ..in_conversation(rename.conversation, rename.name.len()) }
            }
            Self::Clear(_) => Profile { level: Level::PINS, ..SMALL },
            Self::MakeGroup(make) => Profile { bytes: listing(&make.users), effort: GROUP_EFFORT, ..SMALL },
            Self::ChangeMembers(change) => Profile {
                bytes: listing(&change.users),
                effort: GROUP_EFFORT * change.part_users().len().max(1),
                level: if change.role == Some(MemberRole::Owner) { Level::PINS } else { Level::INITIAL },
            },
            Self::MakeGroupWithout(make, left_out) => Profile {
                bytes: listing(&make.users) + listing(left_out),
                effort: GROUP_EFFORT,
                level: Level::EXACT_COUNTS,
            },
            Self::AddWithout(add, left_out) => Profile {
                bytes: listing(&add.users) + listing(left_out),
                effort: GROUP_EFFORT * add.part_users().len().max(1),
                level: Level::EXACT_COUNTS,
            },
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
                let level = if matches!(**command, super::ColdCommand::Erased(..)) {
                    Level::UNREADABLE_HISTORY
                } else {
                    Level::COLD
                };
                Profile { bytes: SMALL.bytes + bytes, effort: 1 + 2 * rows, level }
            }
            Self::EndResync(_) => Profile { level: Level::ERAS, ..SMALL },
            Self::Import(import) => Profile {
                bytes: import.weight(),
                effort: GROUP_EFFORT + import.messages.len() / 4,
                level: Level::SERVER_API,
            },
            Self::Subscription(command) => {
                Profile { bytes: 64 + 40 * command.items(), effort: 1 + command.items() / 16, level: Level::SERVER_API }
            }
            Self::Account(account) => Profile { bytes: account.weight(), level: account.level(), ..SMALL },
            Self::Conversation(command) => {
                let each = in_conversation(command.conversation(), command.bytes());
                Profile { effort: each.effort * command.events(), level: command.level(), ..each }
            }
            Self::File(command) => file_profile(command),
            Self::Erasure(command) => erasure_profile(command),
            Self::EraseConversation(_) => Profile { effort: GROUP_EFFORT, ..SMALL },
            Self::BroadcastHead(_) => Profile { effort: 4 * GROUP_EFFORT, ..SMALL },
            Self::Acknowledge(acks) => sized(48 * acks.devices.len()),
            // The receiver of a move compares its level with the source's, so rows need no level of their own.
            Self::StageRows(stage) => sized(stage.rows.iter().map(weigh).sum()),
            Self::ApplyDeliveries(batch) => {
                Profile { bytes: delivery_bytes(batch), effort: 1, level: delivery_level(batch) }
            }
            Self::AckDeliveries(settle) => sized(80 * settle.acked.len()),
            Self::RegisterPush(register) => Profile {
                level: register.level(),
                ..sized(64 + register.registration.as_ref().map_or(0, |new| new.token.len()))
            },
            Self::SettlePushes(settle) => sized(96 * settle.pushes.len()),
            Self::Bootstrap(_)
            | Self::MarkRead(_)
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
            | Self::ReplayPushes(_)
            | Self::Block(_)
            | Self::Hide(_)
            | Self::Arrange(_)
            | Self::RevokeTokens(_)
            | Self::ForgetConversation(_)
            | Self::EraseUser(_)
            | Self::RemoveExpired
            | Self::ShowPresence(_) => SMALL,
        }
    }
}

fn file_profile(command: &FileCommand) -> Profile {
    let (bytes, effort) = match command {
        FileCommand::Reserve(reserve) => (2 * SMALL.bytes + reserve.name.as_str().len(), 2),
        FileCommand::Complete { .. } | FileCommand::Release { .. } => (2 * SMALL.bytes, 1),
        FileCommand::Import(import, files) => {
            let files: usize = files.iter().map(Vec::len).sum();
            (import.weight() + 16 * files, GROUP_EFFORT + import.messages.len() / 4 + files)
        }
        FileCommand::Forget(files) => (SMALL.bytes + 48 * files.len(), 1 + files.len() / 4),
    };
    let level = match command {
        FileCommand::Complete { content, .. } => content.media_type.level(),
        FileCommand::Release { .. } => Level::MEDIA,
        FileCommand::Reserve(_) | FileCommand::Import(..) | FileCommand::Forget(_) => Level::ATTACHMENTS,
    };
    Profile { bytes, effort, level }
}

fn erasure_profile(command: &ErasureCommand) -> Profile {
    let (bytes, effort) = match command {
        ErasureCommand::Import(import, files, _) => {
            let files: usize = files.iter().map(Vec::len).sum();
            (import.weight() + 16 * files, GROUP_EFFORT + import.messages.len() / 4 + files)
        }
        ErasureCommand::RepeatInConversation(..) => (SMALL.bytes, GROUP_EFFORT),
        ErasureCommand::WithoutSealed(..) => {
            return Profile { effort: GROUP_EFFORT, level: Level::UNREADABLE_HISTORY, ..SMALL };
        }
        ErasureCommand::Fence(..) | ErasureCommand::RepeatAtHome(..) => (SMALL.bytes, 1),
    };
    Profile { bytes, effort, level: Level::ACCOUNT_RECORDS }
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
