//! Gateways behind the client Service are enabled, autoscaled, updated and disabled under chat load.

use std::collections::BTreeSet;

use anyhow::{Context, ensure};
use e2e_kube::{Cluster, ExternalMetric, Load, report, until};
use serde_json::{Value, json};

use crate::{HEAL_LIMIT, patch_spec, wait_settled};

const GATEWAYS: &str = "chatcells.dev/cluster=demo,chatcells.dev/gateway";
const REPLICAS: &str = "chatcells.dev/cluster=demo,chatcells.dev/cell";
const DEPLOYMENT: &str = "deployment/demo-gateway";

const IMAGES: [&str; 2] =
    [concat!("docker.io/chatcells/cell:", env!("CARGO_PKG_VERSION")), "docker.io/chatcells/cell:next"];

pub(crate) async fn behind_the_service(cluster: &Cluster) -> anyhow::Result<()> {
    let replicas = pod_fields(cluster, REPLICAS, "metadata.uid").await?;
    patch_spec(cluster, r#"{"gateway":{"replicas":2,"resources":{"cpu":"50m","memory":"256Mi"}}}"#).await?;
    gateways_serve(cluster, 2).await?;
    ensure!(
        pod_fields(cluster, REPLICAS, "metadata.uid").await? == replicas,
        "switching gateways on restarted a replica"
    );

    let load = Load::start(cluster, "gateways").await?;
    let (at_gateways, at_replicas) = (connections(cluster, GATEWAYS).await?, connections(cluster, REPLICAS).await?);
    ensure!(at_gateways > 0.0, "the gateways have no connections, and the replicas have {at_replicas}");

    scaled_by_an_autoscaler(cluster).await.context("with an autoscaler")?;
    rolled_with_the_image(cluster).await.context("with another image")?;

    patch_spec(cluster, r#"{"gateway":{"replicas":1}}"#).await?;
    gateways_serve(cluster, 1).await.context("a change of spec.gateway.replicas overrides the autoscaler's number")?;

    patch_spec(cluster, r#"{"gateway":null}"#).await?;
    until("nothing is left of the gateways", HEAL_LIMIT, async || {
        let left = cluster.kubectl(&format!("get deployments,pods,services,pdb -l {GATEWAYS} -o name")).await?;
        ensure!(left.is_empty(), "there are still {left}");
        Ok(true)
    })
    .await?;
    wait_settled(cluster).await?;
    service_selects(cluster, REPLICAS).await?;
    let outcome = load.finish().await?;
    report(format!("the longest reconnect took {:?}", outcome.longest_reconnect));
    let failed = cluster.kubectl("get events --field-selector=reason=FailedPreStopHook").await?;
    ensure!(!failed.contains("demo-gateway"), "a gateway was not drained: {failed}");
    Ok(())
}

async fn scaled_by_an_autoscaler(cluster: &Cluster) -> anyhow::Result<()> {
    let metric = ExternalMetric::serve(cluster, "3").await?;
    let deployment = json!({ "apiVersion": "apps/v1", "kind": "Deployment", "name": "demo-gateway" });
    metric.autoscale(deployment, json!({ "type": "AverageValue", "averageValue": "1" })).await?;
    until("the autoscaler adds a gateway", HEAL_LIMIT, async || Ok(metric.scale_after(DEPLOYMENT, 2).await? == 3))
        .await?;
    // Without the autoscaler, nothing would correct an operator that scales the Deployment back.
    metric.delete().await?;
    gateways_serve(cluster, 3).await
}

async fn rolled_with_the_image(cluster: &Cluster) -> anyhow::Result<()> {
    let current = pod_fields(cluster, GATEWAYS, "spec.containers[0].image").await?;
    let next = IMAGES.into_iter().find(|image| !current.contains(*image)).context("the gateways have both images")?;
    patch_spec(cluster, &json!({ "image": next }).to_string()).await?;
    until("all replicas and gateways run the other image", HEAL_LIMIT * 2, async || {
        let images = pod_fields(cluster, "chatcells.dev/cluster=demo", "spec.containers[0].image").await?;
        ensure!(images.iter().eq([next]), "the pods have {images:?}");
        Ok(true)
    })
    .await?;
    gateways_serve(cluster, 3).await.context("the rolling update keeps the autoscaler's number")
}

/// Waits until the status lists this many ready gateways and no others, and the Service selects exactly those.
async fn gateways_serve(cluster: &Cluster, count: usize) -> anyhow::Result<()> {
    until(&format!("{count} gateways are ready"), HEAL_LIMIT, async || {
        let status = cluster.get("chatcluster demo").await?["status"].take();
        let gateways = status["gateways"].as_array().map(Vec::as_slice).unwrap_or_default();
        let are_ready = gateways.len() == count && gateways.iter().all(|gateway| gateway["ready"] == true);
        ensure!(
            are_ready,
            "status.gateways is {}, and the conditions are {}",
            status["gateways"],
            status["conditions"]
        );
        Ok(true)
    })
    .await?;
    wait_settled(cluster).await?;
    service_selects(cluster, GATEWAYS).await
}

async fn service_selects(cluster: &Cluster, pods: &str) -> anyhow::Result<()> {
    until(&format!("the Service has the pods {pods}"), HEAL_LIMIT, async || {
        let slices = cluster.get("endpointslices -l kubernetes.io/service-name=demo").await?;
        let endpoints = items(&slices["items"]).flat_map(|slice| items(&slice["endpoints"]));
        let ready = endpoints.filter(|endpoint| endpoint["conditions"]["ready"] == true);
        let selected: BTreeSet<String> =
            ready.filter_map(|endpoint| Some(endpoint["targetRef"]["name"].as_str()?.to_owned())).collect();
        let expected = pod_fields(cluster, pods, "metadata.name").await?;
        ensure!(selected == expected, "the ready endpoints are {selected:?}, not {expected:?}");
        Ok(true)
    })
    .await
    .map(drop)
}

/// The sum of the gauge `chatcells_connections` over these pods.
async fn connections(cluster: &Cluster, pods: &str) -> anyhow::Result<f64> {
    let mut sum = 0.0;
    for pod in pod_fields(cluster, pods, "metadata.name").await? {
        let metrics = cluster.http_get(&format!("{pod}:9090"), "/metrics").await?;
        let series = metrics.lines().filter(|line| line.split(['{', ' ']).next() == Some("chatcells_connections"));
        sum += series.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum::<f64>();
    }
    Ok(sum)
}

async fn pod_fields(cluster: &Cluster, selector: &str, field: &str) -> anyhow::Result<BTreeSet<String>> {
    let values = cluster.kubectl(&format!("get pods -l {selector} -o jsonpath={{.items[*].{field}}}")).await?;
    Ok(values.split_whitespace().map(str::to_owned).collect())
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
