//! The Deployment controller, as far as gateways need it: one more pod at a time, and none is removed before another is ready.

use std::hash::{DefaultHasher, Hash, Hasher};

use serde_json::{Value, json};

use crate::api::{Api, has_condition, text};
use crate::controllers::{is_deleting, names};

const HASH_LABEL: &str = "pod-template-hash";

/// Creates or deletes at most one pod of each Deployment.
pub(crate) fn reconcile(api: &mut Api) {
    for deployment in api.all("deployments") {
        let (name, template) = (text(&deployment["metadata"]["name"]), &deployment["spec"]["template"]);
        let mut hasher = DefaultHasher::new();
        template.to_string().hash(&mut hasher);
        let hash = format!("{:x}", hasher.finish());
        let pods = |predicate: &dyn Fn(&Value) -> bool| {
            let is_owned = |pod: &Value| pod["metadata"]["ownerReferences"][0]["uid"] == deployment["metadata"]["uid"];
            names(api, "pods", |pod| is_owned(pod) && !is_deleting(pod) && predicate(pod))
        };
        let is_new = |pod: &Value| pod["metadata"]["labels"][HASH_LABEL] == *hash;
        let (new, old) = (pods(&is_new), pods(&|pod| !is_new(pod)));
        let ready = pods(&|pod| has_condition(pod, "Ready", "True")).len();
        let wanted = deployment["spec"]["replicas"].as_u64().and_then(|count| count.try_into().ok()).unwrap_or(1_usize);

        if new.len() < wanted && new.len() + old.len() <= wanted {
            let mut metadata = template["metadata"].clone();
            metadata["labels"][HASH_LABEL] = json!(hash);
            metadata["ownerReferences"] = json!([{ "uid": deployment["metadata"]["uid"] }]);
            let free = (0..).map(|number| format!("{name}-{hash}{number}")).find(|pod| api.get("pods", pod).is_none());
            api.put("pods", &free.unwrap_or_default(), json!({ "metadata": metadata, "spec": template["spec"] }));
        } else if let Some(surplus) = old.first().or(new.last()).filter(|_| ready > wanted || wanted == 0) {
            api.mark_deleted("pods", surplus);
        }
        let status = json!({
            "observedGeneration": deployment["metadata"]["generation"],
            "replicas": new.len() + old.len(),
            "updatedReplicas": new.len(),
        });
        api.change("deployments", name, |deployment| deployment["status"] = status);
    }
}
