//! Group management. Messages are sent to a group as to any other conversation.

use cell_protocol::{Answer, Command, ErrorCode, MemberView, ReceiptView};
use cell_types::{ConversationId, Cseq, GroupHistory, MemberRole, MessageId, UserId};
use tokio::sync::oneshot;

use crate::client::{Client, closed};
use crate::error::Error;
use crate::shell::Request;

/// A page of a group's members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MembersPage {
    pub members: Vec<MemberView>,
    /// The cursor of the next page; `None` on the last.
    pub next: Option<String>,
}

/// A page of members' delivery and read receipts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReceiptsPage {
    pub receipts: Vec<ReceiptView>,
    /// The cursor of the next page; `None` on the last.
    pub next: Option<String>,
}

/// A change with a `mid` is applied at most once. After a [temporary](Error::is_temporary) error, retry it with the
/// same `mid` and the same arguments.
///
/// Later messages and changes of a group wait for the response to a change of its members or roles; a removal waits
/// only if those users are being added. If a removal is refused, the messages behind it fail.
impl Client {
    /// Creates an ID for a change.
    ///
    /// # Errors
    /// [`Error::Stopped`].
    pub async fn new_mid(&self) -> Result<MessageId, Error> {
        let (reply, mid) = oneshot::channel();
        self.request(Request::NewMid { reply }).await?;
        mid.await.map_err(|_| closed())
    }

    /// Creates a group with this user as its owner and at most 256 other members. `history` determines whether members
    /// see messages from before they joined.
    ///
    /// # Errors
    /// As for [`Self::list_messages`], and [`Error::TooLarge`].
    pub async fn make_group(
        &self,
        mid: MessageId,
        name: impl Into<String>,
        users: Vec<UserId>,
        history: GroupHistory,
    ) -> Result<ConversationId, Error> {
        match self.write(Command::MakeGroup { mid, name: name.into(), users, history }).await? {
            Answer::Made { conversation } => Ok(conversation),
            _ => Err(Error::UnexpectedAnswer),
        }
    }

    /// Adds at most 256 members to a group. Requires an admin. The call waits until earlier sends to the group have
    /// left the outbox.
    ///
    /// # Errors
    /// As for [`Self::list_messages`], and [`Error::TooLarge`].
    pub async fn add_members(
        &self,
        mid: MessageId,
        conversation: ConversationId,
        users: Vec<UserId>,
    ) -> Result<(), Error> {
        self.execute(Command::AddMembers { mid, conversation: Ok(conversation), users }).await
    }

    /// Removes at most 256 members from a group. Requires an admin.
    ///
    /// # Errors
    /// As for [`Self::list_messages`], and [`Error::TooLarge`].
    pub async fn remove_members(
        &self,
        mid: MessageId,
        conversation: ConversationId,
        users: Vec<UserId>,
    ) -> Result<(), Error> {
        self.execute(Command::RemoveMembers { mid, conversation: Ok(conversation), users }).await
    }

    /// Leaves a group, once the outbox has no more sends for it. Also succeeds if the user is not a member.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn leave(&self, mid: MessageId, conversation: ConversationId) -> Result<(), Error> {
        match self.execute(Command::Leave { mid: Some(mid), conversation: Ok(conversation) }).await {
            // The server responds with `not_found` to a user who was removed or never was a member.
            Err(Error::Refused(refusal)) if refusal.code == ErrorCode::NotFound => Ok(()),
            result => result,
        }
    }

    /// Changes a member's role. Requires the group's owner.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn change_role(
        &self,
        mid: MessageId,
        conversation: ConversationId,
        user: UserId,
        role: MemberRole,
    ) -> Result<(), Error> {
        self.execute(Command::ChangeRole { mid: Some(mid), conversation: Ok(conversation), user, role }).await
    }

    /// Makes another member the owner of a group. Only the owner may, and becomes an admin.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn transfer_ownership(
        &self,
        mid: MessageId,
        conversation: ConversationId,
        to: UserId,
    ) -> Result<(), Error> {
        self.change_role(mid, conversation, to, MemberRole::Owner).await
    }

    /// Renames a group, as an admin or the owner. Needs the [feature](Self::features) `rename`.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn rename(
        &self,
        mid: MessageId,
        conversation: ConversationId,
        name: impl Into<String>,
    ) -> Result<(), Error> {
        self.execute(Command::Rename { mid, conversation: Ok(conversation), name: name.into() }).await
    }

    /// A page of a group's members.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn members(&self, conversation: ConversationId, cursor: Option<String>) -> Result<MembersPage, Error> {
        match self.query(Command::Members { conversation: Ok(conversation), cursor }).await? {
            Answer::Members { members, next, .. } => Ok(MembersPage { members, next }),
            _ => Err(Error::UnexpectedAnswer),
        }
    }

    /// Returns a page of the members' delivery and read receipts for one message of a group.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn receipts(
        &self,
        conversation: ConversationId,
        cseq: Cseq,
        cursor: Option<String>,
    ) -> Result<ReceiptsPage, Error> {
        match self.query(Command::Receipts { conversation: Ok(conversation), cseq, cursor }).await? {
            Answer::Receipts { receipts, next, .. } => Ok(ReceiptsPage { receipts, next }),
            _ => Err(Error::UnexpectedAnswer),
        }
    }
}
