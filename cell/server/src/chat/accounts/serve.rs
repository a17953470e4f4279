//! Executes a request about one user at the responsible leader.

use cell_admin::users::StepCall;
use cell_api::model::{self, ErasureState};
use cell_api::op::UserOp;
use cell_api::{Json, Outcome};
use cell_core::State;
use cell_core::record::{Account, AccountChange, Actor, Change};
use cell_core::users::ProfileFields;
use cell_gateway::home::parse_cursor;
use cell_protocol::limits::SERVER_FRAME_LEN_MAX;
use cell_protocol::{ErrorCode, Failure};
use cell_types::{ListFilter, Timestamp, UserId};

use super::Accounts;
use super::data::render_profile;
use crate::chat::home::convert::parse_position;
use crate::chat::home::refusal::in_future;
use crate::common::render;

impl Accounts {
    pub(crate) async fn serve(&self, user: UserId, op: UserOp) -> Outcome {
        match op {
            UserOp::SetProfile { name, avatar, data } => {
                self.change(&user, AccountChange::SetProfile(ProfileFields { name, avatar, data })).await?;
                self.profile(user).await
            }
            UserOp::Profile => self.profile(user).await,
            UserOp::Profiles { others } => self.profiles(user, others).await,
            UserOp::Conversations { cursor, limit } => {
                self.conversations(&user, &ListFilter::default(), cursor, limit).await
            }
            UserOp::MatchingConversations { filter, cursor, limit } => {
                self.conversations(&user, &filter, cursor, limit).await
            }
            UserOp::Blocks { cursor, limit } => {
                let from = parse_position(cursor)?;
                let page =
                    self.home.leader.read_confirmed(|state| state.blocked_users(&user, from, limit as usize)).await?;
                Ok(Json::of(&model::Blocks { users: page.users, next: page.next.map(|next| next.to_string()) }))
            }
            UserOp::Unread => Ok(Json::of(&model::Unread {
                unread: self.home.leader.read_confirmed(|state| state.unread_of(&user)).await?,
            })),
            UserOp::IssueToken { ttl_ms } => self.issue_token(&user, ttl_ms).await,
            UserOp::Revoke { device } => {
                Ok(Json::of(&model::Revocation { valid_from: self.data.revoke_tokens(user, device).await? }))
            }
            UserOp::Ban { until } => {
                self.ban(&user, in_future(until.unwrap_or(Timestamp::MAX), self.home.leader.replica.time())?).await
            }
            UserOp::BanState => {
                let now = self.home.leader.replica.time();
                let until = self.home.leader.read_confirmed(|state| state.ban(&user, now)).await?;
                Ok(Json::of(&model::BanState {
                    banned: until.is_some(),
                    until: until.filter(|until| *until < Timestamp::MAX),
                }))
            }
            UserOp::Unban => self.ban(&user, Timestamp::default()).await,
            UserOp::Erase => {
                self.change(&user, AccountChange::RequestErasure).await?;
                Ok(Json::of(&model::Erasure { state: ErasureState::Running }))
            }
            UserOp::Erasure => self.erasure(&user).await,
            UserOp::Search(search) => self.home.searcher.search_user_for_backend(&user, search).await,
            UserOp::Step(step) => self.data.step(StepCall::new(user, step)).await,
            UserOp::Record(op) => self.serve_record(&user, op).await,
        }
    }

    pub(super) async fn change(&self, user: &UserId, change: AccountChange) -> Result<(), Failure> {
        self.home.executor.run(Change::new(Actor::Backend(None), Account::new(user.clone(), change))).await.map(drop)
    }

    async fn ban(&self, user: &UserId, until: Timestamp) -> Outcome {
        self.change(user, AccountChange::Ban { until }).await.map(|()| Json::EMPTY)
    }

    async fn profile(&self, user: UserId) -> Outcome {
        let stored = self.home.leader.read_confirmed(|state| state.profile(&user)).await?;
        Ok(Json::of(&render_profile(user, stored)))
    }

    async fn profiles(&self, first: UserId, others: Vec<UserId>) -> Outcome {
        let read = |state: &State| {
            let mut profiles = match state.profile(&first)? {
                Ok(stored) => vec![render_profile(first.clone(), stored)],
                Err(rejection) => return Ok(Err(rejection)),
            };
            for user in others.iter().cloned() {
                // The caller asks another cell for a user who is not served here.
                profiles.extend(state.profile(&user)?.ok().map(|stored| render_profile(user, stored)));
            }
            Ok(Ok(profiles))
        };
        Ok(Json::of(&self.home.leader.read_confirmed(read).await?))
    }

    async fn conversations(&self, user: &UserId, filter: &ListFilter, cursor: Option<String>, limit: u32) -> Outcome {
        let invalid = || Failure::new(ErrorCode::BadRequest, "`cursor` must be the `next` of an earlier page");
        let after = parse_cursor(cursor.as_deref()).map_err(|_| invalid())?.map(cell_types::Useq::new);
        let read =
            |state: &State| state.matching_conversations(user, filter, after, limit as usize, SERVER_FRAME_LEN_MAX);
        let page = self.home.leader.read_confirmed(read).await?;
        let convs = page.conversations.into_iter().map(render::conversation).collect();
        Ok(Json::of(&model::UserConversations {
            convs,
            next: page.next.map(|next| next.to_string()),
            unread: page.unread,
        }))
    }

    async fn erasure(&self, user: &UserId) -> Outcome {
        let state = match self.home.leader.read_confirmed(|state| state.erasure(user)).await? {
            // `chatctl users erase` requests no job, but records its end.
            cell_core::ErasureState::NotRequested
                if self.home.leader.read_confirmed(|state| state.erased_before(user)).await?.as_millis() > 0 =>
            {
                ErasureState::Done
            }
            cell_core::ErasureState::NotRequested => ErasureState::None,
            cell_core::ErasureState::Running { .. } => ErasureState::Running,
            cell_core::ErasureState::Done => ErasureState::Done,
        };
        Ok(Json::of(&model::Erasure { state }))
    }
}
