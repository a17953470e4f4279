//! The optional Ingress and Gateway API HTTPRoute in front of the Service for clients.
//!
//! Kubernetes may lack the HTTPRoute kind, and an older chart grants no permission for either kind. That matters only
//! to a cluster that asks for the route, and stops nothing else in it.

use std::collections::BTreeMap;

use crds::chat_cluster::Spec;
use crds::network;
use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::networking::v1::Ingress;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Client;
use kube::api::ListParams;
use kube::core::Status;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::try_join;

use crate::cluster::build::network::client_port;
use crate::cluster::build::objects::{cluster_metadata, to_json, without_nulls};
use crate::cluster::dereference::listing::{Listed, list, whole};
use crate::cluster::validate::ValidatedSpec;

/// An HTTPRoute of the Gateway API. Its spec is only compared with the desired one.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct HttpRoute {
    api_version: String,
    kind: String,
    metadata: ObjectMeta,
    #[serde(default)]
    spec: Value,
}

impl k8s_openapi::Resource for HttpRoute {
    const API_VERSION: &'static str = "gateway.networking.k8s.io/v1";
    const GROUP: &'static str = "gateway.networking.k8s.io";
    const KIND: &'static str = "HTTPRoute";
    const VERSION: &'static str = "v1";
    const URL_PATH_SEGMENT: &'static str = "httproutes";
    type Scope = NamespaceResourceScope;
}

impl k8s_openapi::Metadata for HttpRoute {
    type Ty = ObjectMeta;

    fn metadata(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn metadata_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}

/// For each route that the spec asks for, why the operator cannot manage it.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Unreadable {
    ingress: Option<String>,
    http_route: Option<String>,
}

impl Unreadable {
    /// What an administrator must do, if anything.
    pub(crate) fn message(&self) -> Option<&str> {
        self.ingress.as_deref().or(self.http_route.as_deref())
    }
}

/// Reads the cluster's routes, also if the spec has none, because they must then be deleted.
pub(in crate::cluster) async fn read(
    client: &Client,
    namespace: &str,
    spec: Option<&Spec>,
    ours: &ListParams,
) -> kube::Result<(Vec<Value>, Unreadable)> {
    let (ingresses, routes) =
        try_join!(read_kind::<Ingress>(client, namespace, ours), read_kind::<HttpRoute>(client, namespace, ours))?;
    let gateway = spec.and_then(|spec| spec.gateway.as_ref());
    let (ingress, http_route) =
        (gateway.and_then(|it| it.ingress.as_ref()), gateway.and_then(|it| it.http_route.as_ref()));
    let unreadable = Unreadable {
        ingress: ingress.and(ingresses.as_ref().err()).map(|refusal| explain("ingress", refusal)),
        http_route: http_route.and(routes.as_ref().err()).map(|refusal| explain("httpRoute", refusal)),
    };
    Ok((ingresses.into_iter().chain(routes).flatten().collect(), unreadable))
}

/// The inner error means that the kind is not installed or not permitted.
async fn read_kind<K: Listed + Serialize>(
    client: &Client,
    namespace: &str,
    ours: &ListParams,
) -> kube::Result<Result<Vec<Value>, Box<Status>>> {
    match list::<K>(client, namespace, ours, whole).await {
        Ok(objects) => Ok(Ok(objects.iter().map(to_json).collect())),
        Err(kube::Error::Api(refusal)) if is_unavailable(&refusal) => Ok(Err(refusal)),
        Err(error) => Err(error),
    }
}

/// Whether the answer to a list request means that the kind is not permitted or not installed.
pub(crate) fn is_unavailable(refusal: &Status) -> bool {
    matches!(refusal.code, 403 | 404)
}

fn explain(field: &str, refusal: &Status) -> String {
    let cause = match refusal.code {
        404 => {
            "this Kubernetes cluster has no HTTPRoute kind in gateway.networking.k8s.io/v1. Install the Gateway API \
                CRDs"
                .to_owned()
        }
        _ => format!("{}. Upgrade the operator's Helm chart", refusal.message),
    };
    format!("spec.gateway.{field} is not applied: {cause}, or remove the field")
}

/// The routes of the spec that the operator can manage.
pub(crate) fn desired(spec: &ValidatedSpec, unreadable: &Unreadable) -> Vec<Value> {
    let gateway = &spec.network.gateway;
    let ingress = gateway.ingress.as_ref().filter(|_| unreadable.ingress.is_none()).map(|it| ingress(spec, it));
    let route = gateway.http_route.as_ref().filter(|_| unreadable.http_route.is_none()).map(|it| http_route(spec, it));
    ingress.into_iter().chain(route).map(without_nulls).collect()
}

fn ingress(spec: &ValidatedSpec, settings: &network::Ingress) -> Value {
    let network::Ingress { class_name, hosts, tls_secret, annotations } = settings;
    let backend = json!({ "service": { "name": spec.names.0, "port": { "name": "chat" } } });
    let http = json!({ "paths": [{ "path": spec.network.path, "pathType": "Prefix", "backend": backend }] });
    let rules = match hosts.as_deref().unwrap_or_default() {
        [] => vec![json!({ "http": http })],
        hosts => hosts.iter().map(|host| json!({ "host": host, "http": http })).collect(),
    };
    let tls = tls_secret.as_ref().map(|secret| json!([{ "secretName": secret, "hosts": hosts }]));
    json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "Ingress",
        "metadata": metadata(spec, annotations.clone()),
        "spec": { "ingressClassName": class_name, "rules": rules, "tls": tls },
    })
}

fn http_route(spec: &ValidatedSpec, settings: &network::HttpRoute) -> Value {
    let network::HttpRoute { parent_refs, hostnames, request_timeout, annotations } = settings;
    let rule = json!({
        "matches": [{ "path": { "type": "PathPrefix", "value": spec.network.path } }],
        "backendRefs": [{ "name": spec.names.0, "port": client_port(spec) }],
        "timeouts": request_timeout.as_ref().map(|timeout| json!({ "request": timeout })),
    });
    json!({
        "apiVersion": "gateway.networking.k8s.io/v1",
        "kind": "HTTPRoute",
        "metadata": metadata(spec, annotations.clone()),
        "spec": { "parentRefs": parent_refs, "hostnames": hostnames, "rules": [rule] },
    })
}

fn metadata(spec: &ValidatedSpec, annotations: Option<BTreeMap<String, String>>) -> ObjectMeta {
    ObjectMeta { annotations, ..cluster_metadata(spec, spec.names.0.clone()) }
}

#[cfg(test)]
mod tests {
    use http::{Request, Response};
    use kube::client::Body;

    use super::*;
    use crate::cluster::build::network::tests::validated;

    fn both_routes() -> Value {
        json!({ "gateway": { "ingress": {}, "httpRoute": { "parentRefs": [{ "name": "public" }] } } })
    }

    /// Reads from an API server that answers every request for `kind` with `code`.
    async fn unreadable(spec: Value, kind: &'static str, code: u16) -> kube::Result<Unreadable> {
        let server = tower::service_fn(move |request: Request<Body>| async move {
            let (code, body) = match (request.uri().path().ends_with(kind), code) {
                (false, _) => (200, json!({ "metadata": {}, "items": [] }).to_string()),
                (true, 404) => (404, "404 page not found".to_owned()),
                (true, code) => {
                    (code, json!({ "status": "Failure", "code": code, "message": "no access" }).to_string())
                }
            };
            Response::builder().status(code).body(Body::from(body.into_bytes()))
        });
        let spec = serde_json::from_value(spec).unwrap();
        Ok(read(&Client::new(server, "chat"), "chat", Some(&spec), &ListParams::default()).await?.1)
    }

    #[tokio::test]
    async fn a_kind_that_is_missing_or_forbidden_is_reported_and_the_other_is_applied() {
        for (kind, code, advice, other) in [
            ("httproutes", 404, "Install the Gateway API CRDs", "Ingress"),
            ("ingresses", 403, "no access. Upgrade the operator's Helm chart", "HTTPRoute"),
        ] {
            let reasons = unreadable(both_routes(), kind, code).await.unwrap();
            assert!(reasons.message().unwrap().contains(advice), "{reasons:?}");
            let kinds: Vec<_> =
                desired(&validated(&both_routes()), &reasons).iter().map(|it| it["kind"].clone()).collect();
            assert_eq!(kinds, [other]);
            assert_eq!(unreadable(json!({}), kind, code).await.unwrap().message(), None, "nothing asks for it");
        }
    }

    #[tokio::test]
    async fn a_failing_api_server_is_not_taken_for_a_missing_kind() {
        assert!(unreadable(both_routes(), "httproutes", 500).await.is_err());
    }

    #[test]
    fn routes_follow_the_path_prefix_and_the_port() {
        let mut spec = both_routes();
        spec["http"] = json!({ "pathPrefix": "/chat/" });
        spec["gateway"]["port"] = json!(80);
        spec["gateway"]["ingress"] = json!({ "hosts": ["a.example", "b.example"], "tlsSecret": "public" });
        let routes = desired(&validated(&spec), &Unreadable::default());

        let (ingress, route) = (&routes[0]["spec"], &routes[1]["spec"]);
        assert_eq!(ingress["tls"], json!([{ "secretName": "public", "hosts": ["a.example", "b.example"] }]));
        assert_eq!(ingress["rules"][1]["host"], "b.example");
        assert_eq!(ingress["rules"][1]["http"]["paths"][0]["path"], "/chat");
        let rule = json!({
            "matches": [{ "path": { "type": "PathPrefix", "value": "/chat" } }],
            "backendRefs": [{ "name": "demo", "port": 80 }],
        });
        assert_eq!(*route, json!({ "parentRefs": [{ "name": "public" }], "rules": [rule] }));
    }
}
