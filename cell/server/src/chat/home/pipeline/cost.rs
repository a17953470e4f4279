//! What a client's command costs its cell, estimated before it runs.

use cell_core::INLINE_MEMBERS_MAX;
use cell_gateway::home::HomeCommand;
use cell_protocol::Command;
use cell_protocol::limits::BODY_LEN_MAX;
use cell_types::{ConversationId, ConversationKind, Cseq, UserId};

use crate::chat::home::fair_queue::Cost;
use crate::chat::home::service::Home;

/// A short direct message, which is the unit of work, is stored three times.
const COPIES_PER_UNIT: usize = 3;

/// Stored bytes that cost as much as one short message.
const BYTES_PER_UNIT: usize = 1 << 10;

/// The cost of a read, before the size of its answer is known.
pub(in crate::chat::home) const READ: Cost = Cost { work: 8, bytes: 0 };

/// Profiles that cost as much to read as one short message costs to store.
const PROFILES_PER_UNIT: u64 = 4;

/// The copies charged for any event of a large group. Its members are notified in the background, at a separate rate.
const LARGE_GROUP_COPIES: usize = 12;

/// A new member gets several rows, and may be a new user.
const NEW_MEMBER_COPIES: usize = 6;

impl Home {
    /// `None` for commands that are answered from memory, and for a search, whose steps are scheduled individually.
    pub(super) fn cost_of(&self, user: &UserId, command: &HomeCommand) -> Option<Cost> {
        let command = match command {
            HomeCommand::Acknowledge { .. } | HomeCommand::WatchAs { .. } => return None,
            HomeCommand::Admit { .. } => return Some(READ),
            HomeCommand::RegisterPush { .. } => return Some(event(Some(2), 0)),
            HomeCommand::Client(command) | HomeCommand::AsViewer(command) => command,
        };
        let mailboxes = || command.conversation().map_or(Some(2), |id| self.mailboxes(user, id));
        Some(match command {
            Command::Search { .. } => return None,
            Command::Profiles { users } => Cost { work: READ.work + users.len() as u64 / PROFILES_PER_UNIT, ..READ },
            _ if command.order() == cell_protocol::Order::Query => READ,
            Command::Send { body, .. } | Command::Edit { body, .. } => event(mailboxes(), body.as_bytes().len()),
            Command::MakeGroup { users, .. } => members(users, 0),
            Command::AddMembers { users, .. } => members(
                users,
                mailboxes().map_or(LARGE_GROUP_COPIES, |size| (size + users.len() / 2).min(INLINE_MEMBERS_MAX)),
            ),
            Command::RemoveMembers { users, .. } => {
                members(users, mailboxes().map_or(LARGE_GROUP_COPIES, |size| size.saturating_sub(users.len() / 2)))
            }
            Command::ReadAll { .. } => event(Some(INLINE_MEMBERS_MAX), 0),
            Command::Report { conversation: Ok(id), cseq, .. } => event(Some(2), self.evidence_len(*id, *cseq)),
            // No other member gets an event.
            Command::Clear { .. }
            | Command::Upload { .. }
            | Command::Read { .. }
            | Command::Release { .. }
            | Command::Hide { .. }
            | Command::Arrange { .. } => event(Some(2), 0),
            _ => event(mailboxes(), 0),
        })
    }

    /// The bytes that a report of this message stores.
    pub(super) fn evidence_len(&self, id: ConversationId, cseq: Cseq) -> usize {
        self.replica.query(|state| state.evidence_len(id, cseq, BODY_LEN_MAX)).unwrap_or(0)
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
pub(super) fn adds_data(command: &Command) -> bool {
    matches!(
        command,
        Command::Send { .. }
            | Command::Upload { .. }
            | Command::Edit { .. }
            | Command::React { on: true, .. }
            | Command::MakeGroup { .. }
            | Command::AddMembers { .. }
            | Command::ChangeRole { .. }
            | Command::SetTimer { .. }
            | Command::Block { on: true, .. }
            | Command::Pin { on: true, .. }
            | Command::Rename { .. }
            | Command::Report { .. }
            | Command::Join { .. }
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
