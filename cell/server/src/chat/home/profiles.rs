//! Fetches profiles from their users' home cells, for the client's `profiles` command.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_api::model::Profile;
use cell_api::op::{Request, UserOp};
use cell_protocol::{ErrorCode, Failure};
use cell_types::UserId;
use futures_util::future::try_join_all;
use tokio::time::timeout;

use crate::cluster::rpc::Router;

/// Less than the 10 s for which a gateway waits, so that the client learns the cause.
const PROFILES_WITHIN: Duration = Duration::from_secs(8);

/// In the order of `users`.
pub(super) async fn profiles(router: &Router, users: &[UserId]) -> Result<Vec<Profile>, Failure> {
    let by_user = timeout(PROFILES_WITHIN, collect_profiles(router, users)).await.map_err(|_| {
        Failure::new(ErrorCode::Unavailable, "the home cell of one of these users is unavailable; retry later")
    })??;
    Ok(users.iter().map(|user| by_user[user].clone()).collect())
}

/// Makes one call per cell. A user who has moved meanwhile is left for the next round.
async fn collect_profiles(router: &Router, users: &[UserId]) -> Result<BTreeMap<UserId, Profile>, Failure> {
    let mut by_user = BTreeMap::new();
    loop {
        let mut by_cell = BTreeMap::<_, BTreeSet<_>>::new();
        for user in users.iter().filter(|user| !by_user.contains_key(*user)) {
            by_cell.entry(router.owner(user.placement())).or_default().insert(user.clone());
        }
        if by_cell.is_empty() {
            return Ok(by_user);
        }
        let calls: Vec<_> = by_cell.into_values().map(|users| profiles_in_cell(router, users)).collect();
        let profiles = try_join_all(calls).await?;
        by_user.extend(profiles.into_iter().flatten().map(|profile| (profile.user.clone(), profile)));
    }
}

/// Returns at least the first user's profile.
async fn profiles_in_cell(router: &Router, mut users: BTreeSet<UserId>) -> Result<Vec<Profile>, Failure> {
    let Some(first) = users.pop_first() else { return Ok(Vec::new()) };
    let op = UserOp::Profiles { others: users.into_iter().collect() };
    router.call(first.placement(), Request::User(first, op)).await?.parse()
}
