//! One leader's part in revoking, exporting or erasing a user. The admin port and the server API both call this module,
//! and [`cell_admin::Users`] describes each call.

use std::sync::Arc;

use cell_admin::users::{
    Counterpart, DeadPush, ErasedConversation, ErasedPart, Page, Remainder, SearchResults, Undelivered,
    UserConversation, UserDetails,
};
use cell_api::model;
use cell_backup::{Note, NoteKind};
use cell_core::record::{
    EraseConversation, EraseUser, ErasedUpto, ErasureCommand, ForgetConversation, ReplayPushes, RevokeTokens,
};
use cell_core::stored::{Message, Profile, ProfileFields};
use cell_core::view::OwnSettings;
use cell_core::{Attachment, Command, Erased, Rejection, Reply, SentMessages, State};
use cell_gateway::token::CLOCK_SKEW_MAX;
use cell_raft::{Replica, Unavailable};
use cell_types::{ConversationId, Cseq, DeviceId, FileInfo, Level, PlacementKey, Timestamp, UserId};
use serde_json::{Value, json};

use crate::chat::home::{Home, convert};
use crate::durability::backup::{Backups, Refused};
use crate::durability::cold;

/// Messages per page, the same as for clients.
const PAGE_LEN: usize = cell_protocol::limits::HISTORY_LIMIT_MAX as usize;

/// A message on the admin port must stay below 4 MiB.
const PAGE_BYTES_MAX: usize = 512 << 10;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    #[error(transparent)]
    Cold(cold::Error),
    #[error(transparent)]
    Rejected(#[from] Rejection),
    /// `chatctl` recognizes this by its first four words.
    #[error("the change took effect, but a restore could undo it, because its note is not in the backup store ({0})")]
    NoteMissing(Refused),
    #[error("the user's home cell did not answer: {0}")]
    Home(cell_protocol::Failure),
    #[error("unexpected reply from the cell: {0:?}")]
    Unexpected(Box<Reply>),
}

impl From<cold::Error> for Error {
    fn from(error: cold::Error) -> Self {
        if let cold::Error::Unavailable(error) = error { Self::Unavailable(error) } else { Self::Cold(error) }
    }
}

impl Error {
    const NOT_LEADER: Self = Self::Unavailable(Unavailable::NotLeader { leader: None });
}

pub(crate) struct UserData {
    home: Arc<Home>,
    replica: Replica,
    backups: Arc<Backups>,
}

impl UserData {
    pub(crate) fn new(home: Arc<Home>, backups: Arc<Backups>) -> Self {
        Self { replica: home.replica.clone(), home, backups }
    }

    pub(crate) async fn revoke_tokens(&self, user: UserId, device: Option<DeviceId>) -> Result<Timestamp, Error> {
        let skew_millis = u64::try_from(CLOCK_SKEW_MAX.as_millis()).expect("some seconds");
        let revoke = RevokeTokens { user: user.clone(), device: device.clone(), skew_millis };
        let before = match self.propose(Command::RevokeTokens(revoke)).await? {
            Reply::Revoked { before } => before,
            other => return Err(Error::Unexpected(Box::new(other))),
        };
        let kind = NoteKind::Revocation { device, skew_millis };
        self.store_note(Note { time: before.minus(CLOCK_SKEW_MAX), user, kind }).await?;
        Ok(before)
    }

    pub(crate) async fn describe_user(
        &self,
        user: UserId,
        after: Option<ConversationId>,
    ) -> Result<UserDetails, Error> {
        let cell_core::UserOverview { devices, shown_to, profile, banned_until, conversations, next } =
            self.read(|state| state.user_overview(&user, after)).await?;
        let profile = profile.map(|stored| serde_json::to_string(&render_profile(user, stored)));
        let profile = profile.transpose().expect("a profile is plain data");
        let conversations = conversations.into_iter().map(conversation).collect();
        Ok(UserDetails { devices, shown_to, profile, banned_until, conversations, next })
    }

    pub(crate) async fn list_undelivered(&self, user: UserId, from: PlacementKey) -> Result<Undelivered, Error> {
        // Fences first, so that no delivery is written after the list has been read.
        let is_fenced = self.fence(&user).await?;
        let (conversations, next) = self.read(|state| state.undelivered(&user, from)).await?;
        if is_fenced {
            self.home.sweep_soon().await;
        }
        Ok(Undelivered { conversations, next })
    }

    /// Makes this cell refuse the user's revoked tokens. Returns false if none was revoked recently.
    async fn fence(&self, user: &UserId) -> Result<bool, Error> {
        let request = self.home.router.call_record(user, cell_api::op::RecordOp::RevokedBefore);
        let before: Timestamp = request.await.map_err(Error::Home)?;
        let is_recent = before > self.replica.time().minus(cell_core::FENCE_LIFETIME);
        let last_revoked = before.minus(std::time::Duration::from_millis(1));
        if is_recent && self.replica.read(|state| state.is_fenced(user, last_revoked)) != Some(true) {
            self.propose(ErasureCommand::Fence(user.clone(), before).into()).await?;
        }
        Ok(is_recent)
    }

    pub(crate) async fn search_conversations(
        &self,
        user: UserId,
        from: ConversationId,
    ) -> Result<SearchResults, Error> {
        let cell_core::ConversationScan { conversations, next } =
            self.read(|state| state.find_conversations(&user, from)).await?;
        Ok(SearchResults { conversations: conversations.into_iter().map(conversation).collect(), next })
    }

    pub(crate) async fn list_messages(
        &self,
        user: UserId,
        of: ConversationId,
        after: Option<u64>,
    ) -> Result<Page, Error> {
        let after = Cseq::new(after.unwrap_or_default());
        self.read(|state| messages(state, &user, of, after)).await
    }

    pub(crate) async fn list_members(
        &self,
        user: UserId,
        of: ConversationId,
        after: Option<u64>,
    ) -> Result<Page, Error> {
        let members = self.read(|state| Ok(if_exists(state.exported_members(&user, of, after)?))).await?;
        let members = members.unwrap_or(cell_core::Page { items: Vec::new(), next: None });
        let next = members.next;
        Ok(Page { frame: convert::frame(convert::members(of, members)), next })
    }

    pub(crate) async fn erase_conversation(
        &self,
        user: UserId,
        of: ConversationId,
        after: Cseq,
        before: Option<Timestamp>,
    ) -> Result<ErasedPart, Error> {
        let erase = EraseConversation { user, conversation: of, after };
        let may_hide = self.replica.level() >= Level::UNREADABLE_HISTORY;
        let hide = || self.propose(ErasureCommand::WithoutSealed(erase.clone(), before).into());
        let reply = if self.home.cold.query(|state| state.is_erasing_sealed(&erase.user, of)).await? {
            hide().await
        } else {
            match self.erase_by_thawing(erase.clone(), before).await {
                Err(Error::Cold(error)) if may_hide && !matches!(error, cold::Error::Rejected(_)) => {
                    tracing::warn!(%error, conversation = %of, "an erasure hides sealed history until that can be read");
                    hide().await
                }
                reply => reply,
            }
        };
        match reply? {
            Reply::Erased(Erased { next, messages, reactions, upto }) => {
                let ErasedUpto { incarnation, eseq, cseq } = upto;
                let erased = ErasedConversation { conversation: of, incarnation, eseq, cseq };
                Ok(ErasedPart { messages, reactions, rest: next.map_or(Remainder::Nothing(erased), Remainder::After) })
            }
            other => Err(Error::Unexpected(Box::new(other))),
        }
    }

    async fn erase_by_thawing(&self, erase: EraseConversation, before: Option<Timestamp>) -> Result<Reply, Error> {
        let skip = |state: &State| state.skip_sealed(&erase.user, erase.conversation, erase.after);
        let (after, is_skipping) = self.home.cold.query(skip).await?;
        if is_skipping {
            return Ok(Reply::Erased(Erased {
                next: Some(after),
                messages: 0,
                reactions: 0,
                upto: ErasedUpto::default(),
            }));
        }
        let erase = EraseConversation { after, ..erase };
        self.propose(match before {
            Some(before) => ErasureCommand::RepeatInConversation(erase, before).into(),
            None => Command::EraseConversation(erase),
        })
        .await
    }

    pub(crate) async fn erase_user(
        &self,
        user: UserId,
        conversations: Vec<ErasedConversation>,
        before: Option<Timestamp>,
    ) -> Result<(), Error> {
        // An erasure ends with a call that names no conversation.
        let is_last_step = conversations.is_empty();
        let forget = |ErasedConversation { conversation, incarnation, eseq, cseq }| {
            let upto = ErasedUpto { incarnation, eseq, cseq };
            Command::ForgetConversation(ForgetConversation { user: user.clone(), conversation, upto })
        };
        for result in self.replica.propose_many(conversations.into_iter().map(forget).collect()).await {
            into_result(result)?;
        }
        let erase = EraseUser { user: user.clone() };
        let command = match before {
            Some(before) => ErasureCommand::RepeatAtHome(erase, before).into(),
            None => Command::EraseUser(erase),
        };
        while self.propose(command.clone()).await? == Reply::InProgress {}
        if is_last_step {
            let read = |state: &State| Ok(state.erased_before(&user)?.map(|recorded| (state.log_time(), recorded)));
            let (now, recorded) = self.replica.query(read).ok_or(Error::NOT_LEADER)??;
            // A repetition compares the note's time with the recorded one.
            let (time, kind) = match before {
                Some(before) => (now, NoteKind::RepeatedErasure(before)),
                None => (if recorded == Timestamp::default() { now } else { recorded }, NoteKind::Erasure),
            };
            self.store_note(Note { time, user, kind }).await?;
        }
        Ok(())
    }

    pub(crate) async fn dead_pushes(&self, user: UserId) -> Result<Vec<DeadPush>, Error> {
        let dead = self.read(|state| state.dead_pushes(&user)).await?;
        let push = |dead: cell_core::stored::DeadPush| {
            let cell_core::stored::DeadPush { device, conversation, at, reason: why, .. } = dead;
            DeadPush { device, conversation, at, why: why.into() }
        };
        Ok(dead.into_iter().map(push).collect())
    }

    pub(crate) async fn replay_pushes(&self, user: UserId) -> Result<(), Error> {
        self.propose(Command::ReplayPushes(ReplayPushes { user })).await.map(drop)
    }

    /// Makes a restore repeat a change that is already applied.
    async fn store_note(&self, note: Note) -> Result<(), Error> {
        self.backups.note(note).await.map_err(|refused| match refused {
            Refused::NotLeader => Error::NOT_LEADER,
            why => Error::NoteMissing(why),
        })
    }

    async fn propose(&self, command: Command) -> Result<Reply, Error> {
        into_result(Ok(self.home.cold.propose(command).await?))
    }

    /// Performs a linearizable read.
    async fn read<T>(
        &self,
        query: impl FnMut(&State) -> Result<Result<T, Rejection>, cell_core::Error>,
    ) -> Result<T, Error> {
        self.replica.read_index().await?;
        Ok(self.home.cold.query(query).await??)
    }
}

fn into_result(outcome: Result<Reply, Unavailable>) -> Result<Reply, Error> {
    match outcome? {
        Reply::Rejected(rejection) => Err(rejection.into()),
        reply => Ok(reply),
    }
}

/// Maps `NoSuchConversation` to `None`: the user is not a member, or the conversation does not exist.
fn if_exists<T>(result: Result<T, Rejection>) -> Result<Option<T>, Rejection> {
    match result {
        Err(Rejection::NoSuchConversation) => Ok(None),
        result => result.map(Some),
    }
}

/// One page of the export. It covers the messages that the user sent before last joining, and then the visible history.
/// A former member gets only their own messages. A page lists the files of its messages, and the first page also lists
/// the user's unattached files.
fn messages(
    state: &State,
    user: &UserId,
    of: ConversationId,
    after: Cseq,
) -> Result<Result<Page, Rejection>, cell_core::Error> {
    let (mut page, with_body) = match page_of_messages(state, user, of, after)? {
        Ok(loaded) => loaded,
        Err(rejection) => return Ok(Err(rejection)),
    };
    let mut files = if after == Cseq::ZERO { state.unattached_files(user, of)? } else { Vec::new() };
    files.extend(state.attached_files(of, &with_body)?);
    if !files.is_empty() {
        // The frame is a JSON object whose bodies must stay as they are, so it is extended as text.
        let rest = page.frame.trim_end().strip_suffix('}').expect("a frame is an object");
        page.frame = format!(r#"{rest},"files":{}}}"#, Value::from_iter(files.iter().map(render_file)));
    }
    Ok(Ok(page))
}

/// Also returns which of the page's messages have a body.
fn page_of_messages(
    state: &State,
    user: &UserId,
    of: ConversationId,
    after: Cseq,
) -> Result<Result<(Page, Vec<Cseq>), Rejection>, cell_core::Error> {
    let with_body = |messages: &[Message]| messages.iter().filter(|it| it.body.is_some()).map(|it| it.cseq).collect();
    let page = |mut sent: SentMessages| {
        // Each message can add ten files to the page.
        if sent.messages.len() > PAGE_LEN {
            sent.messages.truncate(PAGE_LEN);
            sent.next = sent.messages.last().map(|last| last.cseq);
        }
        (
            Page { frame: convert::frame(convert::sent_messages(of, &sent)), next: sent.next.map(Cseq::get) },
            with_body(&sent.messages),
        )
    };
    if let Some(sent) = state.sent_before_joining(user, of, after, PAGE_BYTES_MAX)?.transpose() {
        return Ok(sent.map(page));
    }
    let visible = state.stored_history(user, of, after, PAGE_LEN, PAGE_BYTES_MAX)?;
    if let Some(history) = if_exists(visible).transpose() {
        return Ok(history.map(|history| {
            let next = history.messages.last().filter(|_| history.more_after).map(|last| last.cseq.get());
            let with_body = with_body(&history.messages);
            (
                Page {
                    frame: convert::frame(convert::history(of, cell_core::view::HistoryPage::After(after), history)),
                    next,
                },
                with_body,
            )
        }));
    }
    let sent = if_exists(state.sent_messages(user, of, after, PAGE_BYTES_MAX)?);
    Ok(sent.map(|sent| page(sent.unwrap_or(SentMessages { messages: Vec::new(), next: None }))))
}

fn render_file(Attachment { conversation, file, uploader, message, info }: &Attachment) -> Value {
    let FileInfo { name, size, reserved_at, content } = info;
    let mut rendered =
        json!({"conv": conversation, "file": file, "from": uploader, "name": name, "size": size, "ts": reserved_at});
    if let Some(cseq) = message {
        rendered["cseq"] = cseq.get().into();
    }
    if let Some(content) = content {
        rendered["type"] = content.media_type.as_str().into();
        rendered["sha256"] = data_encoding::HEXLOWER.encode(&content.sha256).into();
    }
    rendered
}

pub(super) fn render_profile(user: UserId, stored: Profile) -> model::Profile {
    let ProfileFields { name, avatar, data } = stored.fields;
    model::Profile { user, rev: stored.revision, name, avatar, data: data.as_ref().map(model::raw) }
}

fn conversation(stored: cell_core::ConversationOverview) -> UserConversation {
    let with = match stored.with {
        Some(cell_core::view::Counterpart::User(user)) => Counterpart::User(user),
        Some(cell_core::view::Counterpart::Group { name, members }) => Counterpart::Group { name, members },
        None => Counterpart::Left,
    };
    let OwnSettings { blocked, mute_until, archived, marked, notify } = stored.own;
    let (conversation, head, read) = (stored.id, stored.head, stored.read);
    UserConversation { conversation, with, head, read, blocked, mute_until, archived, marked, notify }
}
