//! A release with a platform team's values, which exports traces.

use anyhow::{Context, ensure};
use e2e_kit::collector::Collector;
use e2e_kube::{Cluster, Load, until};
use serde_json::json;
use tokio::net::UnixListener;

use crate::install::{CURRENT_IMAGES, PREVIOUS_CHART, create_namespace};
use crate::refusals::chat_cluster;
use crate::{HEAL_LIMIT, wait_settled};

/// The control plane's address on the bridge between the test nodes, as in `cluster/lib.sh`.
const ADDRESS: &str = "10.77.0.1";
const PORT: u16 = 19_418;

/// Upgrades from chart 0.1.0 with `--reuse-values`, renames the operator, and runs it as a random user.
pub(crate) async fn release_with_custom_values(cluster: &Cluster) -> anyhow::Result<()> {
    let team = &cluster.in_namespace("traced").await?;
    let folder = tempfile::tempdir()?;
    let collector = Collector::start(UnixListener::bind(folder.path().join("collector.sock"))?);
    let relay = format!("socat TCP-LISTEN:{PORT},bind={ADDRESS},fork,reuseaddr UNIX-CONNECT:collector.sock");
    let _relay = cluster.spawn_inside(&relay, folder.path())?;
    let tracing = json!({ "sampleRatio": 0.5, "endpoint": format!("http://{ADDRESS}:{PORT}") });
    let values = json!({
        "fullnameOverride": "renamed",
        "commonLabels": { "team": "blue" },
        "podLabels": { "tier": "control" },
        "podAnnotations": { "example.com/owner": "blue" },
        "priorityClassName": "traced",
        "affinity": { "nodeAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": { "nodeSelectorTerms": [
            { "matchExpressions": [{ "key": "kubernetes.io/hostname", "operator": "In", "values": ["n2"] }] },
        ] } } },
        "podSecurityContext": { "runAsUser": 1_000_680_000, "runAsGroup": 0 },
        "extraEnv": [{ "name": "OTEL_SERVICE_NAME", "value": "blue-operator" }],
        "tracing": tracing,
    });
    let file = folder.path().join("values.json");
    std::fs::write(&file, values.to_string())?;

    create_namespace(team).await?;
    team.kubectl("create priorityclass traced --value=0").await?;
    team.helm(&format!("install chatcells {PREVIOUS_CHART} {CURRENT_IMAGES} --skip-crds --set replicas=1")).await?;
    team.helm("upgrade chatcells charts/chatcells --reuse-values --wait --timeout 60s").await?;
    let upgrade = "upgrade chatcells charts/chatcells --reuse-values --wait --timeout 60s --values";
    team.helm(&format!("{upgrade} {}", file.display())).await?;
    let fields = ["nodeName", "serviceAccountName", "priorityClassName", "securityContext.runAsUser"];
    let fields = fields.map(|field| format!("{{.items[*].spec.{field}}}")).join(",");
    let pod = team.kubectl(&format!("get pods -l team=blue,tier=control -o jsonpath={fields}")).await?;
    ensure!(pod == "n2,renamed,traced,1000680000", "the operator's pod has {pod}");

    let spec = json!({ "resources": { "cpu": "50m" }, "storage": { "whenDeleted": "Delete" }, "tracing": tracing });
    team.kubectl_with("apply -f -", &chat_cluster("demo", &spec.to_string())).await?;
    wait_settled(team).await?;
    Load::start(team, "traced").await?.finish().await?;
    until("reconciliations and commands are traced", HEAL_LIMIT, async || has_both_traces(&collector)).await?;

    team.kubectl("delete chatcluster demo").await?;
    team.helm("uninstall chatcells").await?;
    team.kubectl("delete priorityclass/traced namespace/traced --wait=false").await.map(drop)
}

fn has_both_traces(collector: &Collector) -> anyhow::Result<bool> {
    let traces = collector.traces();
    let seen = || format!("{} traces, the last of which is {:?}", traces.len(), traces.last());
    let steps = ["dereference", "validate", "survey", "build", "apply", "update_status"];
    let reconciled = traces.iter().find(|root| steps.iter().all(|step| root.child(step).is_some()));
    let reconciled = reconciled.with_context(|| format!("no reconciliation has every step: {}", seen()))?;
    let attributes = ["service.name", "k8s.namespace.name", "chatcells.cluster"].map(|key| reconciled.get(key));
    ensure!(attributes == ["blue-operator", "traced", "demo"], "{reconciled:?}");

    let is_forwarded = traces.iter().filter(|root| root.name == "send").any(|send| {
        let commit = send.child("home").and_then(|home| home.child("commit"));
        commit.is_some_and(|commit| commit.get("service.instance.id") != send.get("service.instance.id"))
    });
    ensure!(is_forwarded, "no send has a commit in another pod: {}", seen());
    Ok(true)
}
