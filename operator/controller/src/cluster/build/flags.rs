//! The command lines of a replica's container and of a gateway's.
//!
//! The image may be of release 0.1.0, which exits on an unknown flag. Pass a new setting by an environment variable or
//! a mounted file instead.

use planner::ReplicaFiles;

use crate::cluster::build::objects::{CLIENT_PORT, CellSet, METRICS_PORT, PEER_PORT, peer_address};
use crate::cluster::validate::{Pods, ValidatedSpec};
use crate::replicas::ADMIN_PORT;

const PEER_TOKEN_FLAG: &str = "--peer-token=/keys/peer-token";

/// All flags of a replica. Their order is part of the pod template, so changing it restarts every pod.
pub(crate) fn replica_flags(spec: &ValidatedSpec, set: &CellSet) -> Vec<String> {
    let ValidatedSpec { names, desired, pods, .. } = spec;
    let CellSet { cell, peers, .. } = set;
    let peers: Vec<String> = (0..*peers).map(|ordinal| peer_address(names, cell, ordinal)).collect();
    let mut arguments = vec![
        format!("--cluster={}", names.0),
        format!("--cell={cell}"),
        format!("--replica={cell}-$(ORDINAL)"),
        // A subdirectory, because some file systems reserve a directory at their root.
        "--data=/data/replica".to_owned(),
        format!("--client=0.0.0.0:{CLIENT_PORT}"),
        format!("--peer=0.0.0.0:{PEER_PORT}"),
        format!("--admin=0.0.0.0:{ADMIN_PORT}"),
        format!("--metrics=0.0.0.0:{METRICS_PORT}"),
        format!("--peers={}", peers.join(",")),
        "--seeds=$(SEEDS)".to_owned(),
        PEER_TOKEN_FLAG.to_owned(),
        "--log-format=json".to_owned(),
    ];
    arguments.extend(desired.replica_flags(set.recovery.as_ref(), files(pods)));
    arguments
}

/// All arguments of a gateway, beginning with the subcommand.
pub(crate) fn gateway_flags(spec: &ValidatedSpec) -> Vec<String> {
    let mut arguments = vec![
        "gateway".to_owned(),
        format!("--cluster={}", spec.names.0),
        "--name=$(GATEWAY_NAME)".to_owned(),
        format!("--client=0.0.0.0:{CLIENT_PORT}"),
        format!("--admin=0.0.0.0:{ADMIN_PORT}"),
        format!("--metrics=0.0.0.0:{METRICS_PORT}"),
        "--seeds=$(SEEDS)".to_owned(),
        PEER_TOKEN_FLAG.to_owned(),
        "--log-format=json".to_owned(),
    ];
    arguments.extend(spec.desired.gateway_flags(files(&spec.pods)));
    arguments
}

fn files(pods: &Pods) -> ReplicaFiles<'static> {
    ReplicaFiles {
        token_key: Some("/keys/token-key"),
        jwks: pods.jwks_config_map.as_ref().map(|_| "/jwks/jwks.json"),
        tls_certificate: pods.tls_secret.as_ref().map(|_| "/tls/tls.crt"),
        tls_key: pods.tls_secret.as_ref().map(|_| "/tls/tls.key"),
        push: pods.push_secret.as_ref().map(|_| "/push/push.json"),
    }
}

/// The `preStop` hook, which transfers leadership and redirects the clients.
pub(crate) fn drain_command(pods: &Pods) -> Vec<String> {
    vec![
        "/cell".to_owned(),
        "drain".to_owned(),
        format!("--metrics=127.0.0.1:{METRICS_PORT}"),
        PEER_TOKEN_FLAG.to_owned(),
        format!("--rate={}", pods.drain_rate),
    ]
}
