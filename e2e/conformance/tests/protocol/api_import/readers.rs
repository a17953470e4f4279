//! A trial export and the final one: who can read, and what continues.

use super::*;

fn post(second: u64, user: &str, mut more: Value) -> Value {
    (more["ts"], more["user"], more["text"]) =
        (json!(TS / 1_000 + second), json!(user), json!(format!("<@U2> {second}")));
    more
}

async fn import(t: &ApiCluster, mut channel: Value, posts: &[Value]) -> anyhow::Result<Value> {
    let folder = tempfile::tempdir()?;
    (channel["id"], channel["name"], channel["creator"]) = (json!("G1"), json!("pay"), json!("U1"));
    let users = ["U1", "U2", "U3", "U4"].map(|id| json!({"id": id, "name": id}));
    fs::create_dir(folder.path().join("pay"))?;
    for (file, content) in
        [("users.json", json!(users)), ("groups.json", json!([channel])), ("pay/2026-01-01.json", json!(posts))]
    {
        fs::write(folder.path().join(file), content.to_string())?;
    }
    t.cluster.run(&format!("import slack {}", text(folder.path())?)).await?;
    t.api.get("/v1/groups/slack-G1").await?.ok()
}

#[tokio::test]
#[ignore = "long"]
async fn the_final_export_brings_removals_settings_and_later_messages() -> anyhow::Result<()> {
    let t = ApiCluster::single(json!({"retention": {"directDays": 10_000, "groupDays": 10_000}})).await?;
    let trial = [post(1, "U1", json!({"pinned_to": ["G1"]})), post(2, "U4", json!({})), post(3, "U2", json!({}))];
    let group = import(&t, json!({"members": ["U1", "U2", "U3", "U4"], "topic": {"value": "Pay"}}), &trial).await?;
    assert_eq!((&group["data"], &group["frozen"]), (&json!({"topic": "Pay"}), &json!(false)));
    t.cluster.run("users erase U4 --yes").await?;

    let last = [trial[1].clone(), post(4, "U2", json!({"thread_ts": TS / 1_000 + 1}))];
    let group = import(&t, json!({"members": ["U2", "U4", "U5"], "is_archived": true}), &last).await?;
    let (conv, path) = (&group["conv"], path(&group["conv"])?);
    assert_eq!((json!(members(&t, conv).await?), &group["frozen"]), (json!(["U2", "U5"]), &json!(true)));
    assert_eq!(t.api.get("/v1/users/U4/profile").await?.ok()?["name"], Value::Null);
    assert_eq!(t.api.get(&format!("{path}/pins")).await?.ok()?["pins"], json!([1]));
    let mentions = t.api.get(&format!("{path}/search?mentions=U2")).await?.ok()?;
    assert_eq!((json!(column(&mentions["msgs"], "/cseq")), &mentions["msgs"][0]["re"]), (json!([4, 3, 1]), &json!(1)));
    let page = t.fixture.open("U5", "phone", 0).await?.request(json!({"t": "hist", "conv": conv})).await?;
    assert_eq!(column(&page["msgs"], "/cseq").len(), 4, "a newcomer reads the past");
    t.finish().await
}

#[tokio::test]
async fn a_former_member_of_a_large_channel_reads_nothing_of_it() -> anyhow::Result<()> {
    let t = ApiCluster::single(json!({"retention": {"directDays": 10_000, "groupDays": 10_000}})).await?;
    let members = Vec::from_iter((2..300).map(|number| format!("U{number}")));
    let group = import(&t, json!({"members": members}), &[post(1, "U1", json!({})), post(2, "U2", json!({}))]).await?;
    let page = t
        .fixture
        .open("U1", "phone", 0)
        .await?
        .request(json!({"t": "hist", "conv": group["conv"], "since": 0}))
        .await?;
    assert_eq!(page["msgs"], json!([]), "{page}");
    t.finish().await
}
