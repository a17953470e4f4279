//! Filters of the conversation list, reading everything, and the lists of blocks, receipts and tagged conversations.

use e2e_conformance::{ApiCluster, Session};
use serde_json::{Value, json};

use super::{apply, column, conv_of, event_like, items, path, post, post_group, wait_equal, wait_summary};
use crate::groups::{create_group, expect_ok, refusal};

pub(super) async fn check(t: &ApiCluster) -> anyhow::Result<()> {
    tokio::try_join!(
        all_filters_must_hold(t),
        one_command_reads_everything_with_a_tag(t),
        blocks_are_listed_without_a_conversation(t),
        the_backend_lists_receipts(t),
        the_backend_finds_tagged_conversations_in_all_cells(t),
        tags_have_limits(t),
    )?;
    Ok(())
}

/// A user with four conversations, newest first in the order of these fields.
struct Inbox {
    session: Session,
    sender: Session,
    /// A direct conversation with the tag `work` and one unread message.
    direct: String,
    /// A muted group with the tag `work` and two unread messages.
    muted: String,
    /// An archived group with three unread messages.
    archived: String,
    /// A group that is read, but marked.
    marked: String,
}

impl Inbox {
    async fn of(t: &ApiCluster, user: &str) -> anyhow::Result<Self> {
        let mut session = t.fixture.open(user, "phone", 0).await?;
        let mut sender = t.fixture.open(&format!("{user}-sender"), "phone", 1).await?;
        let mut group = async |unread: u64, settings: Value| {
            let group = create_group(&mut sender, &[user]).await?;
            for _ in 0..unread {
                post(&mut sender, &group, "news").await?;
            }
            apply(&mut session, &group, "set", settings).await?;
            wait_summary(&mut session, &group, json!({"unread": unread})).await?;
            anyhow::Ok(group)
        };
        let marked = group(0, json!({"marked": true})).await?;
        let archived = group(3, json!({"archived": true})).await?;
        let muted = group(2, json!({"mute_until": 4_000_000_000_000_u64})).await?;
        let direct = conv_of(&sender.send_to(user, "hello").await?)?;
        for conv in [&muted, &direct] {
            t.api.patch(&path(conv), json!({"tags": ["work"]})).await?.ok()?;
            wait_summary(&mut session, conv, json!({"tags": ["work"]})).await?;
        }
        wait_summary(&mut session, &direct, json!({"unread": 1})).await?;
        Ok(Self { session, sender, direct, muted, archived, marked })
    }
}

async fn list(session: &mut Session, mut filters: Value) -> anyhow::Result<Value> {
    filters["t"] = "convs".into();
    session.request(filters).await
}

async fn all_filters_must_hold(t: &ApiCluster) -> anyhow::Result<()> {
    let Inbox { mut session, mut sender, direct, muted, archived, marked } = Inbox::of(t, "filter").await?;
    let foreign = conv_of(&sender.send_to("filter-stranger", "hello").await?)?;
    for (filters, expected, unread) in [
        (json!({"conv": archived}), json!([archived]), 3_u64),
        (json!({"conv": foreign}), json!([]), 0),
        (json!({"conv": direct, "kind": "group"}), json!([]), 0),
        (json!({"tag": "work"}), json!([direct, muted]), 1),
        (json!({"tag": "other"}), json!([]), 0),
        (json!({"archived": true}), json!([archived]), 3),
        (json!({"unread": true, "archived": false}), json!([direct, muted, marked]), 1),
        (json!({"kind": "group"}), json!([muted, archived, marked]), 3),
        (json!({"kind": "direct", "tag": "work", "unread": true}), json!([direct]), 1),
    ] {
        let page = list(&mut session, filters.clone()).await?;
        let total = page["unread"].as_u64().unwrap_or_default();
        assert_eq!((column(&page["convs"], "conv"), total), (expected, unread), "{filters}: {page}");
    }

    let first = list(&mut session, json!({"kind": "group", "limit": 2})).await?;
    let second = list(&mut session, json!({"kind": "group", "cursor": first["next"]})).await?;
    assert_eq!(json!([column(&second["convs"], "conv"), second["next"]]), json!([[marked], null]));
    assert_eq!(refusal(&list(&mut session, json!({"kind": "channel"})).await?), (400, "bad_request"));

    let route = "/v1/users/filter/conversations";
    let page = t.api.get(&format!("{route}?tag=work&unread=true&archived=false&kind=direct")).await?.ok()?;
    assert_eq!(json!([column(&page["convs"], "conv"), page["unread"]]), json!([[direct], 1]));
    assert_eq!(t.api.get(&format!("{route}?archived=maybe")).await?.problem(), (400, "bad_request"));
    Ok(())
}

async fn one_command_reads_everything_with_a_tag(t: &ApiCluster) -> anyhow::Result<()> {
    let Inbox { mut session, mut sender, direct, archived, marked, .. } = Inbox::of(t, "reader").await?;
    for invalid in [json!({"t": "read", "all": true, "conv": direct}), json!({"t": "read", "all": true, "upto": 1})] {
        assert_eq!(refusal(&session.request(invalid).await?), (400, "bad_request"));
    }
    expect_ok(&mut session, json!({"t": "read", "all": true, "tag": "work"})).await?;
    assert_eq!(column(&list(&mut session, json!({"unread": true})).await?["convs"], "conv"), json!([archived, marked]));
    let receipt = json!({"conv": direct, "user": "reader", "upto": 1});
    event_like(&mut session, "read", receipt.clone()).await?;
    event_like(&mut sender, "read", receipt).await?;

    expect_ok(&mut session, json!({"t": "read", "all": true})).await?;
    assert_eq!(list(&mut session, json!({"unread": true})).await?["convs"], json!([]));
    event_like(&mut session, "set", json!({"conv": marked, "marked": false})).await?;
    Ok(())
}

/// The items of all pages of a route that already has a query, sorted.
async fn all_pages(t: &ApiCluster, route: &str, field: &str) -> anyhow::Result<Value> {
    let (mut all, mut cursor) = (Vec::new(), String::new());
    loop {
        let page = t.api.get(&format!("{route}{cursor}")).await?.ok()?;
        all.extend_from_slice(items(&page[field]));
        let Some(next) = page["next"].as_str() else { return Ok(sorted(&Value::Array(all))) };
        cursor = format!("&cursor={next}");
    }
}

fn sorted(list: &Value) -> Value {
    let mut sorted = items(list).to_vec();
    sorted.sort_by_key(Value::to_string);
    Value::Array(sorted)
}

async fn blocks_are_listed_without_a_conversation(t: &ApiCluster) -> anyhow::Result<()> {
    let mut ann = t.fixture.open("blocks-ann", "phone", 0).await?;
    let pests: Vec<String> = (0..6).map(|number| format!("blocks-{number}")).collect();
    for pest in &pests {
        expect_ok(&mut ann, json!({"t": "block", "user": pest})).await?;
    }
    expect_ok(&mut ann, json!({"t": "unblock", "user": pests[0]})).await?;

    let mut laptop = t.fixture.open("blocks-ann", "laptop", 1).await?;
    wait_equal("the blocked users", json!([pests[1..], null]), async || {
        let page = laptop.request(json!({"t": "blocks"})).await?;
        Ok(json!([sorted(&page["users"]), page["next"]]))
    })
    .await?;
    assert_eq!(all_pages(t, "/v1/users/blocks-ann/blocks?limit=2", "users").await?, json!(pests[1..]));
    assert_eq!(all_pages(t, "/v1/users/blocks-1/blocks?limit=2", "users").await?, json!([]));
    Ok(())
}

async fn the_backend_lists_receipts(t: &ApiCluster) -> anyhow::Result<()> {
    let mut ann = t.fixture.open("receipt-ann", "phone", 0).await?;
    let group = create_group(&mut ann, &["receipt-ben", "receipt-cam"]).await?;
    let direct = conv_of(&ann.send_to("receipt-ben", "hello").await?)?;
    post(&mut ann, &group, "hello").await?;
    let expected =
        json!([{"user": "receipt-ann", "read": 1, "dlvd": 1}, {"user": "receipt-ben", "read": 1, "dlvd": 1}]);
    for conv in [&group, &direct] {
        let route = format!("{}/receipts", path(conv));
        t.api.put(&format!("{}/read/receipt-ben", path(conv)), json!({"upto": 1})).await?.ok()?;
        assert_eq!(all_pages(t, &format!("{route}?cseq=1&limit=1"), "receipts").await?, expected);
        assert_eq!(t.api.get(&route).await?.problem(), (400, "bad_request"));
    }
    Ok(())
}

async fn the_backend_finds_tagged_conversations_in_all_cells(t: &ApiCluster) -> anyhow::Result<()> {
    // Enough groups that both cells have some.
    let mut groups = Vec::new();
    for _ in 0..12 {
        groups.push(post_group(t, json!({"name": "Order", "users": ["find-ann"], "tags": ["found"]})).await?);
    }
    t.api.patch(&path(&groups[0]), json!({"tags": ["lost"]})).await?.ok()?;
    t.api.delete(&path(&groups[1])).await?.ok()?;

    let found = all_pages(t, "/v1/conversations?tag=found&limit=3", "convs").await?;
    assert_eq!(sorted(&column(&found, "conv")), sorted(&json!(groups[2..])));
    let lost = t.api.get(&path(&groups[0])).await?.ok()?;
    assert_eq!(all_pages(t, "/v1/conversations?tag=lost", "convs").await?, json!([lost]));
    assert!(items(&all_pages(t, "/v1/conversations?limit=100", "convs").await?).contains(&lost));
    Ok(())
}

async fn tags_have_limits(t: &ApiCluster) -> anyhow::Result<()> {
    let route = path(&post_group(t, json!({"name": "Order", "users": ["tags-ann"], "tags": ["a", "a"]})).await?);
    let too_many: Vec<String> = (0..17).map(|number| number.to_string()).collect();
    for (tags, status) in [(json!(too_many), 413), (json!([""]), 400), (json!(["x".repeat(65)]), 400)] {
        assert_eq!(t.api.patch(&route, json!({"tags": tags})).await?.status, status, "{tags}");
    }
    assert_eq!(t.api.get(&route).await?.ok()?["tags"], json!(["a"]));
    t.api.patch(&route, json!({"tags": []})).await?.ok()?;
    assert_eq!(t.api.get(&route).await?.ok()?.get("tags"), None);
    Ok(())
}
