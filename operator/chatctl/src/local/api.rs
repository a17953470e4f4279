//! The server API of a local cluster: its addresses, and the variables that replicas need for the application's backend.

use std::ffi::OsString;
use std::net::SocketAddr;

use anyhow::{Context, ensure};
use cell_admin::input::{self, SECRET_LEN_MAX};
use cell_types::ReplicaName;
use cell_types::backend::{API_KEYS_VARIABLE, API_VARIABLE, SigningSecrets};
use crds::chat_cluster::Spec;
use planner::Desired;

use super::addresses::reachable;
use super::cluster_file::ClusterFile;
use super::data_dir::DataDir;
use super::lock::{Holder, holder_of};
use super::run_file::RunFile;

/// The base URL of a replica's API. None if the API is off.
pub(crate) fn url(cluster: &ClusterFile, replica: &ReplicaName) -> Option<String> {
    address(cluster, replica).map(|address| format!("http://{}", reachable(address)))
}

/// The base URLs of the replicas that are running.
pub(crate) fn running_urls(dir: &DataDir, cluster: &ClusterFile) -> anyhow::Result<Vec<String>> {
    ensure!(is_enabled(cluster), "the server API is off; set spec.api.enabled to true, and restart `chatctl up`");
    Ok(running(dir, cluster)?.iter().map(|address| format!("http://{address}")).collect())
}

/// Where the running replicas serve the API.
pub(super) fn running(dir: &DataDir, cluster: &ClusterFile) -> anyhow::Result<Vec<SocketAddr>> {
    if holder_of(dir)? == Holder::Unlocked {
        return Ok(Vec::new());
    }
    let replicas = RunFile::read(dir).unwrap_or_default().replicas;
    Ok(replicas.keys().filter_map(|replica| address(cluster, replica)).map(reachable).collect())
}

/// Refuses a signing file that replicas could not use.
pub(super) fn check_signing_files(desired: &Desired) -> anyhow::Result<()> {
    for (field, signing) in Spec::from(desired).signings() {
        let Some(file) = &signing.file else { continue };
        let read = || anyhow::Ok(input::read_text(file.as_ref(), SECRET_LEN_MAX)?.parse::<SigningSecrets>()?);
        read().with_context(|| format!("invalid {field}.file {file}"))?;
    }
    Ok(())
}

pub(super) fn variables(
    dir: &DataDir,
    desired: &Desired,
    cluster: &ClusterFile,
    replica: &ReplicaName,
) -> Vec<(&'static str, OsString)> {
    let mut variables = Vec::from_iter(crds::backend::variable(desired).map(|(name, json)| (name, json.into())));
    if let Some(address) = address(cluster, replica) {
        variables.extend([(API_VARIABLE, address.to_string().into()), (API_KEYS_VARIABLE, dir.api_keys().into())]);
    }
    variables
}

fn address(cluster: &ClusterFile, replica: &ReplicaName) -> Option<SocketAddr> {
    cluster.replicas.get(replica)?.api.filter(|_| is_enabled(cluster))
}

fn is_enabled(cluster: &ClusterFile) -> bool {
    cluster.spec.api.as_ref().and_then(|api| api.enabled) != Some(false)
}
