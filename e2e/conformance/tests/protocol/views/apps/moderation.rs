//! Stored reports, bans, silences, the further types of the hook, and the lists that span cells.

use e2e_conformance::{ApiCluster, Receiver};
use e2e_kit::await_condition;
use serde_json::{Value, json};
use std::time::Duration;

use super::super::{apply, column, event_like, items, path, post, post_group};
use super::{crowd, outcome};

pub(super) async fn check(t: &ApiCluster, hook: &Receiver) -> anyhow::Result<()> {
    tokio::try_join!(
        a_report_keeps_its_evidence(t),
        lists_span_cells(t),
        a_silence_ends_by_itself(t),
        the_hook_sees_every_text(t, hook)
    )?;
    Ok(())
}

async fn reports(t: &ApiCluster, state: &str) -> anyhow::Result<Value> {
    Ok(t.api.get(&format!("/v1/reports?state={state}")).await?.ok()?["reports"].take())
}

async fn a_report_keeps_its_evidence(t: &ApiCluster) -> anyhow::Result<()> {
    let conv = post_group(t, json!({"name": "market", "users": ["report-ann", "report-ben"]})).await?;
    let (mut ann, mut ben) =
        (t.fixture.open("report-ann", "phone", 0).await?, t.fixture.open("report-ben", "phone", 1).await?);
    let file = ben.request(json!({"t": "upload", "to": {"conv": conv}, "name": "a.txt", "size": 5})).await?;
    t.api.with_key("").request("PUT", file["url"].as_str().unwrap_or_default(), "proof").await?.ok()?;
    apply(&mut ben, &conv, "send", json!({"to": {"conv": conv}, "body": "insult", "files": [file["file"]]})).await?;
    let report = |comment: String| json!({"cseq": 1, "reason": "abuse", "comment": comment});
    assert_eq!(outcome(&mut ann, &conv, "report", report("é".repeat(1_001))).await?, "too_large");
    for _ in 0..2 {
        apply(&mut ann, &conv, "report", report("again".to_owned())).await?;
    }
    apply(&mut ben, &conv, "edit", json!({"cseq": 1, "body": "hello"})).await?;
    apply(&mut ben, &conv, "del", json!({"cseq": 1})).await?;
    assert_eq!(outcome(&mut ann, &conv, "download", json!({"file": file["file"]})).await?, "not_found");

    let open = reports(t, "open").await?;
    assert_eq!(
        json!([column(&open, "comment"), open[0]["msg"]["body"], open[0]["files"][0]["name"]]),
        json!([["again"], "insult", "a.txt"])
    );
    let report = format!("/v1/reports/{}", open[0]["id"].as_str().unwrap_or_default());
    let evidence = format!("{report}/files/{}", file["file"].as_str().unwrap_or_default());
    assert_eq!(t.api.get(&evidence).await?.text, "proof");
    t.api.post(&format!("{report}/resolution"), json!({"note": "warned"})).await?.ok()?;
    assert_eq!(
        (reports(t, "open").await?, column(&reports(t, "resolved").await?, "note")),
        (json!([]), json!(["warned"]))
    );

    t.api.post("/v1/users/report-ben/erasure", json!({})).await?;
    // An erasure first waits until the user's sessions have ended.
    await_condition("the report goes with its author", Duration::from_secs(60), async || {
        match reports(t, "resolved").await {
            Ok(left) if left == json!([]) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
    .await?;
    assert_eq!(t.api.get(&evidence).await?.status, 404);
    Ok(())
}

async fn lists_span_cells(t: &ApiCluster) -> anyhow::Result<()> {
    let users = crowd("listed");
    for user in &users {
        t.api.put(&format!("/v1/users/{user}/ban"), json!({})).await?.ok()?;
    }
    t.api.delete("/v1/users/listed0/ban").await?.ok()?;
    let (mut banned, mut query) = (Vec::new(), Some(String::new()));
    while let Some(cursor) = query {
        let page = t.api.get(&format!("/v1/bans?limit=3{cursor}")).await?.ok()?;
        banned.extend(items(&page["bans"]).iter().map(|ban| ban["user"].as_str().unwrap_or_default().to_owned()));
        query = page["next"].as_str().map(|next| format!("&cursor={next}"));
    }
    banned.sort();
    assert_eq!(banned, users[1..]);

    let profiles: Vec<_> = users.iter().map(|user| json!({"user": user, "name": user.to_uppercase()})).collect();
    assert_eq!(
        column(&t.api.put("/v1/profiles", json!({"profiles": profiles})).await?.ok()?["profiles"], "user"),
        json!(users)
    );
    let read = t.api.get("/v1/profiles?user=listed3&user=nobody&user=listed1").await?.ok()?;
    assert_eq!(column(&read["profiles"], "name"), json!(["LISTED3", null, "LISTED1"]));
    assert_eq!(t.api.get(&format!("/v1/profiles?{}", "user=a&".repeat(101))).await?.status, 413);

    let cells = t.api.get("/v1/cells").await?.ok()?;
    let share: f64 = items(&cells["cells"]).iter().filter_map(|cell| cell["load"]["share"].as_f64()).sum();
    assert!(column(&cells["cells"], "cell") == json!(["c0", "c1"]) && (share - 1.0).abs() < 0.01, "{cells}");
    Ok(())
}

async fn a_silence_ends_by_itself(t: &ApiCluster) -> anyhow::Result<()> {
    let conv = post_group(t, json!({"name": "loud", "users": ["quiet-ann"]})).await?;
    let mut ann = t.fixture.open("quiet-ann", "phone", 0).await?;
    let silence = format!("{}/silenced/quiet-ann", path(&conv));
    t.api.put(&silence, json!({})).await?.ok()?;
    t.api.put(&format!("{}/restrictions", path(&conv)), json!({})).await?.ok()?;
    assert_eq!(outcome(&mut ann, &conv, "send", json!({"body": 1})).await?, "denied");
    ann.wait_event(|event| event["silenced"] == true).await?;
    ann.buffered.clear();
    let now = ann.request(json!({"t": "ping"})).await?["now"].as_u64().unwrap_or_default();
    t.api.put(&silence, json!({"until": now + 1_500})).await?.ok()?;
    event_like(&mut ann, "state", json!({"silenced": null})).await?;
    post(&mut ann, &conv, "sorry").await
}

async fn the_hook_sees_every_text(t: &ApiCluster, hook: &Receiver) -> anyhow::Result<()> {
    let group = json!({"name": "shop", "key": "hooked", "tags": ["a"], "owner": "hook-ann", "users": [], "rules": {"join": "open"}});
    let conv = post_group(t, group).await?;
    let mut ann = t.fixture.open("hook-ann", "phone", 0).await?;
    post(&mut ann, &conv, "hello").await?;
    for (text, expected) in [("forbidden", "rejected"), ("fine", "ok")] {
        let fields = json!({"cseq": 1, "key": text, "on": true, "name": text, "size": 1});
        for command in ["react", "rename", "upload"] {
            assert_eq!(outcome(&mut ann, &conv, command, fields.clone()).await?, expected, "{command}");
        }
        assert_eq!(
            outcome(&mut t.fixture.open(&format!("hook-{text}"), "phone", 1).await?, &conv, "join", json!({})).await?,
            expected
        );
    }
    // `edit` is not among the hook's types.
    apply(&mut ann, &conv, "edit", json!({"cseq": 1, "body": "forbidden"})).await?;
    let calls: Vec<_> = hook.received().into_iter().map(|call| call.json).filter(|call| call["conv"] == conv).collect();
    assert!(
        calls.len() == 9
            && calls.iter().all(|call| call["conversation"] == json!({"key": "hooked", "tags": ["a"], "data": null})),
        "{calls:?}"
    );
    Ok(())
}
