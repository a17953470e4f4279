//! `kubectl chat bundle`: writes a support bundle. An item that cannot be fetched is replaced by its error message.

use std::fs;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context;
use futures_util::{StreamExt, stream};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use k8s_openapi::api::events::v1::Event;
use kube::api::{ListParams, LogParams};
use kube::{Api, Client, ResourceExt};
use operator_terminal::output::print_line;
use serde_json::Value;
use tokio::time::timeout;

use crate::cli::BundleArgs;
use crate::cluster_handle::ClusterHandle;

/// Without a timeout, the request to a pod that is not running would be retried for minutes.
const METRICS_TIMEOUT: Duration = Duration::from_secs(10);
const LOG_TIMEOUT: Duration = Duration::from_secs(60);
const TIMED_OUT: &str = "timed out waiting for the pod";

/// Pods are queried concurrently, because each pod on a dead node takes the full timeouts.
const CONCURRENT_PODS: usize = 16;

/// The number of most recent lines per container.
const LOG_LINES_MAX: i64 = 20_000;

const OPERATOR: &str = "app.kubernetes.io/name=chatcells-operator";

pub(crate) async fn run(handle: &ClusterHandle, args: &BundleArgs) -> anyhow::Result<ExitCode> {
    let folder = &args.folder;
    fs::create_dir(folder).with_context(|| format!("failed to create directory {}", folder.display()))?;
    let write = |name: &str, contents: anyhow::Result<String>| {
        let contents = contents.unwrap_or_else(|error| format!("{error:#}\n"));
        fs::write(folder.join(name), contents).with_context(|| format!("failed to write {name}"))
    };
    let selector = handle.selector();
    write("chatcluster.json", handle.raw_cluster().await.and_then(|objects| to_json(&objects)))?;
    write("chatcells.json", handle.cells().await.and_then(|objects| to_json(&objects)))?;
    write("rangemoves.json", handle.moves().await.and_then(|objects| to_json(&objects)))?;
    write("statefulsets.json", list_json(&handle.api::<StatefulSet>(), &selector).await)?;
    write("volumes.json", list_json(&handle.api::<PersistentVolumeClaim>(), &selector).await)?;
    write("events.json", list_json(&handle.api::<Event>(), &ListParams::default()).await)?;
    let api = handle.api::<Pod>();
    let mut pods = api.list(&selector).await.context("failed to list pods")?.items;
    write("pods.json", to_json(&pods))?;
    let operators = api.list(&ListParams::default().labels(OPERATOR)).await.context("failed to list pods")?.items;
    if operators.is_empty() {
        let advice = format!(
            "no operator pod in this namespace; add the output of `kubectl logs -n OPERATOR-NAMESPACE -l {OPERATOR} --tail=-1`"
        );
        print_line(&advice)?;
        write("operator.log", Ok(advice))?;
    }
    pods.extend(operators);
    let fetch = async |pod: Pod| {
        let name = pod.name_any();
        let metrics = metrics(&handle.client, &handle.namespace, &name);
        let outputs = tokio::join!(log(&api, &pod, false), log(&api, &pod, true), metrics);
        (name, outputs)
    };
    let mut results = stream::iter(pods.iter().cloned()).map(fetch).buffer_unordered(CONCURRENT_PODS);
    while let Some((name, (current, previous, metrics))) = results.next().await {
        write(&format!("{name}.log"), current)?;
        // A previous log exists only if the container has restarted.
        if let Ok(previous) = previous {
            write(&format!("{name}.before.log"), Ok(previous))?;
        }
        write(&format!("{name}.metrics"), metrics)?;
    }
    print_line(format_args!(
        "wrote {}: support bundle for cluster {}, without secrets or chat messages",
        absolute(folder).display(),
        handle.name
    ))?;
    Ok(ExitCode::SUCCESS)
}

fn absolute(folder: &Path) -> std::path::PathBuf {
    std::path::absolute(folder).unwrap_or_else(|_| folder.to_owned())
}

fn to_json(objects: &impl serde::Serialize) -> anyhow::Result<String> {
    let mut objects = serde_json::to_value(objects)?;
    strip_managed_fields(&mut objects);
    Ok(serde_json::to_string_pretty(&objects)?)
}

/// Removes `managedFields`, which make up most of an object and are of no use in a bundle.
fn strip_managed_fields(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.remove("managedFields");
            fields.values_mut().for_each(strip_managed_fields);
        }
        Value::Array(items) => items.iter_mut().for_each(strip_managed_fields),
        _ => {}
    }
}

async fn list_json<K>(api: &Api<K>, params: &ListParams) -> anyhow::Result<String>
where
    K: Clone + std::fmt::Debug + serde::de::DeserializeOwned + serde::Serialize,
{
    to_json(&api.list(params).await?.items)
}

async fn log(api: &Api<Pod>, pod: &Pod, previous: bool) -> anyhow::Result<String> {
    // The API server requires the name if the pod has sidecars.
    let mut names = pod.spec.iter().flat_map(|spec| &spec.containers).map(|container| &container.name);
    let container = names.find(|name| *name == "cell" || *name == "operator").cloned();
    let params = LogParams { container, previous, tail_lines: Some(LOG_LINES_MAX), ..LogParams::default() };
    Ok(timeout(LOG_TIMEOUT, api.logs(&pod.name_any(), &params)).await.context(TIMED_OUT)??)
}

/// Fetches through the API server's proxy, so that no network route to the pods is needed.
async fn metrics(client: &Client, namespace: &str, pod: &str) -> anyhow::Result<String> {
    let path = format!("/api/v1/namespaces/{namespace}/pods/{pod}:9090/proxy/metrics");
    let request = http::Request::get(path).body(Vec::new())?;
    Ok(timeout(METRICS_TIMEOUT, client.request_text(request)).await.context(TIMED_OUT)??)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn managed_fields_are_stripped_at_any_depth() {
        let object = json!([{ "metadata": { "name": "a", "managedFields": [1] } }]);
        assert_eq!(
            to_json(&object).unwrap(),
            serde_json::to_string_pretty(&json!([{ "metadata": { "name": "a" } }])).unwrap()
        );
    }
}
