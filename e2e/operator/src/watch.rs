//! Delivers watch events to the operator.

use operator_controller::cluster::{CLUSTER_LABEL, ObjectCache};
use serde_json::Value;

use crate::api::Api;

/// Delivers all changes since the previous call.
///
/// # Panics
/// If an object has no valid metadata.
pub fn notify(api: &mut Api, memory: &ObjectCache) {
    for change in api.changes() {
        let Value::Object(mut object) = change else { continue };
        let metadata = object.remove("metadata").unwrap_or_default();
        // Administrators create RangeMoves without the cluster label.
        let named = object.get("spec").map_or(&Value::Null, |spec| &spec["cluster"]);
        let cluster = metadata["labels"][CLUSTER_LABEL].as_str().or(named.as_str()).map(str::to_owned);
        let metadata = serde_json::from_value(metadata).expect("every object has metadata");
        if let Some(cluster) = cluster {
            memory.on_event("chat", &cluster, &metadata);
        }
    }
}
