//! The API server refuses invalid objects, with a message that explains what is allowed. Every validation rule of the
//! CRDs has a case here.

use anyhow::{Context, ensure};
use e2e_kube::Cluster;
use serde_json::Value;

/// Name, spec, and a part of the expected error.
const NEW: &[(&str, &str, &str)] = &[
    ("new", r#"{"replicas":2}"#, "expected 1, 3 or 5"),
    ("new", r#"{"cells":0}"#, "spec.cells"),
    ("new", r#"{"autoscaling":{"minCells":2}}"#, "maxCells is required"),
    ("new", r#"{"autoscaling":{"minCells":5,"maxCells":4}}"#, "must not exceed"),
    ("new", r#"{"autoscaling":{"maxCells":4,"target":80}}"#, "spec.autoscaling.target"),
    ("new", r#"{"offline":["cell-1"]}"#, "spec.offline"),
    ("new", r#"{"storage":{"size":"much"}}"#, "spec.storage.size"),
    ("new", r#"{"storage":{"whenScaled":"Retain","whenDeleted":"Delete"}}"#, "needs whenDeleted: Retain"),
    ("new", r#"{"storage":{"size":10}}"#, "spec.storage.size"),
    ("new", r#"{"resources":{"memory":"512m"}}"#, "spec.resources.memory"),
    ("new", r#"{"resources":{"requests":{"cpu":"two"}}}"#, "spec.resources.requests.cpu"),
    ("new", r#"{"logLevel":"loud"}"#, "spec.logLevel"),
    ("new", r#"{"podTemplate":{"metadata":{"labels":{"chatcells.dev/cell":"c1"}}}}"#, "reserved for the operator"),
    ("new", r#"{"podTemplate":{"spec":{"hostNetwork":true}}}"#, "hostNetwork cannot be set"),
    ("new", r#"{"podTemplate":{"spec":{"hostname":"a"}}}"#, "hostname cannot be set"),
    ("new", r#"{"podTemplate":{"spec":{"subdomain":"a"}}}"#, "subdomain cannot be set"),
    ("new", r#"{"podTemplate":{"spec":{"containers":[{"name":"cell","image":"a"}]}}}"#, "use spec.image"),
    ("new", r#"{"podTemplate":{"spec":{"containers":[{"name":"cell","command":["a"]}]}}}"#, "command of the container"),
    ("new", r#"{"podTemplate":{"spec":{"containers":[{"name":"cell","args":["a"]}]}}}"#, "args of the container"),
    ("new", r#"{"gateway":{"loadBalancerClass":"example.com/internal"}}"#, "require type: LoadBalancer"),
    ("new", r#"{"gateway":{"externalTrafficPolicy":"Local"}}"#, "requires type: NodePort or LoadBalancer"),
    ("new", r#"{"gateway":{"ipFamilies":["IPv4","IPv6"]}}"#, "require ipFamilyPolicy"),
    ("new", r#"{"gateway":{"replicas":-1}}"#, "spec.gateway.replicas"),
    ("new", r#"{"balance":"sometimes"}"#, "spec.balance"),
    ("new", r#"{"push":{"file":"push.json"}}"#, "use push.secret"),
    ("new", r#"{"subscriptions":[{"name":"Crm"}]}"#, "spec.subscriptions[0].name"),
    ("new", r#"{"subscriptions":[{"name":"crm"},{"name":"crm"}]}"#, "Duplicate value"),
    ("new", r#"{"subscriptions":[{"name":"crm","types":["message.sent"]}]}"#, "spec.subscriptions[0].types[0]"),
    ("new", r#"{"subscriptions":[{"name":"crm","url":"https://app.example"}]}"#, "a webhook needs both"),
    ("new", r#"{"subscriptions":[{"name":"crm","url":"http://app.example","signing":{"secret":"s"}}]}"#, "allowHttp"),
    ("new", r#"{"beforeSend":{"url":"http://localhost.example","signing":{"secret":"s"}}}"#, "allowHttp"),
    ("new", r#"{"beforeSend":{"url":"https://app.example"}}"#, "the hook needs both"),
    ("new", r#"{"beforeSend":{"url":"https://app.example","signing":{"file":"key"}}}"#, "set signing.secret"),
    ("new", r#"{"beforeSend":{"url":"https://app.example","signing":{"secret":"s"},"timeoutMs":49}}"#, "timeoutMs"),
    ("new", r#"{"files":{"sizeMax":1073741825}}"#, "sizeMax"),
    ("new", r#"{"files":{"s3":{"region":"eu"}}}"#, "files.s3 needs a bucket"),
    ("new", r#"{"files":{"s3":{"bucket":"chat","endpoint":"http://s3.example"}}}"#, "http would send files"),
    ("new", r#"{"files":{"s3":{"bucket":"chat","credentials":{"file":"s3.json"}}}}"#, "set credentials.secret"),
    ("new", r#"{"tokens":{"jwksUrl":"https://id.example","jwksConfigMap":"keys"}}"#, "not both"),
    ("new", r#"{"tokens":{"keySecret":{"name":"app"},"jwksConfigMap":"keys"}}"#, "keySecret cannot be combined"),
    ("new", r#"{"tokens":{"discovery":true}}"#, "discovery requires issuer"),
    ("new", r#"{"tokens":{"discovery":true,"issuer":"https://id.example","jwksConfigMap":"keys"}}"#, "be combined"),
    ("new", r#"{"tokens":{"jwksUrl":"https://WWW.googleapis.com:443/oauth2/v3/certs"}}"#, "audience is required"),
    ("new", r#"{"tokens":{"discovery":true,"issuer":"https://accounts.google.com"}}"#, "audience is required"),
    ("new", r#"{"backup":{"keepDays":7}}"#, "backup.store is required"),
    ("new", r#"{"backup":{"store":"cells","keyFile":"key"}}"#, "use backup.secret"),
    ("new", r#"{"backup":{"store":"file:///backups"}}"#, "backup.store must be"),
    ("new", r#"{"backup":{"store":"s3://bucket/chat"}}"#, "requires backup.secret"),
    ("new", r#"{"coldStorage":{"store":"file:///cold"}}"#, "coldStorage.store must be"),
    ("new", r#"{"restore":{"store":"cells","secret":"backup"}}"#, "restore.store must be"),
    ("new", r#"{"restore":{"store":"s3://bucket/chat","keyFile":"key"}}"#, "use restore.secret"),
    ("new", r#"{"restore":{"store":"s3://bucket/chat"}}"#, "restore.secret is required"),
    ("chat-c1", "{}", "may not end with a cell suffix"),
    ("1st", "{}", "must begin with a letter"),
    ("our.chat", "{}", "may not contain a dot"),
    ("a-name-that-has-just-one-letter-too-many1", "{}", "40 characters at most"),
];

/// Object, change of its spec, and a part of the expected error.
const CHANGED: &[(&str, &str, &str)] = &[
    ("chatcluster/demo", r#"{"storage":{"size":"9Gi"}}"#, "volumes cannot shrink"),
    ("chatcluster/demo", r#"{"storage":{"size":10000000000}}"#, "volumes cannot shrink"),
    ("chatcluster/demo", r#"{"storage":{"class":"fast"}}"#, "the storage class is immutable"),
    ("chatcell/demo-c0", r#"{"cell":"c1"}"#, "spec.cell are immutable"),
    ("rangemove/held", r#"{"to":"c1"}"#, "only spec.state can be changed"),
];

const HELD: &str = r#"{"apiVersion":"chatcells.dev/v1alpha1","kind":"RangeMove","metadata":{"name":"held"},
    "spec":{"cluster":"demo","range":"0-1000000000000000","to":"c0","state":"Hold"}}"#;

pub(crate) async fn every_validation_rule(cluster: &Cluster) -> anyhow::Result<()> {
    let mut errors = String::new();
    for (name, spec, why) in NEW {
        errors += &refusal(cluster.kubectl_with("create -f -", &chat_cluster(name, spec)).await, why)?;
    }
    cluster.kubectl_with("create -f -", HELD).await?;
    for (object, spec, why) in CHANGED {
        let patch = format!(r#"patch {object} --type=merge -p {{"spec":{spec}}}"#);
        errors += &refusal(cluster.kubectl(&patch).await, why)?;
    }
    cluster.kubectl("delete rangemove/held").await?;
    errors += &implicit_scale_down(cluster).await?;
    errors += &removal_of_a_cold_store(cluster).await?;

    let definitions = cluster.get("-f crds/generated/chatcells.yaml").await?;
    let (tried, untried): (Vec<_>, Vec<_>) =
        messages(&definitions).into_iter().partition(|message| errors.contains(message));
    ensure!(!tried.is_empty() && untried.is_empty(), "no mistake here is refused with {untried:?}");
    Ok(())
}

/// Autoscaling can be turned off only together with a number of cells. The cluster is paused, so it starts no pod.
async fn implicit_scale_down(cluster: &Cluster) -> anyhow::Result<String> {
    let spec = r#"{"paused":true,"autoscaling":{"minCells":2,"maxCells":4}}"#;
    cluster.kubectl_with("create -f -", &chat_cluster("sized", spec)).await?;
    cluster.kubectl("wait chatcluster/sized --for=jsonpath={.status.autoscaling.desiredCells}=2").await?;
    let patch = |spec: &str| format!(r#"patch chatcluster/sized --type=merge -p {{"spec":{spec}}}"#);
    let errors = refusal(cluster.kubectl(&patch(r#"{"autoscaling":null}"#)).await, "would shrink the cluster")?;
    cluster.kubectl(&patch(r#"{"autoscaling":null,"cells":2}"#)).await?;
    cluster.kubectl("delete chatcluster/sized secret/sized-keys --ignore-not-found").await?;
    Ok(errors)
}

/// The rule reads the status, which the operator may rewrite between the two patches.
async fn removal_of_a_cold_store(cluster: &Cluster) -> anyhow::Result<String> {
    cluster
        .kubectl_with("create -f -", &chat_cluster("sealed", r#"{"paused":true,"coldStorage":{"store":"cells"}}"#))
        .await?;
    let status = r#"{"status":{"cold":{"store":"cells","messages":16,"bytes":1,"segments":1,"degraded":0}}}"#;
    let errors = std::cell::RefCell::default();
    e2e_kube::until("the removal is refused", crate::HEAL_LIMIT, async || {
        cluster.kubectl(&format!("patch chatcluster/sealed --subresource=status --type=merge -p {status}")).await?;
        let removal = r#"patch chatcluster/sealed --dry-run=server --type=merge -p {"spec":{"coldStorage":null}}"#;
        errors.replace(refusal(cluster.kubectl(removal).await, "cannot be changed or removed")?);
        Ok(true)
    })
    .await?;
    cluster.kubectl("delete chatcluster/sealed secret/sealed-keys --ignore-not-found").await?;
    Ok(errors.take())
}

pub(crate) fn chat_cluster(name: &str, spec: &str) -> String {
    format!(
        r#"{{"apiVersion":"chatcells.dev/v1alpha1","kind":"ChatCluster","metadata":{{"name":"{name}"}},"spec":{spec}}}"#
    )
}

/// Expects an error that contains `why`, and returns its text.
pub(crate) fn refusal(outcome: anyhow::Result<String>, why: &str) -> anyhow::Result<String> {
    let message = format!("{:#}", outcome.err().with_context(|| format!("expected `{why}`, and it was taken"))?);
    ensure!(message.contains(why), "expected `{why}`: {message}");
    Ok(message)
}

/// The messages of all validation rules, at any depth.
fn messages(schema: &Value) -> Vec<&str> {
    match schema {
        Value::Object(fields) if fields.contains_key("rule") => schema["message"].as_str().into_iter().collect(),
        Value::Object(fields) => fields.values().flat_map(messages).collect(),
        Value::Array(items) => items.iter().flat_map(messages).collect(),
        _ => Vec::new(),
    }
}
