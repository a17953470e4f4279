//! An erasure finds all of a user's text, leaves none on disk, and blocks its re-import.

use e2e_kit::file_cluster::FileCluster;
use e2e_kit::{Options, folder};
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
async fn erased_text_is_in_no_file_and_no_import_brings_it_back() -> anyhow::Result<()> {
    const TEXT: &str = "q7Zx-diagnosis-K2";
    let site = FileCluster::start(json!({"cells": 2}), None, Options { replicas: 1, ..Options::default() }).await?;
    let send = async |message| site.call("POST", "/v1/messages", Some(message)).await;
    send(json!({"from": "erin", "to": {"user": "bob"}, "body": TEXT})).await?;
    let others = send(json!({"from": "carol", "to": {"user": "bob"}, "body": "hello"})).await?["conv"].take();
    let notice = send(json!({"from": "erin", "to": {"conv": others}, "body": TEXT, "system": true})).await?;
    let export = site.path("erin.jsonl");
    site.cluster.run(&format!("users export erin --out {}", export.display())).await?;
    assert_eq!(std::fs::read_to_string(export)?.matches(TEXT).count(), 2);

    site.cluster.run("users erase erin --yes").await?;
    let message = |from, body| json!({"from": from, "ts": notice["ts"], "body": body});
    let batch =
        json!({"users": ["erin", "dave"], "after": 0, "msgs": [message("erin", TEXT), message("dave", "kept")]});
    let imported = site.call("POST", "/v1/imports", Some(batch)).await?["conv"].take();
    for (conversation, kept) in [(others, "hello"), (imported, "kept")] {
        let path = format!("/v1/conversations/{}/messages", conversation.as_str().unwrap_or_default());
        let history = site.call("GET", &path, None).await?.to_string();
        assert!(history.contains(kept) && !history.contains(TEXT), "{history}");
    }

    site.cluster.run("compact").await?;
    for file in folder::files(site.cluster.data())?.into_iter().filter(|file| file.is_file()) {
        let contains_text = std::fs::read(&file)?.windows(TEXT.len()).any(|part| part == TEXT.as_bytes());
        assert!(!contains_text, "{}", file.display());
    }
    site.cluster.finish().await
}
