//! The server API serves the data directories of earlier versions as they did. See `e2e/faults/fixtures/README.md`.

use std::collections::BTreeMap;
use std::process::Command;

use anyhow::Context;
use e2e_conformance::Api;
use e2e_kit::{LocalCluster, Options, Poller};
use serde::Deserialize;
use serde_json::{Value, json};

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../faults/fixtures");

#[derive(Deserialize)]
struct Expected {
    api: Recorded,
}

#[derive(Deserialize)]
struct Recorded {
    key: String,
    reads: BTreeMap<String, Value>,
    banned: Vec<String>,
    /// The contents of each file, by the route that returns its URL.
    #[serde(default)]
    files: BTreeMap<String, String>,
}

#[tokio::test(flavor = "multi_thread")]
async fn keys_groups_profiles_bans_and_backlogs_are_as_they_were_written() -> anyhow::Result<()> {
    check("level-5").await
}

#[tokio::test(flavor = "multi_thread")]
async fn files_are_as_they_were_written() -> anyhow::Result<()> {
    check("level-6").await
}

async fn check(name: &str) -> anyhow::Result<()> {
    let (folder, fixture) = (tempfile::tempdir()?, format!("{FIXTURES}/{name}.tar.gz"));
    anyhow::ensure!(Command::new("tar").args(["-xzf", &fixture, "-C"]).arg(folder.path()).status()?.success());
    let Expected { api: recorded } = serde_json::from_slice(&std::fs::read(folder.path().join("expected.json"))?)?;
    let options = Options { replicas: 1, data: Some(folder.path().join("data")), ..Options::default() };
    let mut cluster = LocalCluster::start(options).await?;
    let api = Api::of(&cluster, &recorded.key).await?;
    api.wait_ready().await?;

    for (path, response) in &recorded.reads {
        let mut actual = api.get(path).await?.ok()?;
        // At level 7, a group takes one event to tell its members their roles.
        if let Some(eseq) = response["eseq"].as_u64().filter(|eseq| actual["eseq"] == eseq + 1) {
            actual["eseq"] = eseq.into();
        }
        assert_includes(&actual, response, path);
    }
    for (path, contents) in &recorded.files {
        let link = api.get(path).await?.ok()?;
        assert_eq!(api.get(link["url"].as_str().context("the link has no url")?).await?.text, *contents);
    }
    for user in &recorded.banned {
        let refused = Poller::new(&cluster.target().await?, user)?.welcome().await.err().context("a ban was lost")?;
        assert!(format!("{refused:#}").contains("banned"), "{refused:#}");
    }
    let mut pulled = Vec::new();
    loop {
        let pull = api.post("/v1/subscriptions/archive/pull", json!({"limit": 100, "wait_ms": 1_500})).await?.ok()?;
        let Some(ack) = pull.get("ack") else { break };
        api.post("/v1/subscriptions/archive/ack", json!({ "ack": ack })).await?.ok()?;
        pulled.extend(pull["events"].as_array().into_iter().flatten().map(|event| event["id"].clone()));
    }
    for event in recorded.reads.values().filter_map(|response| response["events"].as_array()).flatten() {
        assert!(pulled.contains(&event["id"]), "{event} is no longer in the backlog");
    }
    cluster.finish().await
}

/// A later release may add fields, and a `mid` is dropped with age.
fn assert_includes(actual: &Value, recorded: &Value, path: &str) {
    match (actual, recorded) {
        (_, Value::Object(fields)) => {
            let lasting = fields.iter().filter(|(name, _)| *name != "mid");
            lasting.for_each(|(name, field)| assert_includes(&actual[name], field, &format!("{path} {name}")));
        }
        (Value::Array(actual), Value::Array(items)) if actual.len() == items.len() => {
            actual.iter().zip(items).for_each(|(actual, item)| assert_includes(actual, item, path));
        }
        _ => assert_eq!(actual, recorded, "{path}"),
    }
}
