//! Builds changes in few words.

use cell_types::{Body, ConversationId, Cseq, FileId, MemberChange, MemberRole, MessageId, UserId};

use super::test_cell::user;
use crate::record::*;

pub(crate) fn client(user: UserId, action: impl Into<Action>) -> Change {
    Change::new(Actor::User(user), action)
}

pub(crate) fn backend(action: impl Into<Action>) -> Change {
    Change::new(Actor::Backend(None), action)
}

pub(crate) fn backend_for(user: UserId, action: impl Into<Action>) -> Change {
    Change::new(Actor::Backend(Some(user)), action)
}

pub(crate) fn administrator(action: impl Into<Action>) -> Change {
    Change::new(Actor::Administrator, action)
}

/// A message with its sender.
#[derive(Debug, Clone)]
pub(crate) struct Sending {
    pub(crate) sender: UserId,
    pub(crate) to: Recipient,
    pub(crate) mid: MessageId,
    pub(crate) body: Body,
    pub(crate) after: Option<MessageId>,
    pub(crate) re: Option<Cseq>,
    pub(crate) files: Vec<FileId>,
}

impl Sending {
    pub(crate) fn by_backend(self) -> Change {
        backend_for(self.sender.clone(), self.message())
    }

    pub(crate) fn by_system(self) -> Change {
        backend_for(self.sender.clone(), SendMessage { is_system: true, ..self.message() })
    }

    fn message(self) -> SendMessage {
        let Self { to, mid, body, after, re, files, .. } = self;
        SendMessage { after, re, files, ..SendMessage::new(to, mid, body) }
    }
}

impl From<Sending> for Change {
    fn from(sending: Sending) -> Self {
        client(sending.sender.clone(), sending.message())
    }
}

/// A change of members with the user who asks for it.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Membership {
    pub(crate) by: UserId,
    pub(crate) conversation: ConversationId,
    pub(crate) mid: Option<MessageId>,
    pub(crate) change: MemberChange,
    pub(crate) users: Vec<UserId>,
    pub(crate) part: u32,
    pub(crate) role: Option<MemberRole>,
}

impl Membership {
    pub(crate) fn without(self, left_out: Vec<UserId>) -> Change {
        let Self { by, conversation, mid, change, users, part, role } = self;
        client(by, ChangeMembers { part, role, left_out, ..ChangeMembers::new(conversation, mid, change, users) })
    }

    pub(crate) fn next_part(self) -> Option<Self> {
        let all = ChangeMembers {
            part: self.part,
            ..ChangeMembers::new(self.conversation, self.mid, self.change, self.users.clone())
        };
        all.next_part().map(|next| Self { part: next.part, ..self })
    }
}

impl From<Membership> for Change {
    fn from(membership: Membership) -> Self {
        membership.without(Vec::new())
    }
}

/// A change of roles makes the users admins.
pub(crate) fn members(by: &str, conversation: ConversationId, change: MemberChange, of: &[&str]) -> Membership {
    let role = (change == MemberChange::Role).then_some(MemberRole::Admin);
    let users = of.iter().map(|name| user(name)).collect();
    Membership { by: user(by), conversation, mid: None, change, users, part: 0, role }
}

macro_rules! into_command {
    ($($change:path: $($name:ident),+;)+) => {$($(
        impl From<$name> for Command {
            fn from(action: $name) -> Self {
                $change(action).into()
            }
        }
    )+)+};
}
into_command! {
    Change::from: Sending, Membership;
    backend: Import;
    administrator: Account, RevokeTokens, FenceUser, EraseConversation, ForgetConversation, EraseUser, ReplayPushes;
}
