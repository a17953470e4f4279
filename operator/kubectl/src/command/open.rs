//! `kubectl chat open`: forwards a local port to the cluster and prints the URL of the chat page, with a user's token.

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

/// The operator's name for the client port.
const PORT_NAME: &str = "chat";

pub(crate) async fn run(handle: &ClusterHandle, args: &OpenArgs) -> anyhow::Result<ExitCode> {
    let cluster = handle.raw_cluster().await?;
    let spec = &cluster.data["spec"];
    let token = super::token::sign(handle, spec, &args.token).await?;
    // A pod is chosen for each connection, so the page survives restarts of pods.
    let choose = || ready_pod(handle.api(), handle.selector());
    choose().await?;
    let port = args.port.unwrap_or(0);
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await;
    let listener = listener.with_context(|| format!("failed to listen on local port {port}"))?;
    let scheme = if spec["gateway"]["tlsSecret"].is_string() { "https" } else { "http" };
    eprintln!("Open this URL to chat as {}. Press Ctrl-C to stop forwarding.", args.token.user);
    print_line(format_args!("{scheme}://{}/#token={token}", listener.local_addr()?))?;
    Err(forward::serve(listener, handle.api(), choose).await).context("failed to accept a connection")
}

async fn ready_pod(pods: Api<Pod>, selector: ListParams) -> anyhow::Result<Target> {
    let pods = pods.list(&selector).await.context("failed to list the pods")?;
    let target = pods.iter().filter(|pod| is_ready(pod)).find_map(|pod| Target::of(pod, PORT_NAME));
    target.context("the cluster has no ready pod; see `kubectl chat status`")
}

fn is_ready(pod: &Pod) -> bool {
    let mut conditions = pod.status.iter().flat_map(|status| status.conditions.iter().flatten());
    pod.metadata.deletion_timestamp.is_none()
        && conditions.any(|condition| condition.type_ == "Ready" && condition.status == "True")
}
