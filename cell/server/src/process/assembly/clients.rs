//! The part of a process that serves clients, which is the same with and without a replica.

use std::sync::Arc;

use cell_gateway::token::{GRACE_DEFAULT, JwtRules, Keyring};
use cell_gateway::{Gateway, Verifier};
use cell_raft::runtime::spawn;
use cell_raft::seams::Entropy;
use cell_types::CellName;
use tokio::sync::watch;

use crate::chat::transfer::Transfers;
use crate::cluster::gossip::{DescriptorSet, OtherKeys};
use crate::cluster::tokens;
use crate::common::cell_view::CellView;
use crate::common::vital;
use crate::routing::uplink::Uplink;

pub(super) struct Parts {
    /// The cell of this process's replica, if it has one.
    pub(super) cell: Option<CellName>,
    pub(super) view: Arc<dyn CellView>,
    /// Increments when the view's signing keys may have changed.
    pub(super) key_changes: watch::Receiver<u64>,
    pub(super) descriptors: Arc<DescriptorSet>,
    pub(super) uplink: Arc<Uplink>,
    pub(super) transfers: Option<Arc<Transfers>>,
    pub(super) entropy: Arc<dyn Entropy>,
}

/// Starts the gateway with its keys and its links to leaders.
pub(super) fn start(limits: cell_gateway::Options, rules: JwtRules, parts: Parts) -> Arc<Gateway> {
    let Parts { cell, view, key_changes, descriptors, uplink, transfers, entropy } = parts;
    let limits = cell_gateway::Options { transfers: transfers.map(|transfers| transfers as _), ..limits };
    let keyring = Keyring::new();
    tokens::follow(view.clone(), keyring.clone(), OtherKeys::new(descriptors, cell), key_changes);
    let (for_level, for_joining) = (view.clone(), view.clone());
    let seams = cell_gateway::Seams {
        level: Arc::new(move || for_level.level()),
        is_joining: Arc::new(move || for_joining.is_joining()),
        clock: Arc::new(move || view.time()),
        entropy: Arc::new(move || entropy.u64()),
        spawn: Arc::new(|task| drop(spawn(task))),
        spawn_vital: Arc::new(|task| drop(vital::spawn(task))),
    };
    let gateway = Arc::new(Gateway::new(limits, seams, Verifier::new(rules, keyring, GRACE_DEFAULT), uplink.clone()));
    uplink.start(&gateway);
    gateway
}
