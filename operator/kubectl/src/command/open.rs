//! `kubectl chat open` and `kubectl chat console`: forward a local port to the cluster, and print the URL of a page.

use std::net::Ipv4Addr;
use std::process::ExitCode;

use anyhow::Context;
use k8s_openapi::api::core::v1::Pod;
use kube::api::{Api, ListParams};
use operator_terminal::output::print_line;
use tokio::net::TcpListener;

use crate::cli::OpenArgs;
use crate::cluster_handle::ClusterHandle;
use crate::forward::{self, Target};

pub(crate) async fn run(handle: &ClusterHandle, args: &OpenArgs) -> anyhow::Result<ExitCode> {
    let cluster = handle.raw_cluster().await?;
    let spec = &cluster.data["spec"];
    let token = super::token::sign(handle, spec, &args.token).await?;
    let hint = format!("Open this URL to chat as {}.", args.token.user);
    let page = Page {
        port_name: "chat",
        has_tls: spec["gateway"]["tlsSecret"].is_string(),
        path: format!("/#token={token}"),
        hint,
    };
    forward_to(handle, page, args.port).await
}

pub(crate) async fn console(handle: &ClusterHandle, port: Option<u16>) -> anyhow::Result<ExitCode> {
    let has_tls = handle.raw_cluster().await?.data["spec"]["api"]["tlsSecret"].is_string();
    let hint = "Open this URL, and sign in with a key from `kubectl chat keys create`.".to_owned();
    forward_to(handle, Page { port_name: "api", has_tls, path: "/console".to_owned(), hint }, port).await
}

struct Page {
    /// The operator's name for the container port.
    port_name: &'static str,
    has_tls: bool,
    path: String,
    hint: String,
}

async fn forward_to(handle: &ClusterHandle, page: Page, port: Option<u16>) -> anyhow::Result<ExitCode> {
    // A pod is chosen for each connection, so the page survives restarts of pods.
    let choose = || ready_pod(handle.api(), handle.selector(), page.port_name);
    choose().await?;

    let port = port.unwrap_or(0);
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await;
    let listener = listener.with_context(|| format!("failed to listen on local port {port}"))?;
    eprintln!("{} Press Ctrl-C to stop forwarding.", page.hint);
    print_line(format_args!(
        "{}://{}{}",
        if page.has_tls { "https" } else { "http" },
        listener.local_addr()?,
        page.path
    ))?;
    Err(forward::serve(listener, handle.api(), choose).await).context("failed to accept a connection")
}

async fn ready_pod(pods: Api<Pod>, selector: ListParams, port_name: &str) -> anyhow::Result<Target> {
    let pods = pods.list(&selector).await.context("failed to list the pods")?;
    let target = pods.iter().filter(|pod| is_ready(pod)).find_map(|pod| Target::of(pod, port_name));
    target
        .with_context(|| format!("the cluster has no ready pod with the port `{port_name}`; see `kubectl chat status`"))
}

fn is_ready(pod: &Pod) -> bool {
    let mut conditions = pod.status.iter().flat_map(|status| status.conditions.iter().flatten());
    pod.metadata.deletion_timestamp.is_none()
        && conditions.any(|condition| condition.type_ == "Ready" && condition.status == "True")
}
