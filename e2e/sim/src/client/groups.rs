//! A simulated user's group actions: creating groups, adding and removing members, and leaving.

use cell_client::{GroupHistory, MemberRole};
use cell_protocol::Command;
use cell_types::{ConversationId, ConversationKind, UserId};
use rand::RngExt;
use rand::seq::IndexedRandom;

use super::device::Device;

impl Device {
    /// A random group that this user is a member of, according to the device.
    pub(super) fn random_group(&mut self) -> Option<ConversationId> {
        let groups: Vec<_> = self.heads.keys().filter(|id| id.kind() == ConversationKind::Group).copied().collect();
        groups.choose(&mut self.random).copied()
    }

    /// Creates a group or changes its members. Many of these commands are rejected for lack of permission.
    pub(super) fn manage_group(&mut self) {
        let mid = self.session.new_mid(self.now());
        let known = if self.random.random_bool(0.7) { self.random_group() } else { None };
        let contact = self.random_contact();
        let command = match (known, self.random.random_range(0..10)) {
            (None, _) => {
                let count = self.random.random_range(1..=self.setup.contacts.len());
                let users = (0..count).map(|_| self.random_contact()).collect();
                let history = if self.random.random_bool(0.5) { GroupHistory::All } else { GroupHistory::Join };
                Command::MakeGroup { mid, name: "friends".to_owned(), users, history }
            }
            (Some(id), 0..4) => Command::AddMembers { mid, conversation: Ok(id), users: vec![contact] },
            (Some(id), 4..7) => Command::RemoveMembers { mid, conversation: Ok(id), users: vec![contact] },
            (Some(id), 7) => {
                Command::ChangeRole { mid: Some(mid), conversation: Ok(id), user: contact, role: MemberRole::Admin }
            }
            // The creator never leaves, because the final check needs one mailbox with all of the group's events.
            (Some(id), 8) if !self.setup.checks.has_created(&self.setup.user, id) => {
                Command::Leave { mid: Some(mid), conversation: Ok(id) }
            }
            (Some(id), _) => Command::Members { conversation: Ok(id), cursor: None },
        };
        self.query(command);
    }

    pub(super) fn random_contact(&mut self) -> UserId {
        self.setup.contacts.choose(&mut self.random).expect("a world has people").clone()
    }
}
