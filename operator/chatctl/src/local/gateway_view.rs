//! The gateways of a local cluster as `chatctl status` shows them.

use std::net::SocketAddr;

use cell_types::ReplicaName;
use operator_terminal::table::align;
use serde::Serialize;

use super::cluster_file::Addresses;
use super::view::View;

/// One entry of `gateways` in the JSON status. Tools outside this repository read these names.
#[derive(Serialize)]
pub(crate) struct GatewayJson {
    name: ReplicaName,
    pid: Option<u32>,
    client: SocketAddr,
    admin: SocketAddr,
    metrics: String,
    ready: bool,
    /// Null if it does not answer.
    connections: Option<u32>,
}

impl View {
    pub(crate) fn gateways_json(&self) -> Vec<GatewayJson> {
        let entry = |(name, addresses): (&ReplicaName, &Addresses)| GatewayJson {
            name: name.clone(),
            pid: self.pids.get(name).copied(),
            client: addresses.client,
            admin: addresses.admin,
            metrics: format!("http://{}/metrics", addresses.metrics),
            ready: self.gateways.get(name).is_some_and(|status| status.serving),
            connections: self.gateways.get(name).map(|status| status.connections),
        };
        self.cluster.gateways.iter().map(entry).collect()
    }

    /// A table, and then the problems that the gateways report. Empty without gateways.
    pub(crate) fn gateway_lines(&self) -> Vec<String> {
        if self.cluster.gateways.is_empty() {
            return Vec::new();
        }
        let row = |GatewayJson { name, pid, client, ready, connections, .. }| {
            let state = match (ready, connections) {
                (true, _) => "ready",
                (false, Some(_)) => "not ready",
                (false, None) => "down",
            };
            let number = |number: Option<u32>| number.map_or_else(|| "-".to_owned(), |number| number.to_string());
            [name.to_string(), state.to_owned(), number(pid), client.to_string(), number(connections)]
        };
        let mut rows = vec![["GATEWAY", "STATE", "PID", "CLIENT", "CONNS"].map(str::to_owned)];
        rows.extend(self.gateways_json().into_iter().map(row));
        let mut lines = align(&rows);
        for (name, status) in &self.gateways {
            lines.extend(status.messages.iter().map(|message| format!("{name}: {message}")));
        }
        lines
    }
}
