//! One leader's part in revoking, exporting or erasing a user: the [`UserStep`]s of the admin port and the server API.

use std::sync::Arc;

use cell_admin::users::{
    BackupNote, Counterpart, DeadPush, ErasedConversation, ErasedPart, Page, Remainder, SearchResults, StepCall,
    Undelivered, UserConversation, UserDetails, UserStep,
};
use cell_api::{Json, Outcome, model};
use cell_backup::{Note, NoteKind};
use cell_core::mailboxes::Message;
use cell_core::mailboxes::OwnSettings;
use cell_core::record::{
    Action, Actor, Change, EraseConversation, EraseUser, ErasedUpto, FenceUser, ForgetConversation, ReplayPushes,
    RevokeTokens,
};
use cell_core::users::{Profile, ProfileFields};
use cell_core::{Attachment, Erased, Rejection, Reply, SentMessages, State};
use cell_gateway::token::CLOCK_SKEW_MAX;
use cell_protocol::{ErrorCode, Failure};
use cell_raft::Replica;
use cell_types::{ConversationId, Cseq, DeviceId, FileInfo, Level, PlacementKey, Timestamp, UserId};
use serde_json::{Value, json};

use crate::chat::home::refusal::{electing, refusal, unavailable};
use crate::chat::home::{Home, convert};
use crate::durability::backup::{Backups, Refused};

/// Messages per page, the same as for clients.
const PAGE_LEN: usize = cell_protocol::limits::HISTORY_LIMIT_MAX as usize;

/// A message on the admin port must stay below 4 MiB.
const PAGE_BYTES_MAX: usize = 512 << 10;

pub(crate) struct UserData {
    home: Arc<Home>,
    replica: Replica,
    backups: Arc<Backups>,
}

impl UserData {
    pub(crate) fn new(home: Arc<Home>, backups: Arc<Backups>) -> Self {
        Self { replica: home.leader.replica.clone(), home, backups }
    }

    pub(crate) async fn step(&self, StepCall { user, step, before }: StepCall) -> Outcome {
        Ok(match step {
            UserStep::Revoke => Json::of(&self.revoke(user, None).await?.1),
            UserStep::RevokeTokens { device } => Json::of(&self.revoke(user, device).await?),
            UserStep::Describe { after } => Json::of(&self.describe_user(user, after).await?),
            UserStep::Undelivered { from } => Json::of(&self.list_undelivered(user, from).await?),
            UserStep::Search { from } => Json::of(&self.search_conversations(user, from).await?),
            UserStep::Messages { of, after } => Json::of(&self.list_messages(user, of, after).await?),
            UserStep::Members { of, after } => Json::of(&self.list_members(user, of, after).await?),
            UserStep::EraseConversation { of, after } => {
                Json::of(&self.erase_conversation(user, of, after, before).await?)
            }
            UserStep::Forget { conversation, incarnation, eseq, cseq } => {
                self.run(ForgetConversation::new(user.clone(), conversation, ErasedUpto { incarnation, eseq, cseq }))
                    .await?;
                self.run(EraseUser { user, before }).await?;
                Json::of(&BackupNote::Stored)
            }
            UserStep::EraseUser => Json::of(&self.erase_user(user, before).await?),
            UserStep::DeadPushes => Json::of(&self.dead_pushes(user).await?),
            UserStep::ReplayPushes => Json::of(&self.run(ReplayPushes::new(user)).await.map(drop)?),
        })
    }

    /// Fails without its note, because a restore could undo it.
    pub(super) async fn revoke_tokens(&self, user: UserId, device: Option<DeviceId>) -> Result<Timestamp, Failure> {
        match self.revoke(user, device).await? {
            (before, BackupNote::Stored) => Ok(before),
            (_, BackupNote::Missing(why)) => {
                Err(Failure::new(ErrorCode::Unavailable, format!("{why}; repeat the request")))
            }
        }
    }

    async fn revoke(&self, user: UserId, device: Option<DeviceId>) -> Result<(Timestamp, BackupNote), Failure> {
        let skew_millis = u64::try_from(CLOCK_SKEW_MAX.as_millis()).expect("some seconds");
        let Reply::Revoked { before } = self.run(RevokeTokens::new(user.clone(), device.clone(), skew_millis)).await?
        else {
            unreachable!("a revocation is answered with its time")
        };
        let kind = NoteKind::Revocation { device, skew_millis };
        Ok((before, self.store_note(Note { time: before.minus(CLOCK_SKEW_MAX), user, kind }).await?))
    }

    async fn describe_user(&self, user: UserId, after: Option<ConversationId>) -> Result<UserDetails, Failure> {
        let cell_core::UserOverview { devices, shown_to, profile, banned_until, conversations, next } =
            self.read(|state| state.user_overview(&user, after)).await?;
        let profile = profile.map(|stored| serde_json::to_string(&render_profile(user, stored)));
        let profile = profile.transpose().expect("a profile is plain data");
        let conversations = conversations.into_iter().map(conversation).collect();
        Ok(UserDetails { devices, shown_to, profile, banned_until, conversations, next })
    }

    async fn list_undelivered(&self, user: UserId, from: PlacementKey) -> Result<Undelivered, Failure> {
        // Fences first, so that no delivery is written after the list has been read.
        let is_fenced = self.fence(&user).await?;
        let (conversations, next) = self.read(|state| state.undelivered(&user, from)).await?;
        if is_fenced {
            self.home.sweeper.sweep_soon().await;
        }
        Ok(Undelivered { conversations, next })
    }

    /// Makes this cell refuse the user's revoked tokens. Returns false if none was revoked recently.
    async fn fence(&self, user: &UserId) -> Result<bool, Failure> {
        let request = self.home.leader.router.call_record(user, cell_api::op::RecordOp::RevokedBefore);
        let before: Timestamp = request.await.map_err(|failure| Failure { is_misrouted: false, ..failure })?;
        let is_recent = before > self.replica.time().minus(cell_core::FENCE_LIFETIME);
        let last_revoked = before.minus(std::time::Duration::from_millis(1));
        if is_recent && self.replica.read(|state| state.is_fenced(user, last_revoked)) != Some(true) {
            self.run(FenceUser::new(user.clone(), before)).await?;
        }
        Ok(is_recent)
    }

    async fn search_conversations(&self, user: UserId, from: ConversationId) -> Result<SearchResults, Failure> {
        let cell_core::ConversationScan { conversations, next } =
            self.read(|state| state.find_conversations(&user, from)).await?;
        Ok(SearchResults { conversations: conversations.into_iter().map(conversation).collect(), next })
    }

    async fn list_messages(&self, user: UserId, of: ConversationId, after: Option<u64>) -> Result<Page, Failure> {
        let after = Cseq::new(after.unwrap_or_default());
        self.read(|state| messages(state, &user, of, after)).await
    }

    async fn list_members(&self, user: UserId, of: ConversationId, after: Option<u64>) -> Result<Page, Failure> {
        let members = self.read(|state| Ok(if_exists(state.exported_members(&user, of, after)?))).await?;
        let members = members.unwrap_or(cell_core::Page { items: Vec::new(), next: None });
        let next = members.next;
        Ok(Page { frame: convert::frame(convert::members(of, members)), next })
    }

    async fn erase_conversation(
        &self,
        user: UserId,
        of: ConversationId,
        after: Cseq,
        before: Option<Timestamp>,
    ) -> Result<ErasedPart, Failure> {
        let erase = EraseConversation { before, ..EraseConversation::new(user, of, after) };
        let may_hide = self.replica.level() >= Level::UNREADABLE_HISTORY;
        let hide = || self.run(EraseConversation { hides_sealed: true, ..erase.clone() });
        let reply = if self.home.leader.cold.query(|state| state.is_erasing_sealed(&erase.user, of)).await? {
            hide().await
        } else {
            match self.erase_by_thawing(erase.clone()).await {
                Err(error) if may_hide && error.code == ErrorCode::Unavailable && !error.is_misrouted => {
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
            _ => unreachable!("an erasure is answered with its result"),
        }
    }

    async fn erase_by_thawing(&self, erase: EraseConversation) -> Result<Reply, Failure> {
        let skip = |state: &State| state.skip_sealed(&erase.user, erase.conversation, erase.after);
        let (after, is_skipping) = self.home.leader.cold.query(skip).await?;
        if is_skipping {
            return Ok(Reply::Erased(Erased {
                next: Some(after),
                messages: 0,
                reactions: 0,
                upto: ErasedUpto::default(),
            }));
        }
        self.run(EraseConversation { after, ..erase }).await
    }

    async fn erase_user(&self, user: UserId, before: Option<Timestamp>) -> Result<BackupNote, Failure> {
        self.run(EraseUser { user: user.clone(), before }).await?;
        let read = |state: &State| Ok(state.erased_before(&user)?.map(|recorded| (state.log_time(), recorded)));
        let (now, recorded) = self.replica.query(read).ok_or_else(electing)?.map_err(refusal)?;
        // A repetition compares the note's time with the recorded one.
        let (time, kind) = match before {
            Some(before) => (now, NoteKind::RepeatedErasure(before)),
            None => (if recorded == Timestamp::default() { now } else { recorded }, NoteKind::Erasure),
        };
        self.store_note(Note { time, user, kind }).await
    }

    async fn dead_pushes(&self, user: UserId) -> Result<Vec<DeadPush>, Failure> {
        let dead = self.read(|state| state.dead_pushes(&user)).await?;
        let push = |dead: cell_core::users::DeadPush| {
            let cell_core::users::DeadPush { device, conversation, at, reason: why, .. } = dead;
            DeadPush { device, conversation, at, why: why.into() }
        };
        Ok(dead.into_iter().map(push).collect())
    }

    /// Makes a restore repeat a change that is already applied.
    async fn store_note(&self, note: Note) -> Result<BackupNote, Failure> {
        match self.backups.note(note).await {
            Ok(()) => Ok(BackupNote::Stored),
            Err(Refused::NotLeader) => Err(electing()),
            Err(why) => Ok(BackupNote::Missing(format!(
                "the change took effect, but a restore could undo it, because its note is not in the backup store ({why})"
            ))),
        }
    }

    async fn run(&self, action: impl Into<Action>) -> Result<Reply, Failure> {
        self.home.executor.run(Change::new(Actor::Administrator, action)).await
    }

    /// Performs a linearizable read.
    async fn read<T>(
        &self,
        query: impl FnMut(&State) -> Result<Result<T, Rejection>, cell_core::Error>,
    ) -> Result<T, Failure> {
        self.replica.read_index().await.map_err(|error| unavailable(&error))?;
        self.home.leader.cold.query(query).await?.map_err(refusal)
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
                    frame: convert::frame(convert::history(
                        of,
                        cell_core::messages::HistoryPage::After(after),
                        history,
                    )),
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
        Some(cell_core::mailboxes::Counterpart::User(user)) => Counterpart::User(user),
        Some(cell_core::mailboxes::Counterpart::Group { name, members }) => Counterpart::Group { name, members },
        None => Counterpart::Left,
    };
    let OwnSettings { blocked, mute_until, archived, marked, notify } = stored.own;
    let (conversation, head, read) = (stored.id, stored.head, stored.read);
    UserConversation { conversation, with, head, read, blocked, mute_until, archived, marked, notify }
}
