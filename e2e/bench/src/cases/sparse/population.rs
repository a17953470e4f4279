//! The users, their conversations and their old messages.
//!
//! Users stand in a ring, and most of their contacts are near, so that a stretch of the ring can be online together. Placement is by
//! hash, so it does not follow the ring.

use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use e2e_conformance::api::{Api, create_key};
use e2e_kit::cluster::{LocalCluster, Options};
use e2e_load::clock::unix_ms;
use e2e_load::mix::mix_all;
use e2e_load::text::passage;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde::Serialize;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

/// Each user has a conversation at these distances in both directions. The last two contacts are offline.
const DISTANCES: [u32; 5] = [1, 2, 3, 5, FAR];
const FAR: u32 = u32::MAX;

/// Every this many users, a group begins.
const GROUP_EVERY: u32 = 10;
const GROUP_LEN: u32 = 6;

pub(super) const TEXT_LEN: usize = 100;
const DAY_MS: u64 = 86_400_000;
/// Past the deduplication window.
const AGE_MIN_DAYS: u64 = 40;
const REQUESTS_MAX: usize = 256;
const RETRY_LIMIT: Duration = Duration::from_secs(60);

/// In the data directory. It exists once that is filled, and holds the population.
const MARKER: &str = "sparse.json";

#[derive(Debug, Clone, Copy, Serialize, clap::Args)]
pub(super) struct Population {
    /// Users, with ten direct conversations each
    #[arg(long, default_value_t = 200_000, value_parser = clap::value_parser!(u32).range(100..))]
    users: u32,
    /// Old messages in each conversation
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=256))]
    history: u64,
    #[arg(long, default_value_t = 2)]
    cells: u32,
    /// Replicas per cell
    #[arg(long, default_value_t = 3)]
    pub(super) replicas: u8,
}

pub(super) fn name(user: u32) -> String {
    format!("sparse{user}")
}

pub(super) fn text(choice: u64) -> String {
    String::from_utf8_lossy(passage(choice, TEXT_LEN)).into_owned()
}

impl Population {
    /// A stretch of the ring that cuts no group, and has none of its users' far contacts.
    pub(super) fn neighbours(self, count: u32, choice: u64) -> anyhow::Result<Range<u32>> {
        ensure!(count > 0 && count.is_multiple_of(GROUP_EVERY), "--sessions must be a multiple of {GROUP_EVERY}");
        ensure!(count <= self.users / 3, "--sessions must be at most a third of --users");
        let first = u32::try_from(choice % u64::from((self.users - count) / GROUP_EVERY))? * GROUP_EVERY;
        Ok(first..first + count)
    }

    /// The members of each conversation.
    fn conversations(self) -> impl Iterator<Item = Vec<u32>> {
        (0..self.users).flat_map(move |user| {
            let direct = DISTANCES.map(|distance| vec![user, (user + distance.min(self.users / 3)) % self.users]);
            let has_group = user.is_multiple_of(GROUP_EVERY) && user + GROUP_LEN <= self.users;
            direct.into_iter().chain(has_group.then(|| (user..user + GROUP_LEN).collect()))
        })
    }

    /// Leaves the cluster stopped.
    pub(super) async fn fill_once(self, data: &Path, options: Options) -> anyhow::Result<()> {
        let (marker, described) = (data.join(MARKER), serde_json::to_string(&self)?);
        if data.try_exists()? {
            let filled = std::fs::read_to_string(&marker);
            let filled = filled.with_context(|| format!("{} exists, and no run has filled it", data.display()))?;
            ensure!(filled == described, "{} was filled with {filled}", data.display());
            return Ok(());
        }
        let cluster = LocalCluster::of_cells(self.cells, Options { is_balance_manual: true, ..options }).await?;
        let api = Api::of(&cluster, &create_key(&cluster, "sparse", &[]).await?).await?;
        api.wait_ready().await?;
        let began = Instant::now();
        let imports =
            stream::iter(self.conversations().enumerate()).map(|(at, members)| self.import(api.at(at), members));
        imports.buffer_unordered(REQUESTS_MAX).try_collect::<()>().await?;
        eprintln!("filled {} in {:.0?}", data.display(), began.elapsed());
        cluster.finish().await?;
        Ok(std::fs::write(marker, described)?)
    }

    async fn import(self, api: Api, members: Vec<u32>) -> anyhow::Result<()> {
        let users: Vec<_> = members.iter().copied().map(name).collect();
        let first_ts = unix_ms() - (AGE_MIN_DAYS + self.history) * DAY_MS;
        let message = |(number, from): (u64, &String)| {
            let choice = mix_all(&[members[0].into(), members[1].into(), number]);
            json!({"from": from, "ts": first_ts + number * DAY_MS, "body": text(choice)})
        };
        let msgs: Vec<_> = (0..self.history).zip(users.iter().cycle()).map(message).collect();
        let request = if users.len() == 2 {
            json!({"users": users, "after": 0, "msgs": msgs})
        } else {
            let group = post(&api, "/v1/groups", json!({"name": "Friends", "key": users[0], "users": users})).await?;
            json!({"conv": group["conv"], "after": 0, "msgs": msgs})
        };
        post(&api, "/v1/imports", request).await.map(drop)
    }
}

/// Both routes are idempotent, so a busy cluster is asked again.
async fn post(api: &Api, path: &str, body: Value) -> anyhow::Result<Value> {
    let deadline = Instant::now() + RETRY_LIMIT;
    loop {
        let response = api.post(path, body.clone()).await?;
        if !matches!(response.status, 429 | 503) || Instant::now() > deadline {
            return response.ok();
        }
        sleep(Duration::from_millis(200)).await;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn each_user_has_ten_contacts_and_a_stretch_has_whole_groups_but_no_far_pair() {
        let population = Population { users: 300, history: 1, cells: 1, replicas: 1 };
        let all: BTreeSet<BTreeSet<u32>> = population.conversations().map(BTreeSet::from_iter).collect();
        for user in 0..300 {
            assert_eq!(all.iter().filter(|members| members.len() == 2 && members.contains(&user)).count(), 10);
        }
        for choice in 0..40 {
            let online = population.neighbours(100, choice).unwrap();
            for members in &all {
                let count = members.iter().filter(|user| online.contains(user)).count();
                let is_far = members.last().unwrap() - members.first().unwrap() >= 100 && members.len() == 2;
                assert!(members.len() == 2 || count == 0 || count == members.len(), "{members:?}");
                assert!(!is_far || count < 2, "{members:?}");
            }
        }
        assert!(population.neighbours(110, 0).is_err());
    }
}
