//! A stand-in for the external metrics API, from which a HorizontalPodAutoscaler reads one value.
//!
//! The autoscaler lists `/apis/external.metrics.k8s.io/v1beta1/namespaces/NAMESPACE/METRIC`. A custom resource of that group
//! and name makes the API server itself answer in the expected form, so no adapter has to run.

use std::time::Duration;

use anyhow::ensure;
use serde_json::{Value, json};

use crate::{Cluster, until};

const GROUP: &str = "external.metrics.k8s.io";
const NAME: &str = "chatload";

/// The API server needs a moment to serve a new definition.
const SERVED_LIMIT: Duration = Duration::from_secs(30);

/// One metric in the cluster's namespace.
pub struct ExternalMetric<'a>(&'a Cluster);

impl<'a> ExternalMetric<'a> {
    /// Returns when the API serves `value`, which is a quantity.
    ///
    /// # Errors
    /// If the API server refuses the definition, or does not serve it.
    pub async fn serve(cluster: &'a Cluster, value: &str) -> anyhow::Result<Self> {
        let schema = json!({ "openAPIV3Schema": { "type": "object", "x-kubernetes-preserve-unknown-fields": true } });
        let definition = json!({
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {
                "name": format!("{NAME}.{GROUP}"),
                "annotations": { "api-approved.kubernetes.io": "unapproved, a stand-in for tests" },
            },
            "spec": {
                "group": GROUP,
                "scope": "Namespaced",
                "names": { "plural": NAME, "kind": "ExternalMetricValue", "listKind": "ExternalMetricValueList" },
                "versions": [{ "name": "v1beta1", "served": true, "storage": true, "schema": schema }],
            },
        });
        cluster.kubectl_with("apply -f -", &definition.to_string()).await?;
        let metric = Self(cluster);
        until("the metrics API answers", SERVED_LIMIT, async || metric.set(value).await.map(|()| true)).await?;
        Ok(metric)
    }

    /// # Errors
    /// If the API does not answer with the new value.
    pub async fn set(&self, value: &str) -> anyhow::Result<()> {
        let object = json!({
            "apiVersion": format!("{GROUP}/v1beta1"),
            "kind": "ExternalMetricValue",
            "metadata": { "name": "only" },
            "metricName": NAME,
            "timestamp": "2027-01-01T00:00:00Z",
            "value": value,
        });
        self.0.kubectl_with("apply --validate=false -f -", &object.to_string()).await?;
        let path = format!("/apis/{GROUP}/v1beta1/namespaces/{}/{NAME}", self.0.namespace());
        let list: Value = serde_json::from_str(&self.0.kubectl(&format!("get --raw {path}")).await?)?;
        ensure!(list["items"][0]["value"] == value, "{path} answers {list}");
        Ok(())
    }

    /// Creates the HorizontalPodAutoscaler `demo`, which keeps `scaled` between 1 and 4 and scales down without delay.
    /// `target` is that of an external metric.
    ///
    /// # Errors
    /// If `kubectl` fails.
    pub async fn autoscale(&self, scaled: Value, target: Value) -> anyhow::Result<()> {
        let autoscaler = json!({
            "apiVersion": "autoscaling/v2",
            "kind": "HorizontalPodAutoscaler",
            "metadata": { "name": "demo" },
            "spec": {
                "scaleTargetRef": scaled,
                "minReplicas": 1,
                "maxReplicas": 4,
                "metrics": [{ "type": "External", "external": { "metric": { "name": NAME }, "target": target } }],
                "behavior": { "scaleDown": { "stabilizationWindowSeconds": 0 } },
            },
        });
        self.0.kubectl_with("apply -f -", &autoscaler.to_string()).await.map(drop)
    }

    /// Returns the scale of `object`, such as `deployment/demo`, if it differs from `from`.
    ///
    /// # Errors
    /// If the scale is unchanged. The error includes the autoscaler's status, which has the reason.
    pub async fn scale_after(&self, object: &str, from: u64) -> anyhow::Result<u64> {
        let scale = self.0.get(&format!("{object} --subresource=scale")).await?;
        let now = scale["spec"]["replicas"].as_u64().unwrap_or_default();
        if now == from {
            let status = self.0.get("horizontalpodautoscaler demo").await?["status"].take();
            anyhow::bail!("{object} still has the scale {scale}, and the autoscaler's status is {status}");
        }
        Ok(now)
    }

    /// Deletes the autoscaler and the definition.
    ///
    /// # Errors
    /// If `kubectl` fails.
    pub async fn delete(self) -> anyhow::Result<()> {
        self.0.kubectl(&format!("delete horizontalpodautoscaler/demo crd/{NAME}.{GROUP}")).await.map(drop)
    }
}
