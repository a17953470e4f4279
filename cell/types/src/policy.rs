//! What a member's clients may do in a conversation. The state machine enforces it, and a client can ask beforehand.
//!
//! Membership and blocks are checked first, and bind the backend too. Nothing here binds the backend.

use crate::rules::Adders;
use crate::{MemberRole, Rules};

/// Something that a role, a rule or a restriction can forbid. Reading, personal settings and reports are always allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Deed {
    Send,
    Upload,
    Edit,
    React,
    /// A message for all members. Only an admin can delete those of others.
    Delete,
    Typing,
    Signal,
    Rename,
    Pin,
    Timer,
    Add,
    /// A member of a lower role.
    Remove,
    Role,
    Leave,
    /// Members and their read positions.
    List,
}

/// Everything that decides what one member may do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Situation {
    pub rules: Rules,
    /// `None` in a direct conversation, which both users manage.
    pub role: Option<MemberRole>,
    pub frozen: bool,
    pub silenced: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Denial {
    Role,
    /// With the text for the user.
    Rule(&'static str),
    Frozen,
    Silenced,
}

impl Situation {
    pub fn denial(self, deed: Deed) -> Option<Denial> {
        let (is_stopped_by_freeze, is_stopped_by_silence) = match deed {
            // These show the user's input to others.
            Deed::Send
            | Deed::Upload
            | Deed::Edit
            | Deed::React
            | Deed::Typing
            | Deed::Signal
            | Deed::Rename
            | Deed::Pin
            | Deed::Timer
            | Deed::Add => (true, true),
            Deed::Delete | Deed::Remove | Deed::Role => (true, false),
            Deed::Leave | Deed::List => (false, false),
        };
        self.by_role_and_rules(deed)
            .or((self.frozen && is_stopped_by_freeze).then_some(Denial::Frozen))
            .or((self.silenced && is_stopped_by_silence).then_some(Denial::Silenced))
    }

    fn by_role_and_rules(self, deed: Deed) -> Option<Denial> {
        let (rules, role) = (self.rules, self.role.unwrap_or(MemberRole::Owner));
        let rule = |allows: bool, text| (!allows).then_some(Denial::Rule(text));
        let at_least = |least| (role < least).then_some(Denial::Role);
        let sending = rule(rules.send.admits(role), "only admins may send in this conversation");
        let listing = rule(rules.members.admits(role), "only admins may list the members of this group");
        match deed {
            Deed::Send | Deed::Upload | Deed::Signal => sending,
            Deed::Edit => sending.or(rule(rules.edit, "messages cannot be edited in this conversation")),
            Deed::React => None,
            Deed::Delete => rule(rules.delete, "messages cannot be deleted in this conversation"),
            // It would name a member.
            Deed::Typing => sending.or(listing),
            Deed::Rename | Deed::Pin | Deed::Remove => at_least(MemberRole::Admin),
            Deed::Timer => {
                at_least(MemberRole::Admin).or(rule(rules.timer, "this conversation's timer cannot be changed"))
            }
            Deed::Add => match rules.add {
                Adders::Member => None,
                Adders::Admin => at_least(MemberRole::Admin),
                Adders::Nobody => Some(Denial::Rule("only the application can add members to this group")),
            },
            Deed::Role => at_least(MemberRole::Owner),
            Deed::Leave => rule(rules.leave, "members may not leave this group"),
            Deed::List => listing,
        }
    }
}
