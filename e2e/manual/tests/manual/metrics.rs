//! The metrics reference, from what a running replica and the operator expose.

use std::collections::BTreeMap;
use std::time::Duration;

use e2e_conformance::receiver::{Receiver, SECRET};
use e2e_conformance::tls::Certificate;
use e2e_kit::{StandaloneReplica, await_condition, metrics};
use serde_json::json;

use crate::table_cell;

const INTRODUCTION: &str = "# Metrics reference

Replicas and the operator serve these metrics at `/metrics` on the metrics port (9090 on Kubernetes), in the OpenMetrics format.
[Monitoring](../operations/monitoring.md) explains how to scrape them and which ones to watch.
";

const START_TIMEOUT: Duration = Duration::from_secs(30);

#[tokio::test]
async fn the_metrics_reference_is_what_the_programs_expose() -> anyhow::Result<()> {
    let replica = table(&replica_exposition().await?);
    let operator = table(&operator_controller::ops::every_metric()?);
    let page = format!("{INTRODUCTION}\n## Replicas\n\n{replica}\n## Operator\n\n{operator}");
    for file in ["charts/chatcells/alerts.yaml", "charts/chatcells/dashboard.json"] {
        let text = std::fs::read_to_string(crate::root().join(file))?;
        let words = text.split(|character: char| !character.is_ascii_alphanumeric() && character != '_');
        // `chatcells_dev_*` are labels.
        for name in words.filter(|word| word.starts_with("chatcells_") && !word.starts_with("chatcells_dev_")) {
            let name = name.trim_end_matches("_bucket").trim_end_matches("_count").trim_end_matches("_sum");
            assert!(page.contains(&format!("| `{name}` |")), "{file} uses {name}, which the reference lacks");
        }
    }
    crate::compare_page("metrics.md", &page)
}

/// Some metrics exist only with TLS, a backup, cold storage, a file store, a webhook or the hook, and some only once the replica has loaded its state.
async fn replica_exposition() -> anyhow::Result<String> {
    let folder = tempfile::tempdir()?;
    let certificate = Certificate::new()?;
    let mut flags = vec![format!("--backup-store=file://{}", folder.path().join("store").display())];
    flags.push(format!("--files-dir={}", folder.path().join("files").display()));
    flags.push(format!("--cold-store=file://{}", folder.path().join("cold").display()));
    let signing = folder.path().join("signing.key");
    std::fs::write(&signing, SECRET)?;
    let endpoint = json!({"url": Receiver::start().await?.url, "signingFile": signing});
    let hook = json!({"endpoint": endpoint, "timeoutMs": 1000, "onFailure": "allow"});
    let backend = json!({"subscriptions": [{"name": "crm", "endpoint": endpoint}], "beforeSend": hook});
    flags.push(format!("--backend={backend}"));
    for (flag, contents) in [
        ("tls-certificate", certificate.public()),
        ("tls-key", certificate.secret()),
        ("token-key", "k".repeat(64)),
        ("backup-key-file", "a".repeat(64)),
    ] {
        let file = folder.path().join(flag);
        std::fs::write(&file, contents)?;
        flags.push(format!("--{flag}={}", file.display()));
    }
    let replica = StandaloneReplica::start(&flags.iter().map(String::as_str).collect::<Vec<_>>()).await?;
    let exposition = await_condition("the replica is the leader and has a backup", START_TIMEOUT, async || {
        let text = metrics::scrape(&replica.metrics).await.map_err(|error| format!("{error:#}"))?;
        if text.contains("chatcells_backup_base_age_seconds") && text.contains("chatcells_cold_bytes") {
            Ok(text)
        } else {
            Err(text)
        }
    })
    .await?;
    replica.finish();
    Ok(exposition)
}

fn table(exposition: &str) -> String {
    let comments = |keyword: &str| -> BTreeMap<&str, &str> {
        exposition.lines().filter_map(|line| line.strip_prefix(keyword)?.split_once(' ')).collect()
    };
    let help = comments("# HELP ");
    let mut text = "| Metric | Type | Description |\n|---|---|---|\n".to_owned();
    for (name, kind) in comments("# TYPE ") {
        let suffix = if kind == "counter" { "_total" } else { "" };
        text += &format!("| `{name}{suffix}` | {kind} | {} |\n", table_cell(help[name]));
    }
    text
}
