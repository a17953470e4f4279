//! Monitoring a cluster from outside: events, and alerts that refer only to existing metrics.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, ensure};
use e2e_kube::Cluster;
use tokio::time::{sleep, timeout};

use crate::HEAL_LIMIT;

const QUIET: Duration = Duration::from_secs(17);

/// Each change of a condition is an event of its `ChatCluster`.
pub(crate) async fn events_report_conditions(cluster: &Cluster) -> anyhow::Result<()> {
    let events = cluster.get("events.v1.events.k8s.io --field-selector=regarding.kind=ChatCluster").await?;
    let reasons: BTreeSet<&str> =
        events["items"].as_array().into_iter().flatten().filter_map(|event| event["reason"].as_str()).collect();
    ensure!(reasons.contains("AsWished"), "nobody was told that the cluster is ready: {reasons:?}");
    Ok(())
}

/// An alert on a metric that is not exported never fires, and a dashboard panel stays empty.
pub(crate) async fn alerts_use_existing_metrics(cluster: &Cluster) -> anyhow::Result<()> {
    cluster.helm("lint --strict charts/chatcells").await?;
    let chart = cluster.helm("template chatcells charts/chatcells --set monitoring=true").await?;
    ensure!(chart.contains("kind: PodMonitor") && chart.contains("kind: PrometheusRule"), "{chart}");
    // These exist only with TLS, which this cluster lacks. The protocol test `tls_and_keys` reads them.
    let mut exported = metrics("chatcells_certificate_start_time_seconds chatcells_certificate_end_time_seconds");
    // Only with a backup: the test of the metrics reference reads them.
    exported.extend(metrics("chatcells_backup_lag_seconds chatcells_backup_base_age_seconds"));
    // Only with cold storage: the same test reads them.
    exported.extend(metrics(
        "chatcells_cold_bytes chatcells_cold_failing chatcells_cold_messages chatcells_cold_segments_degraded",
    ));
    // Only with the server API, a subscription and the hook: the same test reads them.
    exported.extend(metrics(
        "chatcells_api_requests_total chatcells_api_request_duration_seconds_bucket chatcells_hook_calls_total \
         chatcells_hook_duration_seconds_bucket chatcells_subscription_backlog_age_seconds chatcells_subscription_requests_total",
    ));
    // Only once the data has been growing for a while.
    exported.extend(metrics("chatcells_operator_cluster_capacity_full_in_days"));
    for label in ["chatcells", "chatcells-operator"] {
        let pods = cluster.get(&format!("pods -l app.kubernetes.io/name={label}")).await?;
        for pod in pods["items"].as_array().into_iter().flatten() {
            let name = pod["metadata"]["name"].as_str().unwrap_or_default();
            exported.extend(metrics(&cluster.http_get(&format!("{name}:9090"), "/metrics").await?));
        }
    }
    let alerts = metrics(include_str!("../../../../charts/chatcells/alerts.yaml"));
    let dashboard = metrics(include_str!("../../../../charts/chatcells/dashboard.json"));
    for (who, queried) in [("alerts", alerts), ("the dashboard", dashboard)] {
        let unknown: Vec<_> = queried.difference(&exported).collect();
        ensure!(queried.len() > 5 && unknown.is_empty(), "{who} ask for metrics that nobody writes: {unknown:?}");
    }
    Ok(())
}

/// A support bundle contains everything except secrets.
pub(crate) async fn top_and_support_bundle(cluster: &Cluster) -> anyhow::Result<()> {
    let context = cluster.kubectl("config current-context").await?;
    let top = timeout(HEAL_LIMIT, cluster.chatctl_until_repeated(&format!("top --context {context}"), "MESSAGES/S"))
        .await??;
    ensure!(top.contains("3/3"), "{top}");
    let folder = std::env::temp_dir().join(format!("chat-bundle-{}", std::process::id()));
    cluster.chatctl(&format!("bundle {}", folder.display())).await?;
    let read = |name: &str| std::fs::read_to_string(folder.join(name)).with_context(|| format!("no {name}"));
    for (name, expected) in [
        ("chatcluster.json", "observedGeneration"),
        ("chatcells.json", "demo-c0"),
        ("pods.json", "demo-c0-2"),
        ("events.json", "AsWished"),
        ("demo-c0-0.log", "started"),
        ("demo-c0-0.metrics", "chatcells_raft_role"),
    ] {
        ensure!(read(name)?.contains(expected), "{name} does not say `{expected}`");
    }
    let keys = cluster.get("secret demo-keys").await?;
    let keys: Vec<&str> = keys["data"].as_object().into_iter().flatten().filter_map(|(_, key)| key.as_str()).collect();
    for file in std::fs::read_dir(&folder)? {
        let text = std::fs::read_to_string(file?.path())?;
        ensure!(!keys.is_empty() && keys.iter().all(|key| !text.contains(key)), "a secret is in the bundle");
    }
    std::fs::remove_dir_all(&folder)?;
    Ok(())
}

/// An idle operator makes no API calls, except for its lease, the watches that it renews, and the keys Secret, which it
/// polls.
pub(crate) async fn an_idle_operator_is_quiet(cluster: &Cluster) -> anyhow::Result<()> {
    let before = (calls(cluster, "GET").await?, calls(cluster, "WATCH").await?);
    sleep(QUIET).await;
    let (reads, watches) = (calls(cluster, "GET").await? - before.0, calls(cluster, "WATCH").await? - before.1);
    // At least three reconciliations ran in between, with twelve calls each.
    ensure!(reads < 11.0, "a quiet cluster was read {reads} times in {QUIET:?}");
    ensure!(watches <= 12.0, "twelve watches began anew {watches} times in {QUIET:?}");
    Ok(())
}

/// The number of API calls of the active operator so far. The standby only polls the lease.
async fn calls(cluster: &Cluster, method: &str) -> anyhow::Result<f64> {
    let mut sum = 0.0;
    let pods = cluster.get("pods -l app.kubernetes.io/name=chatcells-operator").await?;
    for pod in pods["items"].as_array().into_iter().flatten() {
        let name = pod["metadata"]["name"].as_str().unwrap_or_default();
        let text = cluster.http_get(&format!("{name}:9090"), "/metrics").await?;
        if !text.lines().any(|line| line == "chatcells_operator_leads 1") {
            continue;
        }
        let name = format!("chatcells_operator_api_calls_total{{method=\"{method}\"");
        let calls = text.lines().filter(|line| line.starts_with(&name));
        let counts = calls.map(|line| line.rsplit(' ').next().unwrap_or_default().parse::<f64>());
        sum += counts.sum::<Result<f64, _>>()?;
    }
    ensure!(sum > 0.0, "the operator does not say what it asks the API server for");
    Ok(sum)
}

/// The words with the prefix of the project's metrics, except for labels that are derived from pod labels.
fn metrics(text: &str) -> BTreeSet<String> {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    let ours = words.filter(|word| word.starts_with("chatcells_") && !word.starts_with("chatcells_dev_"));
    ours.map(str::to_owned).collect()
}
