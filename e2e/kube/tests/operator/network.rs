//! The Service, the NetworkPolicy and the routes of a cluster, and how the operator finds its replicas.

use std::time::Duration;

use anyhow::ensure;
use e2e_kube::{Cluster, Load, Traefik, report, until};
use serde_json::{Value, json};

use crate::{HEAL_LIMIT, patch_spec, wait_settled};

/// For a change that restarts nothing.
const APPLY_LIMIT: Duration = Duration::from_secs(30);

const POD_UIDS: &str = "get pods -l chatcells.dev/cluster=demo -o jsonpath={.items[*].metadata.uid}";

/// Each setting reaches the Service and leaves it again, and no pod restarts.
pub(crate) async fn service_settings(cluster: &Cluster) -> anyhow::Result<()> {
    let pods = cluster.kubectl(POD_UIDS).await?;
    let family = cluster.get("service demo").await?["spec"]["ipFamilies"][0].clone();
    let same_names = json!({
        "type": "LoadBalancer",
        "loadBalancerClass": "example.com/internal",
        "loadBalancerSourceRanges": ["192.0.2.0/24", "2001:db8::/32"],
        "externalTrafficPolicy": "Local",
        "ipFamilyPolicy": "PreferDualStack",
        "ipFamilies": [family],
    });
    change(cluster, json!({ "gateway": same_names })).await?;
    change(cluster, json!({ "gateway": { "port": 80, "appProtocol": "http" } })).await?;
    let service = cluster.get("service demo").await?["spec"].take();
    for (field, value) in same_names.as_object().into_iter().flatten() {
        ensure!(service[field] == *value, "{field} did not reach the Service: {service}");
    }
    let ports = &service["ports"];
    ensure!(ports[0]["port"] == 80 && ports[0]["appProtocol"] == "http" && ports[1].is_null(), "{ports}");
    Load::start(cluster, "port").await?.finish().await?;

    patch_spec(cluster, r#"{"gateway":{"loadBalancerClass":"example.com/other"}}"#).await?;
    await_message(cluster, "Ready", "Failing", "loadBalancerClass").await?;

    change(cluster, json!({ "gateway": null })).await?;
    let service = cluster.get("service demo").await?["spec"].take();
    let is_reset = service["type"] == "ClusterIP" && service["ports"][0]["port"] == 8080;
    ensure!(is_reset && service["loadBalancerSourceRanges"].is_null(), "the Service keeps a setting: {service}");
    ensure!(cluster.kubectl(POD_UIDS).await? == pods, "a change of the Service has restarted a pod");
    Ok(())
}

/// The API server accepts the extended policy, and the operator deletes and re-creates it.
pub(crate) async fn policy_settings(cluster: &Cluster) -> anyhow::Result<()> {
    let before = cluster.get("networkpolicy demo").await?["spec"].take();
    let monitoring = json!([{ "namespaceSelector": { "matchLabels": { "team": "monitoring" } } }]);
    let sidecar = json!({ "ports": [{ "port": "sidecar", "protocol": "TCP" }, { "port": 4191, "protocol": "TCP" }] });
    let store = json!({ "to": [{ "ipBlock": { "cidr": "192.0.2.0/24" } }] });
    let extended = json!({ "metricsFrom": monitoring, "extraIngress": [sidecar], "extraEgress": [store] });
    change(cluster, json!({ "networkPolicy": extended })).await?;
    let policy = cluster.get("networkpolicy demo").await?["spec"].take();
    let (ingress, egress) = (&policy["ingress"], &policy["egress"]);
    ensure!(ingress[1]["from"] == monitoring && ingress[4] == sidecar && egress[2] == store, "{policy}");

    change(cluster, json!({ "networkPolicy": { "enabled": false } })).await?;
    let left = cluster.kubectl("get networkpolicy demo --ignore-not-found").await?;
    ensure!(left.is_empty(), "the NetworkPolicy is still there: {left}");

    change(cluster, json!({ "networkPolicy": null })).await?;
    let after = cluster.get("networkpolicy demo").await?["spec"].take();
    ensure!(after == before, "the default NetworkPolicy was {before} and is now {after}");
    Ok(())
}

/// Clients chat through an HTTPRoute and through an Ingress, which the operator creates, updates and deletes.
pub(crate) async fn through_traefik(cluster: &Cluster) -> anyhow::Result<()> {
    let route = json!({ "parentRefs": [{ "name": Traefik::GATEWAY }], "requestTimeout": "0s" });
    patch_spec(cluster, &json!({ "gateway": { "port": 80, "httpRoute": route } }).to_string()).await?;
    await_message(cluster, "Blocked", "RouteUnavailable", "Install the Gateway API CRDs").await?;
    let port = cluster.get("service demo").await?["spec"]["ports"][0]["port"].take();
    ensure!(port == 80, "the missing CRDs have held up the Service, whose port is {port}");

    let traefik = Traefik::start(cluster).await?;
    let address = Traefik::address().to_string();
    wait_settled(cluster).await?;
    traefik.await_status("http://any.test/readyz", 200).await?;
    Load::through(cluster, "demo", "route", &address).await?.finish().await?;
    change(cluster, json!({ "gateway": { "httpRoute": { "hostnames": ["chat.test"] } } })).await?;
    traefik.await_status("http://any.test/readyz", 404).await?;
    traefik.await_status("http://chat.test/readyz", 200).await?;

    change(cluster, json!({ "gateway": { "httpRoute": null, "ingress": { "className": "traefik" } } })).await?;
    let left = cluster.kubectl("get httproute demo --ignore-not-found").await?;
    ensure!(left.is_empty(), "the HTTPRoute is still there: {left}");
    traefik.await_status("http://any.test/readyz", 200).await?;
    let load = Load::through(cluster, "demo", "ingress", &address).await?;
    cluster.kubectl(&format!("delete pod {}", crate::leader(cluster).await?)).await?;
    wait_settled(cluster).await?;
    load.finish().await?;

    traefik.create_certificate("public-tls", "chat.test").await?;
    change(cluster, json!({ "gateway": { "ingress": { "hosts": ["chat.test"], "tlsSecret": "public-tls" } } })).await?;
    traefik.await_status("http://any.test/readyz", 404).await?;
    cluster.kubectl("delete ingress demo").await?;
    until("the Ingress is re-created", APPLY_LIMIT, async || cluster.get("ingress demo").await.map(|_| true)).await?;
    traefik.await_status("https://chat.test/readyz", 200).await?;

    change(cluster, json!({ "gateway": null })).await?;
    traefik.await_status("http://chat.test/readyz", 404).await?;
    cluster.kubectl("delete secret public-tls").await?;
    traefik.uninstall().await
}

/// With `replicaLookup: DNS` the operator follows a restarted replica by its name. By default it needs no DNS.
pub(crate) async fn by_dns_name(cluster: &Cluster) -> anyhow::Result<()> {
    let addresses = cluster.kubectl("get pod demo-c0-0 -o jsonpath={.status.podIPs[*].ip}").await?;
    report(format!("demo-c0-0 has the addresses {addresses}"));
    let is_ipv6_only = std::env::var("IP_FAMILY").is_ok_and(|family| family == "IPv6");
    ensure!(!is_ipv6_only || !addresses.contains('.'), "IP_FAMILY is IPv6, but a pod has {addresses}");
    change(cluster, json!({ "replicaLookup": "DNS" })).await?;
    let load = Load::start(cluster, "names").await?;
    cluster.kubectl(&format!("delete pod {}", crate::leader(cluster).await?)).await?;
    wait_settled(cluster).await?;
    load.finish().await?;

    cluster.control("stop", &["coredns"]).await?;
    await_serving(cluster, "0/3").await?;
    patch_spec(cluster, r#"{"replicaLookup":null}"#).await?;
    await_serving(cluster, "3/3").await?;
    cluster.control("start", &["coredns"]).await?;
    wait_settled(cluster).await.map(drop)
}

/// Merges `spec` into that of `demo`, and waits until it is applied.
async fn change(cluster: &Cluster, spec: Value) -> anyhow::Result<()> {
    patch_spec(cluster, &spec.to_string()).await?;
    wait_settled(cluster).await.map(drop)
}

async fn await_message(cluster: &Cluster, condition: &str, reason: &str, part: &str) -> anyhow::Result<Duration> {
    until(&format!("{condition} has the reason {reason}"), APPLY_LIMIT, async || {
        let conditions = cluster.get("chatcluster demo").await?["status"]["conditions"].take();
        let is_expected = |one: &Value| {
            one["type"] == condition && one["reason"] == reason && one["message"].to_string().contains(part)
        };
        ensure!(
            conditions.as_array().is_some_and(|all| all.iter().any(is_expected)),
            "the conditions are {conditions}"
        );
        Ok(true)
    })
    .await
}

async fn await_serving(cluster: &Cluster, expected: &str) -> anyhow::Result<Duration> {
    until(&format!("the operator reaches {expected} replicas"), HEAL_LIMIT, async || {
        let serving = cluster.get("chatcluster demo").await?["status"]["replicas"].take();
        ensure!(serving == expected, "it reaches {serving}");
        Ok(true)
    })
    .await
}
