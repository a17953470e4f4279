//! The summary of a large group, whose changes arrive as throttled `state` events.

use anyhow::Context;
use e2e_conformance::{ApiCluster, Session};
use serde_json::json;
use tokio::time::Instant;

use super::{apply, column, event_like, mention, path, post, wait_summary};
use crate::groups::{about, create_large_group};

/// The least time between two `state` events, in seconds.
const STATE_INTERVAL_S: u64 = 5;

pub(super) async fn check(t: &ApiCluster) -> anyhow::Result<()> {
    tokio::try_join!(
        a_burst_of_changes_arrives_in_few_states(t),
        counts_follow_mentions_edits_and_deletions(t),
        changes_after_the_summarys_eseq_are_in_a_since_page(t),
    )?;
    Ok(())
}

/// Returns the owner, the member `NAME-0`, and their group of 257, which has one message.
async fn large_group(t: &ApiCluster, name: &str) -> anyhow::Result<(Session, Session, String)> {
    let mut owner = t.fixture.open(name, "phone", 0).await?;
    let mut member = t.fixture.open(&format!("{name}-0"), "phone", 1).await?;
    let (group, _) = create_large_group(&mut owner, &mut member, name).await?;
    Ok((owner, member, group))
}

async fn a_burst_of_changes_arrives_in_few_states(t: &ApiCluster) -> anyhow::Result<()> {
    let begin = Instant::now();
    let (mut owner, mut member, group) = large_group(t, "burst").await?;
    apply(&mut owner, &group, "timer", json!({"ttl_ms": 300_000})).await?;
    apply(&mut owner, &group, "add", json!({"users": ["burst-late", "burst-later"]})).await?;
    for number in 1..=10 {
        t.api.patch(&path(&group), json!({"data": number})).await?.ok()?;
    }
    member.wait_event(|event| event["k"] == "state" && event["data"] == 10 && event["members"] == 259).await?;
    let states = member.buffered.iter().filter(|event| event["k"] == "state").count();
    assert!(states as u64 <= 1 + begin.elapsed().as_secs().div_ceil(STATE_INTERVAL_S), "{:?}", member.buffered);
    let expected = json!({"data": 10, "members": 259, "ttl_ms": 300_000, "role": "member"});
    event_like(&mut member, "state", expected.clone()).await?;

    // This member was offline all the time.
    let mut absent = t.fixture.open("burst-1", "phone", 0).await?;
    wait_summary(&mut absent, &group, expected.clone()).await?;
    let mut resumed = t.fixture.resume("burst-1", "laptop", 1, &absent.ep(), 0).await?;
    resumed.buffered = std::mem::take(&mut resumed.initial_frames);
    event_like(&mut resumed, "state", expected).await?;
    Ok(())
}

async fn counts_follow_mentions_edits_and_deletions(t: &ApiCluster) -> anyhow::Result<()> {
    let (mut owner, mut member, group) = large_group(t, "counts").await?;
    for _ in 0..3 {
        post(&mut owner, &group, mention("counts-0")).await?;
    }
    apply(&mut owner, &group, "del", json!({"cseq": 2})).await?;
    apply(&mut owner, &group, "edit", json!({"cseq": 3, "body": "never mind"})).await?;
    post(&mut owner, &group, "something else").await?;
    wait_summary(&mut member, &group, json!({"head": 5, "unread": 4, "mentions": 1})).await?;
    event_like(&mut member, "state", json!({"mentions": 1})).await?;
    let mut other = t.fixture.open("counts-1", "phone", 0).await?;
    wait_summary(&mut other, &group, json!({"head": 5, "unread": 4, "mentions": null})).await?;

    apply(&mut member, &group, "read", json!({"upto": 4})).await?;
    wait_summary(&mut member, &group, json!({"unread": 1, "mentions": null})).await
}

async fn changes_after_the_summarys_eseq_are_in_a_since_page(t: &ApiCluster) -> anyhow::Result<()> {
    let (mut owner, _, group) = large_group(t, "since").await?;
    let mut laptop = t.fixture.open("since-0", "laptop", 0).await?;
    let eseq = laptop.snapshot()["convs"][0]["eseq"].as_u64().context("a large group's summary has an eseq")?;
    apply(&mut owner, &group, "edit", json!({"cseq": 1, "body": "corrected"})).await?;
    apply(&mut owner, &group, "remove", json!({"users": ["since-7"]})).await?;
    apply(&mut owner, &group, "timer", json!({"ttl_ms": 60_000})).await?;

    let page = laptop.request(about(&group, "hist", json!({"since": eseq}))).await?;
    assert_eq!(column(&page["msgs"], "body"), json!(["corrected"]));
    assert_eq!(column(&page["notices"], "k"), json!(["member", "timer"]));
    // A `state` also takes an event number, so the numbers are not predictable.
    let (removal, timer) = (page["notices"][0]["eseq"].as_u64(), page["notices"][1]["eseq"].as_u64());
    assert!(Some(eseq) < removal && removal < timer && timer <= page["eseq"].as_u64(), "{page}");
    Ok(())
}
