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
use operator_show::output::say;
use serde_json::Value;
use tokio::time::timeout;

use crate::cli::BundleArgs;
use crate::place::Place;

/// Without a timeout, the request to a pod that is not running would be retried for minutes.
const METRICS_TIMEOUT: Duration = Duration::from_secs(10);
const LOG_TIMEOUT: Duration = Duration::from_secs(60);
const NO_ANSWER: &str = "timed out waiting for the pod";

/// Pods are queried concurrently, because each pod on a dead node takes the full timeouts.
const PODS_AT_ONCE: usize = 16;

/// The number of most recent lines per container.
const LOG_LINES_MAX: i64 = 20_000;

const OPERATOR: &str = "app.kubernetes.io/name=chatcells-operator";

pub(crate) async fn run(place: &Place, args: &BundleArgs) -> anyhow::Result<ExitCode> {
    let folder = &args.folder;
    fs::create_dir(folder).with_context(|| format!("failed to create directory {}", folder.display()))?;
    let write = |name: &str, text: anyhow::Result<String>| {
        let text = text.unwrap_or_else(|error| format!("{error:#}\n"));
        fs::write(folder.join(name), text).with_context(|| format!("failed to write {name}"))
    };
    let ours = place.ours();
    write("chatcluster.json", place.whole_cluster().await.and_then(|found| text(&found)))?;
    write("chatcells.json", place.cells().await.and_then(|found| text(&found)))?;
    write("rangemoves.json", place.moves().await.and_then(|found| text(&found)))?;
    write("statefulsets.json", listed(&place.api::<StatefulSet>(), &ours).await)?;
    write("volumes.json", listed(&place.api::<PersistentVolumeClaim>(), &ours).await)?;
    write("events.json", listed(&place.api::<Event>(), &ListParams::default()).await)?;
    let api = place.api::<Pod>();
    let mut pods = api.list(&ours).await.context("failed to list pods")?.items;
    write("pods.json", text(&pods))?;
    let operators = api.list(&ListParams::default().labels(OPERATOR)).await.context("failed to list pods")?.items;
    if operators.is_empty() {
        let advice = format!(
            "no operator pod in this namespace; add the output of `kubectl logs -n OPERATOR-NAMESPACE -l {OPERATOR} --tail=-1`"
        );
        say(&advice)?;
        write("operator.log", Ok(advice))?;
    }
    pods.extend(operators);
    let ask = async |pod: Pod| {
        let name = pod.name_any();
        let metrics = metrics(&place.client, &place.namespace, &name);
        let said = tokio::join!(log(&api, &pod, false), log(&api, &pod, true), metrics);
        (name, said)
    };
    let mut answers = stream::iter(pods.iter().cloned()).map(ask).buffer_unordered(PODS_AT_ONCE);
    while let Some((name, (now, before, metrics))) = answers.next().await {
        write(&format!("{name}.log"), now)?;
        // A previous log exists only if the container has restarted.
        if let Ok(before) = before {
            write(&format!("{name}.before.log"), Ok(before))?;
        }
        write(&format!("{name}.metrics"), metrics)?;
    }
    say(format_args!(
        "wrote {}: support bundle for cluster {}, without secrets or chat messages",
        absolute(folder).display(),
        place.name
    ))?;
    Ok(ExitCode::SUCCESS)
}

fn absolute(folder: &Path) -> std::path::PathBuf {
    std::path::absolute(folder).unwrap_or_else(|_| folder.to_owned())
}

fn text(objects: &impl serde::Serialize) -> anyhow::Result<String> {
    let mut objects = serde_json::to_value(objects)?;
    forget_managers(&mut objects);
    Ok(serde_json::to_string_pretty(&objects)?)
}

/// Removes `managedFields`, which make up most of an object and are of no use in a bundle.
fn forget_managers(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.remove("managedFields");
            fields.values_mut().for_each(forget_managers);
        }
        Value::Array(items) => items.iter_mut().for_each(forget_managers),
        _ => {}
    }
}

async fn listed<K>(api: &Api<K>, which: &ListParams) -> anyhow::Result<String>
where
    K: Clone + std::fmt::Debug + serde::de::DeserializeOwned + serde::Serialize,
{
    text(&api.list(which).await?.items)
}

async fn log(api: &Api<Pod>, pod: &Pod, previous: bool) -> anyhow::Result<String> {
    // The API server requires the name if the pod has sidecars.
    let mut names = pod.spec.iter().flat_map(|spec| &spec.containers).map(|container| &container.name);
    let container = names.find(|name| *name == "cell" || *name == "operator").cloned();
    let which = LogParams { container, previous, tail_lines: Some(LOG_LINES_MAX), ..LogParams::default() };
    Ok(timeout(LOG_TIMEOUT, api.logs(&pod.name_any(), &which)).await.context(NO_ANSWER)??)
}

/// Fetches through the API server's proxy, so that no network route to the pods is needed.
async fn metrics(client: &Client, namespace: &str, pod: &str) -> anyhow::Result<String> {
    let path = format!("/api/v1/namespaces/{namespace}/pods/{pod}:9090/proxy/metrics");
    let request = http::Request::get(path).body(Vec::new())?;
    Ok(timeout(METRICS_TIMEOUT, client.request_text(request)).await.context(NO_ANSWER)??)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn who_wrote_a_field_is_left_out_at_any_depth() {
        let object = json!([{ "metadata": { "name": "a", "managedFields": [1] } }]);
        assert_eq!(
            text(&object).unwrap(),
            serde_json::to_string_pretty(&json!([{ "metadata": { "name": "a" } }])).unwrap()
        );
    }
}
