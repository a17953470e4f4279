//! A user's profile, ban, erasure job and unread total.

use std::sync::Arc;

use cell_store::Error;
use cell_types::{Timestamp, UserId, UserKey};

use crate::record::reply::Rejection;
use crate::state::State;
use crate::state::tables::expect_row;
use crate::users::profile::Profile;
use crate::users::row::account::{BanKey, Erasure, ErasureKey, ProfileKey};

/// The state of a user's erasure job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErasureState {
    NotRequested,
    Running {
        /// The user has been shut out since this log time.
        since: Timestamp,
        /// See [`crate::record::AccountChange::FinishErasure`].
        requests: u64,
    },
    Done,
}

impl State {
    pub fn profile(&self, user: &UserId) -> Result<Result<Profile, Rejection>, Error> {
        self.at_home(user, |key| self.profile_of(key))
    }

    pub fn erasure(&self, user: &UserId) -> Result<Result<ErasureState, Rejection>, Error> {
        self.at_home(user, |key| {
            Ok(match self.tables.erasures.get(&ErasureKey(key))?.as_deref() {
                None | Some(Erasure { requests: 0, .. }) => ErasureState::NotRequested,
                Some(&Erasure { requests, running_since: Some(since), .. }) => {
                    ErasureState::Running { since, requests }
                }
                Some(Erasure { running_since: None, .. }) => ErasureState::Done,
            })
        })
    }

    /// No data of the user from before this time may be stored.
    pub fn erased_before(&self, user: &UserId) -> Result<Result<Timestamp, Rejection>, Error> {
        self.at_home(user, |key| {
            Ok(self.tables.erasures.get(&ErasureKey(key))?.map(|erasure| erasure.before).unwrap_or_default())
        })
    }

    /// All of the user's tokens from before this time are revoked.
    pub fn revoked_before(&self, user: &UserId) -> Result<Result<Timestamp, Rejection>, Error> {
        self.at_home(user, |key| Ok(self.tables.users.get(&key)?.map(|row| row.revoked_before).unwrap_or_default()))
    }

    /// Users of the ranges that are served here, in the order of their keys.
    pub fn running_erasures(&self, count_max: usize) -> Result<Vec<UserId>, Error> {
        let served = self.tables.running_erasures.iter().filter(|ErasureKey(key)| self.tables.owns(key.placement));
        let id = |ErasureKey(key): &ErasureKey| Ok(expect_row(self.tables.users.get(key)?, "user")?.id.clone());
        served.take(count_max).map(id).collect()
    }

    /// Unread messages in all conversations that are not muted.
    pub fn unread_of(&self, user: &UserId) -> Result<Result<u64, Rejection>, Error> {
        self.at_home(user, |key| self.unread_total(key))
    }

    pub(crate) fn profile_of(&self, user: UserKey) -> Result<Profile, Error> {
        Ok(self.tables.profiles.get(&ProfileKey(user))?.map(Arc::unwrap_or_clone).unwrap_or_default())
    }

    /// See [`Self::banned_until`].
    pub fn ban(&self, user: &UserId, now: Timestamp) -> Result<Result<Option<Timestamp>, Rejection>, Error> {
        self.at_home(user, |key| self.banned_until(key, now))
    }

    /// The end of the ban that is in force at `now`.
    pub(crate) fn banned_until(&self, user: UserKey, now: Timestamp) -> Result<Option<Timestamp>, Error> {
        Ok(self.tables.bans.get(&BanKey(user))?.map(|ban| ban.until).filter(|until| now < *until))
    }

    /// Runs `query` if the user is served here.
    pub(crate) fn at_home<T>(
        &self,
        user: &UserId,
        query: impl FnOnce(UserKey) -> Result<T, Error>,
    ) -> Result<Result<T, Rejection>, Error> {
        let key = user.key();
        match self.tables.check_owner(key.placement) {
            Ok(()) => query(key).map(Ok),
            Err(rejection) => Ok(Err(rejection)),
        }
    }
}
