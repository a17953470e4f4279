//! An in-memory API server for one namespace, with resource versions, generations, preconditions and server-side apply.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Map, Value, json};

/// A parsed request.
#[derive(Debug, Clone, PartialEq)]
pub struct Call {
    /// The HTTP method.
    pub method: String,
    /// The resource, such as `pods`.
    pub kind: String,
    pub name: Option<String>,
    pub is_status: bool,
    pub is_eviction: bool,
    pub is_apply: bool,
    pub is_dry_run: bool,
    pub selector: Option<Selector>,
    pub page: Page,
    pub body: Value,
}

/// The requested page of a list.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Page {
    /// The most objects to return. `None` means no limit.
    pub limit: Option<usize>,
    /// The continuation: the resource version of the first page, and the name of the previous page's last object.
    pub after: Option<(u64, String)>,
}

/// A selector on one label.
#[derive(Debug, Clone, PartialEq)]
pub struct Selector {
    pub label: String,
    /// `None` matches any value.
    pub value: Option<String>,
}

impl Selector {
    /// Whether the object has the label.
    pub fn matches(&self, object: &Value) -> bool {
        let label = &object["metadata"]["labels"][&self.label];
        self.value.as_ref().map_or(!label.is_null(), |value| *label == **value)
    }
}

impl Call {
    /// Whether the request may change an object.
    pub fn is_write(&self) -> bool {
        self.method != "GET"
    }
}

/// An HTTP status code and a body.
pub type ApiResponse = (u16, Value);

/// The API server's state.
#[derive(Debug, Clone)]
pub struct Api {
    version: u64,
    /// The watch events that have not been taken yet: each object after its change, or before its deletion.
    changes: Vec<Value>,
    /// The current time, formatted as in objects.
    pub now: String,
    /// The objects, by kind and name.
    pub objects: BTreeMap<(String, String), Value>,
    /// Whether an operator has overwritten a newer term with an older one.
    pub term_regressed: bool,
    /// The number of nodes, which limits the pods of a cell whose replicas must not share one. `None` means no limit.
    pub nodes: Option<usize>,
    /// If set, volume expansion is refused with this message.
    pub growth_refused: Option<&'static str>,
    /// If set, a quota forbids further objects of this kind.
    pub quota_used_up: Option<&'static str>,
    /// An admission rule refuses pods with this image.
    pub refused_image: Option<&'static str>,
    /// RBAC forbids these methods on pods.
    pub forbidden_on_pods: &'static [&'static str],
    /// Whether a finalizer keeps deleted PVCs, even those that no pod uses.
    pub claims_linger: bool,
    /// The last applied configuration of each object, for pruning the fields that a later apply omits.
    applied: BTreeMap<(String, String), Value>,
}

impl Default for Api {
    fn default() -> Self {
        let (objects, applied) = (BTreeMap::new(), BTreeMap::new());
        let now = "2026-01-01T00:00:00Z".into();
        let changes = Vec::new();
        let (term_regressed, nodes, growth_refused, quota_used_up) = (false, None, None, None);
        Self {
            version: 0,
            changes,
            now,
            objects,
            term_regressed,
            nodes,
            growth_refused,
            quota_used_up,
            refused_image: None,
            forbidden_on_pods: &[],
            claims_linger: false,
            applied,
        }
    }
}

/// The string in a JSON value, or an empty string.
pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Whether a condition of an object has this status.
pub fn has_condition(object: &Value, condition: &str, status: &str) -> bool {
    let conditions = object["status"]["conditions"].as_array();
    conditions.is_some_and(|all| all.iter().any(|one| one["type"] == *condition && one["status"] == *status))
}

/// Whether a `ChatCluster` matches its spec and has no work pending, as `kubectl wait` and similar tools would judge
/// it.
pub fn is_settled(cluster: &Value) -> bool {
    has_condition(cluster, "Ready", "True")
        && has_condition(cluster, "Progressing", "False")
        && cluster["status"]["observedGeneration"] == cluster["metadata"]["generation"]
}

/// An error response.
pub fn error_response(code: u16, reason: &str) -> ApiResponse {
    let status = json!({ "kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": reason, "message": reason, "code": code });
    (code, status)
}

fn forbidden(why: &str) -> ApiResponse {
    let (code, mut status) = error_response(403, "Forbidden");
    status["message"] = json!(why);
    (code, status)
}

impl Api {
    /// Every object of a kind.
    pub fn all(&self, kind: &str) -> Vec<Value> {
        self.named(kind, "").map(|(_, object)| object.clone()).collect()
    }

    /// The objects of a kind whose names have this prefix.
    pub fn named<'a>(&'a self, kind: &'a str, prefix: &'a str) -> impl Iterator<Item = (&'a String, &'a Value)> {
        let from = self.objects.range((kind.to_owned(), prefix.to_owned())..);
        from.take_while(move |((of, name), _)| of == kind && name.starts_with(prefix))
            .map(|((_, name), object)| (name, object))
    }

    /// Takes the watch events since the previous call.
    pub(crate) fn changes(&mut self) -> Vec<Value> {
        std::mem::take(&mut self.changes)
    }

    pub fn get(&self, kind: &str, name: &str) -> Option<&Value> {
        self.objects.get(&(kind.to_owned(), name.to_owned()))
    }

    /// Changes an object as a controller would.
    pub fn change(&mut self, kind: &str, name: &str, change: impl FnOnce(&mut Value)) {
        let Some(mut object) = self.get(kind, name).cloned() else { return };
        change(&mut object);
        if Some(&object) != self.get(kind, name) {
            self.put(kind, name, object);
        }
    }

    /// Marks an object for deletion with the current time.
    pub fn mark_deleted(&mut self, kind: &str, name: &str) {
        let now = json!(self.now);
        self.change(kind, name, |object| {
            if object["metadata"]["deletionTimestamp"].is_null() {
                object["metadata"]["deletionTimestamp"] = now;
            }
        });
    }

    /// Stores an object with a new resource version.
    ///
    /// # Panics
    /// If the value is not a JSON object.
    pub fn put(&mut self, kind: &str, name: &str, mut object: Value) {
        self.version += 1;
        let before = self.get(kind, name);
        let metadata = &mut object["metadata"];
        metadata["resourceVersion"] = json!(self.version.to_string());
        metadata["name"] = json!(name);
        metadata["namespace"] = json!("chat");
        match before {
            None => {
                metadata["uid"] = json!(format!("uid-{}", self.version));
                metadata["generation"] = json!(1);
            }
            Some(before) => {
                metadata["uid"] = before["metadata"]["uid"].clone();
                let generation = before["metadata"]["generation"].as_i64().unwrap_or(1);
                let is_new = before["spec"] != object["spec"];
                object["metadata"]["generation"] = json!(generation + i64::from(is_new));
            }
        }
        self.changes.push(object.clone());
        self.objects.insert((kind.to_owned(), name.to_owned()), object);
    }

    /// Removes an object immediately.
    pub fn remove(&mut self, kind: &str, name: &str) {
        self.version += 1;
        if let Some(mut object) = self.objects.remove(&(kind.to_owned(), name.to_owned())) {
            object["metadata"]["resourceVersion"] = json!(self.version.to_string());
            self.changes.push(object);
        }
        self.applied.remove(&(kind.to_owned(), name.to_owned()));
    }

    /// Handles a request.
    ///
    /// # Panics
    /// If the request creates an object without a name.
    pub fn handle(&mut self, call: &Call) -> ApiResponse {
        let Call { method, kind, name, body, .. } = call;
        let is_new =
            method == "POST" || call.is_apply && name.as_ref().is_some_and(|name| self.get(kind, name).is_none());
        if is_new && self.quota_used_up == Some(kind) {
            return forbidden(&format!("{kind} is forbidden: exceeded quota"));
        }
        if kind == "pods" && !call.is_eviction && self.forbidden_on_pods.contains(&method.as_str()) {
            let verb = if method == "POST" { "create".to_owned() } else { method.to_lowercase() };
            return forbidden(&format!("pods is forbidden: User \"operator\" cannot {verb} resource \"pods\""));
        }
        if call.is_dry_run {
            return self.dry_run(kind, body);
        }
        let Some(name) = name else {
            return if method == "POST" { self.create(kind, body) } else { (200, self.list(call)) };
        };
        let live = self.get(kind, name).cloned();
        match (method.as_str(), live) {
            ("PATCH", live) if call.is_apply => self.apply(kind, name, live, body),
            (_, None) => error_response(404, "NotFound"),
            ("GET", Some(live)) => (200, live),
            ("DELETE", Some(live)) => self.delete(kind, name, &live, body),
            ("POST", Some(live)) if call.is_eviction => self.evict(name, &live, &body["deleteOptions"]),
            ("PUT" | "PATCH", Some(live)) if has_version_conflict(&live, body) => error_response(409, "Conflict"),
            ("PUT", Some(_)) => self.stored(kind, name, body.clone()),
            ("PATCH", Some(_))
                if let Some(why) = self.growth_refused
                    && !body["spec"]["resources"]["requests"]["storage"].is_null() =>
            {
                forbidden(why)
            }
            ("PATCH", Some(mut live)) => {
                let patch = if call.is_status { json!({ "status": body["status"] }) } else { body.clone() };
                let term = live["status"]["operatorTerm"].as_i64();
                merge(&mut live, &patch);
                self.term_regressed |= live["status"]["operatorTerm"].as_i64() < term;
                self.stored(kind, name, live)
            }
            _ => error_response(405, "MethodNotAllowed"),
        }
    }

    /// Whether admission accepts a pod with this spec.
    pub fn admits(&self, pod: &Value) -> bool {
        self.refused_image.is_none_or(|image| pod["containers"][0]["image"] != image)
    }

    /// Handles the dry run of a creation. Admission precedes the check of the name.
    fn dry_run(&self, kind: &str, body: &Value) -> ApiResponse {
        if !self.admits(&body["spec"]) {
            return forbidden("admission webhook \"images.example\" denied the request: the image is not signed");
        }
        match self.get(kind, text(&body["metadata"]["name"])) {
            Some(_) => error_response(409, "AlreadyExists"),
            None => (201, body.clone()),
        }
    }

    fn stored(&mut self, kind: &str, name: &str, object: Value) -> ApiResponse {
        self.put(kind, name, object);
        (200, self.get(kind, name).cloned().unwrap_or_default())
    }

    fn create(&mut self, kind: &str, body: &Value) -> ApiResponse {
        let name = body["metadata"]["name"].as_str().expect("a new object has a name").to_owned();
        if self.get(kind, &name).is_some() {
            return error_response(409, "AlreadyExists");
        }
        let mut object = body.clone();
        if let Some(texts) = object["stringData"].as_object().cloned() {
            let encode = |text: &Value| json!(BASE64_STANDARD.encode(text.as_str().unwrap_or_default()));
            object["data"] = Value::Object(texts.iter().map(|(key, text)| (key.clone(), encode(text))).collect());
        }
        self.stored(kind, &name, object)
    }

    /// Lists objects. A later page shows the current state with the first page's resource version, so a watch from that
    /// version misses nothing.
    fn list(&self, Call { kind, selector, page, .. }: &Call) -> Value {
        let (version, last) = page.after.clone().unwrap_or((self.version, String::new()));
        let from = self.objects.range((Excluded((kind.clone(), last)), Unbounded));
        let all = from.take_while(|((of, _), _)| of == kind);
        let mut selected = all.filter(|(_, object)| selector.as_ref().is_none_or(|selector| selector.matches(object)));
        let items: Vec<_> = selected.by_ref().take(page.limit.unwrap_or(usize::MAX)).collect();
        let next = items.last().filter(|_| selected.next().is_some()).map(|((_, name), _)| format!("{version}.{name}"));
        let items: Vec<&Value> = items.into_iter().map(|(_, object)| object).collect();
        let metadata = json!({ "resourceVersion": version.to_string(), "continue": next.unwrap_or_default() });
        json!({ "kind": "List", "apiVersion": "v1", "metadata": metadata, "items": items })
    }

    fn apply(&mut self, kind: &str, name: &str, live: Option<Value>, body: &Value) -> ApiResponse {
        if live.as_ref().is_some_and(|live| has_version_conflict(live, body)) {
            return error_response(409, "Conflict");
        }
        if live.is_none() && !body["metadata"]["resourceVersion"].is_null() {
            return error_response(409, "Conflict");
        }
        let key = (kind.to_owned(), name.to_owned());
        let mut object = live.unwrap_or_else(|| json!({}));
        if let Some(last) = self.applied.get(&key) {
            prune(&mut object, last, body);
        }
        merge(&mut object, body);
        self.applied.insert(key, body.clone());
        self.stored(kind, name, object)
    }

    /// Evicts a pod if the disruption budgets allow it.
    pub fn evict(&mut self, name: &str, live: &Value, options: &Value) -> ApiResponse {
        let healthy =
            |pod: &Value| has_condition(pod, "Ready", "True") && pod["metadata"]["deletionTimestamp"].is_null();
        let forbids = |budget: &Value| {
            let selected = |object: &Value| {
                let labels = budget["spec"]["selector"]["matchLabels"].as_object();
                labels.is_some_and(|all| all.iter().all(|(label, value)| object["metadata"]["labels"][label] == *value))
            };
            let wanted: u64 = self
                .all("statefulsets")
                .iter()
                .filter(|set| selected(set))
                .filter_map(|set| set["spec"]["replicas"].as_u64())
                .sum();
            let available = self.all("pods").iter().filter(|pod| selected(pod) && healthy(pod)).count() as u64;
            let unavailable_max = budget["spec"]["maxUnavailable"].as_u64().unwrap_or_default();
            selected(live) && available + unavailable_max <= wanted
        };
        if healthy(live) && self.all("poddisruptionbudgets").iter().any(forbids) {
            let (code, mut status) = error_response(429, "TooManyRequests");
            status["details"] = json!({ "causes": [{ "reason": "DisruptionBudget" }] });
            return (code, status);
        }
        match self.delete("pods", name, live, options) {
            (200, _) => (201, json!({ "kind": "Status", "apiVersion": "v1", "status": "Success", "code": 201 })),
            refused => refused,
        }
    }

    /// Deletes an object. Pods and PVCs only get a deletion timestamp: a pod is removed when it has terminated, and a
    /// PVC when no pod uses it.
    fn delete(&mut self, kind: &str, name: &str, live: &Value, body: &Value) -> ApiResponse {
        let uid = &body["preconditions"]["uid"];
        if !uid.is_null() && *uid != live["metadata"]["uid"] {
            return error_response(409, "Conflict");
        }
        let takes_time = kind == "persistentvolumeclaims" || (kind == "pods" && body["gracePeriodSeconds"] != 0);
        if takes_time {
            self.mark_deleted(kind, name);
        } else {
            self.remove(kind, name);
        }
        (200, live.clone())
    }
}

/// Whether the request names a different resource version.
fn has_version_conflict(live: &Value, body: &Value) -> bool {
    let version = &body["metadata"]["resourceVersion"];
    !version.is_null() && *version != live["metadata"]["resourceVersion"]
}

fn merge(into: &mut Value, patch: &Value) {
    match (into, patch) {
        (Value::Object(into), Value::Object(patch)) => {
            for (key, value) in patch {
                if value.is_null() {
                    into.remove(key);
                } else {
                    merge(into.entry(key.clone()).or_insert_with(|| Value::Object(Map::new())), value);
                }
            }
        }
        (into, patch) => *into = patch.clone(),
    }
}

/// Removes the fields that the previous apply set and this one omits.
fn prune(object: &mut Value, last: &Value, next: &Value) {
    let (Some(fields), Some(last)) = (object.as_object_mut(), last.as_object()) else { return };
    for (key, value) in last {
        if next.get(key).is_none() {
            fields.remove(key);
        } else if let Some(field) = fields.get_mut(key) {
            prune(field, value, &next[key]);
        }
    }
}
