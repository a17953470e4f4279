//! The groups of the fake server's one user.

use std::collections::BTreeMap;

use cell_client::{ConversationId, Cseq, ErrorCode, MemberRole, MemberView, ReceiptView, Timestamp, UserId};
use cell_protocol::{Answer, Command};

use super::user;

/// The number of members per page.
const PAGE: usize = 2;

/// Each group with its members, in the order in which they joined.
#[derive(Debug, Default)]
pub(crate) struct Groups(pub BTreeMap<ConversationId, Vec<UserId>>);

impl Groups {
    /// Handles every command except sends.
    pub(super) fn answer(&mut self, command: Command) -> Result<Answer, ErrorCode> {
        let conversation = match &command {
            Command::MakeGroup { mid, .. } => ConversationId::group(&user("alice"), *mid),
            Command::AddMembers { conversation, .. }
            | Command::RemoveMembers { conversation, .. }
            | Command::Leave { conversation, .. }
            | Command::Members { conversation, .. }
            | Command::Receipts { conversation, .. } => conversation.map_err(|_| ErrorCode::NotFound)?,
            Command::Pin { .. } | Command::Rename { .. } | Command::Clear { .. } | Command::ChangeRole { .. } => {
                return Ok(Answer::Done);
            }
            Command::Pins { conversation: Ok(conversation) } => {
                return Ok(Answer::Pins { conversation: *conversation, pins: vec![Cseq::new(2), Cseq::new(5)] });
            }
            _ => return Ok(Answer::Pong { now: Timestamp::from_millis(1) }),
        };
        if let Command::MakeGroup { users, .. } = command {
            self.0.entry(conversation).or_insert_with(|| [vec![user("alice")], users].concat());
            return Ok(Answer::Made { conversation });
        }
        let members = self.0.get_mut(&conversation).ok_or(ErrorCode::NotFound)?;
        match command {
            Command::AddMembers { users, .. } => members.extend(users),
            Command::RemoveMembers { users, .. } => members.retain(|member| !users.contains(member)),
            Command::Leave { .. } => drop(self.0.remove(&conversation)),
            Command::Receipts { cseq, .. } => {
                let receipt = |user: &UserId| ReceiptView { user: user.clone(), read: cseq, delivered: cseq };
                return Ok(Answer::Receipts {
                    conversation,
                    receipts: members.iter().map(receipt).collect(),
                    next: None,
                });
            }
            Command::Members { cursor, .. } => {
                let from = cursor.map_or(0, |cursor| cursor.parse().expect("a cursor of this server"));
                let view = |user: &UserId| MemberView { user: user.clone(), role: MemberRole::Member };
                let next = (from + PAGE < members.len()).then(|| (from + PAGE).to_string());
                let members = members.iter().skip(from).take(PAGE).map(view).collect();
                return Ok(Answer::Members { conversation, members, next });
            }
            _ => {}
        }
        Ok(Answer::Done)
    }
}
