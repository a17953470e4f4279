//! The one command for everything that a user, the backend or an administrator asks for, whichever transport carried it.

use cell_types::backend::HookType;
use cell_types::{Body, ConversationId, MemberChange, MessageId, PlacementKey, UserId, tagged};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::actor::Actor;
use crate::files::actions::{ReleaseFile, ReserveFile};
use crate::groups::actions::{ChangeMembers, DeleteGroup, Join, MakeGroup};
use crate::messages::actions::{
    Amend, AmendKind, Annotate, EndStream, MarkRead, OpenDirect, Pin, Report, Resolve, Restrict, SendMessage, SetTimer,
    Silence, Update,
};
use crate::messages::import_batch::Import;
use crate::users::actions::account::{Account, AccountChange};
use crate::users::actions::administration::{
    EraseConversation, EraseUser, FenceUser, ForgetConversation, RevokeTokens,
};
use crate::users::actions::push::{RegisterPush, ReplayPushes};
use crate::users::actions::settings::{Arrange, Block, Clear, Hide, ReadAll, ShowPresence};

/// Every change is harmless to repeat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    pub actor: Actor,
    pub action: Action,
    /// Applies the change at most once, so that a late retry does not undo a later one. Actions that always need a `mid` have
    /// their own.
    pub mid: Option<MessageId>,
    /// `apply` cannot read permissions or call the before-send hook, so the leader puts their result here.
    pub verdict: Verdict,
    /// The change is denied if it would start a direct conversation.
    pub must_exist: bool,
}

tagged!(Change { actor, action; 1 mid, 2 verdict, 3 must_exist });

impl Serialize for Change {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        tagged::serialize(self, serializer)
    }
}

impl<'de> Deserialize<'de> for Change {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        tagged::deserialize(deserializer)
    }
}

macro_rules! actions {
    ($($variant:ident($type:ty),)+) => {
        /// Variants are only appended.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        pub enum Action {
            $($variant(#[serde(with = "cell_types::tagged")] $type),)+
        }

        $(impl From<$type> for Action {
            fn from(action: $type) -> Self {
                Self::$variant(action)
            }
        })+
    };
}

actions! {
    Send(SendMessage),
    Amend(Amend),
    Annotate(Annotate),
    EndStream(EndStream),
    MarkRead(MarkRead),
    Pin(Pin),
    SetTimer(SetTimer),
    Report(Report),
    Resolve(Resolve),
    Restrict(Restrict),
    Silence(Silence),
    OpenDirect(OpenDirect),
    Update(Update),
    Import(Import),
    MakeGroup(MakeGroup),
    ChangeMembers(ChangeMembers),
    Join(Join),
    DeleteGroup(DeleteGroup),
    ReserveFile(ReserveFile),
    ReleaseFile(ReleaseFile),
    Block(Block),
    Hide(Hide),
    Clear(Clear),
    Arrange(Arrange),
    ReadAll(ReadAll),
    ShowPresence(ShowPresence),
    RegisterPush(RegisterPush),
    ReplayPushes(ReplayPushes),
    Account(Account),
    RevokeTokens(RevokeTokens),
    FenceUser(FenceUser),
    EraseConversation(EraseConversation),
    ForgetConversation(ForgetConversation),
    EraseUser(EraseUser),
}

/// What the leader has decided about a change. A repeat gets its first answer whatever the verdict is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    #[default]
    Allow,
    /// This body is stored. Repeats are compared with the original.
    Replace(Body),
    /// The change gets [`crate::Rejection::Vetoed`], unless it is refused for another reason.
    Refuse,
}

/// Where a change runs.
enum Place<'a> {
    Conversation(ConversationId),
    User(&'a UserId),
    AnyCell,
}

impl Change {
    pub fn new(actor: Actor, action: impl Into<Action>) -> Self {
        Self { actor, action: action.into(), mid: None, verdict: Verdict::Allow, must_exist: false }
    }

    /// The conversation whose home executes it.
    pub fn conversation(&self) -> Option<ConversationId> {
        if let Place::Conversation(id) = self.place() { Some(id) } else { None }
    }

    /// The key whose owner executes it. `None` if any cell does.
    pub fn home(&self) -> Option<PlacementKey> {
        match self.place() {
            Place::Conversation(id) => Some(id.home()),
            Place::User(user) => Some(user.placement()),
            Place::AnyCell => None,
        }
    }

    /// An action that lacks the user whom it needs is refused by any cell.
    fn place(&self) -> Place<'_> {
        let user = self.actor.user();
        let id = match &self.action {
            Action::Send(SendMessage { to, .. }) | Action::ReserveFile(ReserveFile { to, .. }) => {
                user.map(|user| to.conversation(user))
            }
            Action::Block(block) => user.map(|user| ConversationId::direct(user, &block.user)),
            Action::OpenDirect(open) => Some(open.conversation()),
            Action::MakeGroup(make) => Some(make.conversation(user)),
            Action::Amend(Amend { conversation, .. })
            | Action::Annotate(Annotate { conversation, .. })
            | Action::EndStream(EndStream { conversation, .. })
            | Action::MarkRead(MarkRead { conversation, .. })
            | Action::Pin(Pin { conversation, .. })
            | Action::SetTimer(SetTimer { conversation, .. })
            | Action::Report(Report { conversation, .. })
            | Action::Resolve(Resolve { conversation, .. })
            | Action::Restrict(Restrict { conversation, .. })
            | Action::Silence(Silence { conversation, .. })
            | Action::Update(Update { conversation, .. })
            | Action::Import(Import { conversation, .. })
            | Action::ChangeMembers(ChangeMembers { conversation, .. })
            | Action::Join(Join { conversation, .. })
            | Action::DeleteGroup(DeleteGroup { conversation, .. })
            | Action::ReleaseFile(ReleaseFile { conversation, .. })
            | Action::Hide(Hide { conversation, .. })
            | Action::Clear(Clear { conversation, .. })
            | Action::EraseConversation(EraseConversation { conversation, .. }) => Some(*conversation),
            Action::Arrange(_) | Action::ReadAll(_) | Action::ShowPresence(_) | Action::RegisterPush(_) => {
                return user.map_or(Place::AnyCell, Place::User);
            }
            Action::ReplayPushes(ReplayPushes { user, .. })
            | Action::Account(Account { user, .. })
            | Action::RevokeTokens(RevokeTokens { user, .. })
            | Action::ForgetConversation(ForgetConversation { user, .. })
            | Action::EraseUser(EraseUser { user, .. }) => return Place::User(user),
            Action::FenceUser(_) => None,
        };
        id.map_or(Place::AnyCell, Place::Conversation)
    }

    /// The body that it stores, if it is a send or an edit. A refused change stores none.
    pub fn stored_body(&self) -> Option<&Body> {
        let own = match &self.action {
            Action::Send(send) => &send.body,
            Action::Amend(amend) => amend.change.body()?,
            _ => return None,
        };
        match &self.verdict {
            Verdict::Allow => Some(own),
            Verdict::Replace(replacement) => Some(replacement),
            Verdict::Refuse => None,
        }
    }
}

impl Action {
    /// Whether a cell with a full disk refuses it. Reading, deleting, leaving and moderating stay possible.
    pub fn adds_data(&self) -> bool {
        match self {
            Self::Send(_)
            | Self::SetTimer(_)
            | Self::Report(_)
            | Self::OpenDirect(_)
            | Self::Update(_)
            | Self::Import(_)
            | Self::MakeGroup(_)
            | Self::Join(_)
            | Self::ReserveFile(_) => true,
            Self::Amend(Amend { change: AmendKind::React { on, .. }, .. })
            | Self::Pin(Pin { on, .. })
            | Self::Block(Block { on, .. }) => *on,
            Self::Amend(amend) => amend.change != AmendKind::Delete,
            Self::Annotate(annotate) => annotate.meta.is_some(),
            Self::ChangeMembers(change) => matches!(change.change, MemberChange::Add | MemberChange::Role),
            Self::Account(account) => matches!(account.change, AccountChange::SetProfile(_)),
            Self::EndStream(_)
            | Self::MarkRead(_)
            | Self::Resolve(_)
            | Self::Restrict(_)
            | Self::Silence(_)
            | Self::DeleteGroup(_)
            | Self::ReleaseFile(_)
            | Self::Hide(_)
            | Self::Clear(_)
            | Self::Arrange(_)
            | Self::ReadAll(_)
            | Self::ShowPresence(_)
            | Self::RegisterPush(_)
            | Self::ReplayPushes(_)
            | Self::RevokeTokens(_)
            | Self::FenceUser(_)
            | Self::EraseConversation(_)
            | Self::ForgetConversation(_)
            | Self::EraseUser(_) => false,
        }
    }

    /// Whether it sets a rule that [`cell_types::Level::POLICY`] added.
    pub fn sets_later_rule(&self) -> bool {
        matches!(self, Self::Update(Update { attributes, .. }) | Self::OpenDirect(OpenDirect { attributes, .. }) | Self::MakeGroup(MakeGroup { attributes, .. })
            if attributes.rules.needs_policy_level())
    }

    /// The type under which the before-send hook sees a client's action.
    pub const fn hook_type(&self) -> Option<HookType> {
        Some(match self {
            Self::Send(_) => HookType::Send,
            Self::Amend(Amend { change: AmendKind::Edit { .. }, .. }) => HookType::Edit,
            Self::Amend(Amend { change: AmendKind::React { on: true, .. }, .. }) => HookType::React,
            Self::MakeGroup(_) => HookType::Mk,
            Self::ChangeMembers(ChangeMembers { change: MemberChange::Add, .. }) => HookType::Add,
            Self::Update(_) => HookType::Rename,
            Self::ReserveFile(_) => HookType::Upload,
            Self::Join(_) => HookType::Join,
            _ => return None,
        })
    }
}
