//! What a client's command costs its cell, estimated before it runs.

use cell_core::INLINE_MEMBERS_MAX;
use cell_gateway::home::{HomeCommand, HomeTarget};
use cell_protocol::Command;
use cell_types::{ConversationId, ConversationKind, UserId};

use super::fair_queue::Cost;
use super::service::Home;

/// A short direct message, which is the unit of work, is stored three times.
const COPIES_PER_UNIT: usize = 3;

/// Stored bytes that cost as much as one short message.
const BYTES_PER_UNIT: usize = 1 << 10;

/// The cost of a read, before the size of its answer is known.
pub(super) const READ: Cost = Cost { work: 8, bytes: 0 };

/// Profiles that cost as much to read as one short message costs to store.
const PROFILES_PER_UNIT: u64 = 4;

/// The copies charged for any event of a large group. Its members are notified in the background, at a separate rate.
const LARGE_GROUP_COPIES: usize = 12;

/// A new member gets several rows, and may be a new user.
const NEW_MEMBER_COPIES: usize = 6;

impl Home {
    /// `None` for commands that are answered from memory, and for a search, whose steps are scheduled individually.
    pub(super) fn cost_of(&self, user: &UserId, command: &HomeCommand) -> Option<Cost> {
        let event = |conversation, len| event(self.mailboxes(user, conversation), len);
        Some(match command {
            HomeCommand::Acknowledge { .. } | HomeCommand::WatchAs { .. } => return None,
            HomeCommand::Operation(Command::Search { .. }) => return None,
            HomeCommand::Send { to: HomeTarget::User(_), body, .. }
            | HomeCommand::SendFiles { to: HomeTarget::User(_), body, .. } => {
                self::event(Some(2), body.as_bytes().len())
            }
            HomeCommand::Send { to: HomeTarget::Conversation(conversation), body, .. }
            | HomeCommand::SendFiles { to: HomeTarget::Conversation(conversation), body, .. }
            | HomeCommand::Edit { conversation, body, .. } => event(*conversation, body.as_bytes().len()),
            HomeCommand::Delete { conversation, .. }
            | HomeCommand::React { conversation, .. }
            | HomeCommand::SetTimer { conversation, .. }
            | HomeCommand::Leave { conversation, .. }
            | HomeCommand::ChangeRole { conversation, .. } => event(*conversation, 0),
            HomeCommand::MakeGroup { users, .. } => members(users, 0),
            HomeCommand::AddMembers { conversation, users, .. } => {
                let size = self.mailboxes(user, *conversation).map(|size| size + users.len() / 2);
                members(users, size.map_or(LARGE_GROUP_COPIES, |size| size.min(INLINE_MEMBERS_MAX)))
            }
            HomeCommand::RemoveMembers { conversation, users, .. } => {
                let size = self.mailboxes(user, *conversation).map(|size| size.saturating_sub(users.len() / 2));
                members(users, size.unwrap_or(LARGE_GROUP_COPIES))
            }
            HomeCommand::History { .. }
            | HomeCommand::Conversations { .. }
            | HomeCommand::Members { .. }
            | HomeCommand::Receipts { .. }
            | HomeCommand::Admit { .. }
            | HomeCommand::Operation(Command::Pins { .. } | Command::Download { .. }) => READ,
            HomeCommand::Operation(Command::Profiles { users }) => {
                Cost { work: READ.work + users.len() as u64 / PROFILES_PER_UNIT, ..READ }
            }
            HomeCommand::Operation(Command::Clear { .. } | Command::Report { .. } | Command::Upload { .. })
            | HomeCommand::Read { .. }
            | HomeCommand::RegisterPush { .. }
            | HomeCommand::Block { .. }
            | HomeCommand::Hide { .. }
            | HomeCommand::Arrange { .. }
            | HomeCommand::ShowPresence { .. } => self::event(Some(2), 0),
            HomeCommand::Operation(operation) => operation.conversation().map_or(READ, |id| event(id, 0)),
        })
    }

    /// How many mailboxes get a user's event. `None` in a large group.
    fn mailboxes(&self, user: &UserId, id: ConversationId) -> Option<usize> {
        if id.kind() == ConversationKind::Direct {
            return Some(2);
        }
        let known = self.replica.query(|state| state.mailboxes_for(user, id)).flatten();
        Some(known.unwrap_or(1)).filter(|mailboxes| *mailboxes > 0)
    }
}

/// Whether a cell with a full disk refuses the command. Reading, deleting and leaving stay possible.
pub(super) fn adds_data(command: &HomeCommand) -> bool {
    matches!(
        command,
        HomeCommand::Send { .. }
            | HomeCommand::SendFiles { .. }
            | HomeCommand::Operation(Command::Upload { .. })
            | HomeCommand::Edit { .. }
            | HomeCommand::React { on: true, .. }
            | HomeCommand::MakeGroup { .. }
            | HomeCommand::AddMembers { .. }
            | HomeCommand::ChangeRole { .. }
            | HomeCommand::SetTimer { .. }
            | HomeCommand::Block { on: true, .. }
            | HomeCommand::Operation(Command::Pin { on: true, .. } | Command::Rename { .. } | Command::Report { .. })
    )
}

/// The cost of an event with a body of `len` bytes, in its conversation and in the mailboxes.
fn event(mailboxes: Option<usize>, len: usize) -> Cost {
    let (entries, bodies) = mailboxes.map_or((LARGE_GROUP_COPIES, 1), |mailboxes| (mailboxes + 1, mailboxes + 1));
    Cost { work: (entries.div_ceil(COPIES_PER_UNIT) + bodies * len / BYTES_PER_UNIT) as u64, bytes: len }
}

/// The cost of users who join or leave. Each of them is an event for `mailboxes` mailboxes.
fn members(users: &[UserId], mailboxes: usize) -> Cost {
    let work = (users.len().max(1) * (NEW_MEMBER_COPIES + mailboxes)).div_ceil(COPIES_PER_UNIT);
    Cost { work: work as u64, bytes: users.iter().map(|user| user.as_str().len()).sum() }
}
