//! `search`: text, senders, mentions and threads, in one conversation and across all.

use anyhow::Context;
use e2e_conformance::Fixture;
use e2e_conformance::session::{Session, mid, to_conversation};
use serde_json::{Value, json};

use crate::groups::{about, change, create_group, expect_ok, refusal};

/// The messages of all pages.
pub(crate) async fn search(session: &mut Session, mut fields: Value) -> anyhow::Result<Vec<Value>> {
    let mut found = Vec::new();
    fields["t"] = "search".into();
    loop {
        let page = session.request(fields.clone()).await?;
        anyhow::ensure!(page["t"] == "found", "{fields} was answered {page}");
        let messages = page["msgs"].as_array().context("a page has messages")?;
        assert!(messages.len() as u64 <= fields["limit"].as_u64().unwrap_or(50), "{page}");
        found.extend(messages.iter().cloned());
        match page.get("next").context("a page has `next`")? {
            Value::Null => return Ok(found),
            next => fields["cursor"] = next.clone(),
        }
    }
}

pub(crate) fn field(messages: &[Value], name: &str) -> Value {
    messages.iter().map(|message| message[name].clone()).collect()
}

async fn numbers(session: &mut Session, conversation: &str, filters: Value) -> anyhow::Result<Value> {
    Ok(field(&search(session, about(conversation, "search", filters)).await?, "cseq"))
}

pub(crate) async fn all_filters_must_match(fixture: Fixture) -> anyhow::Result<()> {
    let mut ann = fixture.open("find-ann", "phone", 0).await?;
    let mut ben = fixture.open("find-ben", "phone", 1).await?;
    let group = create_group(&mut ann, &["find-ben"]).await?;
    let reply =
        |body: Value| about(&group, "send", json!({"to": {"conv": group}, "mid": mid(), "body": body, "re": 1}));
    expect_ok(&mut ann, to_conversation(&group, &mid(), "Lunch at the Cafe\u{301}?")).await?;
    expect_ok(&mut ben, reply(json!({"text": "ＬＵＮＣＨ is fine", "mentions": [7, "find-ann"]}))).await?;
    expect_ok(&mut ann, reply(json!({"note": "lunch", "mentions": ["find-ben"]}))).await?;
    expect_ok(&mut ben, to_conversation(&group, &mid(), json!(["lunch"]))).await?;

    for (filters, expected) in [
        (json!({"q": "lunch", "limit": 1}), json!([2, 1])),
        (json!({"q": " CAFÉ\tunc "}), json!([1])),
        (json!({"q": "text"}), json!([])),
        (json!({"from": "find-ben"}), json!([4, 2])),
        (json!({"mentions": "find-ben"}), json!([3])),
        (json!({"re": 1}), json!([3, 2])),
        (json!({"re": 1, "q": "lunch", "from": "find-ben", "mentions": "find-ann"}), json!([2])),
        (json!({"re": 99}), json!([])),
    ] {
        assert_eq!(numbers(&mut ann, &group, filters.clone()).await?, expected, "{filters}");
    }
    Ok(())
}

pub(crate) async fn a_search_finds_only_what_history_shows(fixture: Fixture) -> anyhow::Result<()> {
    let mut owner = fixture.open("find-cat", "phone", 0).await?;
    let mut member = fixture.open("find-dan", "phone", 1).await?;
    let (group, q) = (create_group(&mut owner, &[]).await?, || json!({"q": "plan"}));
    expect_ok(&mut owner, to_conversation(&group, &mid(), "plan")).await?;
    assert_eq!(refusal(&member.request(about(&group, "search", q())).await?), (404, "not_found"));
    assert_eq!(change(&mut owner, &group, "add", "find-dan").await?["t"], "ok");
    for text in ["plan", "plan", "plan", "plan", "other"] {
        expect_ok(&mut owner, to_conversation(&group, &mid(), text)).await?;
    }
    assert_eq!(numbers(&mut member, &group, q()).await?, json!([5, 4, 3, 2]));

    expect_ok(&mut member, about(&group, "clear", json!({"upto": 2}))).await?;
    expect_ok(&mut member, about(&group, "hide", json!({"cseq": 3}))).await?;
    expect_ok(&mut owner, about(&group, "del", json!({"cseq": 4}))).await?;
    for (cseq, body) in [(5, "other"), (6, "new plan")] {
        expect_ok(&mut owner, about(&group, "edit", json!({"mid": mid(), "cseq": cseq, "body": body}))).await?;
    }
    assert_eq!(numbers(&mut member, &group, q()).await?, json!([6]));
    assert_eq!(numbers(&mut member, &group, json!({"from": "find-cat"})).await?, json!([6, 5]));
    assert_eq!(numbers(&mut owner, &group, q()).await?, json!([6, 3, 2, 1]));

    assert_eq!(change(&mut owner, &group, "remove", "find-dan").await?["t"], "ok");
    assert_eq!(refusal(&member.request(about(&group, "search", q())).await?), (404, "not_found"));
    assert_eq!(search(&mut member, q()).await?, [Value::Null; 0]);
    Ok(())
}

pub(crate) async fn a_search_across_conversations_follows_the_list(fixture: Fixture) -> anyhow::Result<()> {
    let mut eve = fixture.open("find-eve", "phone", 0).await?;
    for peer in 0..4 {
        for text in [format!("trip {peer}a"), "other".to_owned(), format!("trip {peer}b")] {
            eve.send_to(&format!("find-eve-{peer}"), text).await?;
        }
        eve.wait_event(|event| event["body"] == format!("trip {peer}b")).await?;
    }
    let expected: Value = ["3b", "3a", "2b", "2a", "1b", "1a", "0b", "0a"].map(|end| format!("trip {end}")).into();
    for limit in [2, 3, 100] {
        assert_eq!(field(&search(&mut eve, json!({"q": "trip", "limit": limit})).await?, "body"), expected);
    }

    let first = eve.request(json!({"t": "search", "q": "trip", "limit": 1})).await?;
    let mut other = fixture.open("find-eve-0", "phone", 1).await?;
    for (fields, expected) in [
        (json!({"q": "trip", "cursor": first["next"]}), (400, "bad_request")),
        (json!({"q": "trip", "cursor": "1"}), (400, "bad_request")),
        (json!({"re": 1}), (400, "bad_request")),
        (json!({}), (400, "bad_request")),
        (json!({"q": "1 2 3 4 5 6 7 8 9"}), (413, "too_large")),
        (json!({"q": "trip", "conv": "unknown"}), (404, "not_found")),
    ] {
        let mut command = fields.clone();
        command["t"] = "search".into();
        assert_eq!(refusal(&other.request(command).await?), expected, "{fields}");
    }
    Ok(())
}
