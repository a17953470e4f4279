//! Admin-port clients with the planner's credentials.

use std::path::Path;

use anyhow::Context;
use cell_admin::{Client, Fence};
use cell_types::{CellIdentity, Incarnation, OperatorTerm};

/// A client for a replica of a cell that was never recovered. `data` is the cluster's data directory.
pub(crate) fn client(data: &Path, (cluster, cell): (&str, &str), address: &str) -> anyhow::Result<Client> {
    client_in(Incarnation::new(1), data, (cluster, cell), address)
}

/// A client for a cell that may have been restored.
pub(crate) fn client_in(
    incarnation: Incarnation,
    data: &Path,
    (cluster, cell): (&str, &str),
    address: &str,
) -> anyhow::Result<Client> {
    let identity = CellIdentity { cluster: cluster.parse()?, cell: cell.parse()?, incarnation };
    let token = std::fs::read_to_string(data.join("peer.token")).context("failed to read the peers' token")?;
    // The operator term of the first `up`. A higher term would fence that process out.
    Ok(Client::new(address, &token.parse()?, Fence { identity, term: OperatorTerm::new(1) })?)
}
