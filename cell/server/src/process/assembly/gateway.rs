//! A gateway without storage: it holds client connections and has no replica. It dials replicas, and no replica dials it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cell_gateway::Gateway;
use cell_gateway::token::{JwtKeys, JwtRules};
use cell_raft::seams::{Clock, Entropy, Wire};
use cell_types::ReplicaName;

use super::clients;
use crate::chat::transfer::{self, Transfers};
use crate::cluster::cut_off::{self, CUT_OFF_MAX};
use crate::cluster::gossip::{self, DescriptorSet};
use crate::cluster::grant::{Contact, Grants};
use crate::cluster::peers::{LocalIdentity, Mesh};
use crate::cluster::rpc::Router;
use crate::common::application::Files;
use crate::common::health::{self, Health};
use crate::common::meters::Meters;
use crate::common::vital;
use crate::process::stop;
use crate::routing::uplink::{Inbound, Uplink};

/// The machine's resources that a gateway uses.
#[derive(Clone)]
pub struct GatewayMachine {
    pub wire: Arc<dyn Wire>,
    pub clock: Arc<dyn Clock>,
    pub entropy: Arc<dyn Entropy>,
    /// `None` without a file store.
    pub files: Option<Files>,
}

/// A running gateway process, as its ports and its shutdown need it.
pub struct GatewayAssembly {
    pub gateway: Arc<Gateway>,
    pub descriptors: Arc<DescriptorSet>,
    pub(crate) meters: Arc<Meters>,
    pub(crate) grants: Arc<Grants>,
    pub(crate) token_keys: JwtKeys,
    pub(crate) transfers: Option<Arc<Transfers>>,
    is_stopping: AtomicBool,
}

impl GatewayAssembly {
    /// Starts everything that needs no port of its own. The gateway discovers all replicas through `seeds`.
    pub fn start(
        limits: cell_gateway::Options,
        identity: LocalIdentity,
        rules: JwtRules,
        seeds: Vec<ReplicaName>,
        machine: GatewayMachine,
    ) -> Arc<Self> {
        let GatewayMachine { wire, clock, entropy, files } = machine;
        let token_keys = rules.keys().clone();
        let (mesh, grants) = (Mesh::new(wire, identity), Grants::new(clock.clone()));
        let (meters, descriptors) = (Arc::new(Meters::default()), Arc::new(DescriptorSet::default()));
        let arrivals = Inbound::new(meters.clone(), clock, descriptors.clone());
        let transfers = files.map(|files| {
            let router = Router::of_gateway(grants.clone(), descriptors.clone(), mesh.clone());
            Transfers::new(transfer::Parts { files, router, view: grants.clone(), entropy: entropy.clone() })
        });
        let parts = clients::Parts {
            cell: None,
            view: grants.clone(),
            key_changes: grants.key_changes(),
            descriptors: descriptors.clone(),
            uplink: Uplink::new(None, descriptors.clone(), mesh.clone(), arrivals),
            transfers: transfers.clone(),
            entropy: entropy.clone(),
        };
        let gateway = clients::start(limits, rules, parts);
        let served = gateway.clone();
        vital::spawn(cut_off::watch(grants.contact(), Contact::why_lost, move |within| {
            served.redirect_clients(within)
        }));
        vital::spawn(grants.clone().follow(mesh.clone(), descriptors.clone(), seeds.clone(), entropy.clone()));
        vital::spawn(gossip::pull(descriptors.clone(), mesh, seeds, entropy));

        let this = Arc::new(Self {
            gateway,
            descriptors,
            meters,
            grants,
            token_keys,
            transfers,
            is_stopping: AtomicBool::new(false),
        });
        let health = Arc::downgrade(&this);
        this.gateway.set_readiness(move || health.upgrade().ok_or("the gateway has stopped")?.ready());
        this
    }

    /// Asks the clients to reconnect elsewhere, within 4 s. The client port is closed already.
    pub async fn stop(&self) {
        stop::gracefully(self, &self.gateway, None, async {}).await;
    }
}

impl Health for GatewayAssembly {
    /// Always live, because restarting a gateway does not bring an unavailable cell back.
    fn live(&self) -> Result<(), String> {
        Ok(())
    }

    /// Stays ready through elections and while single cells are down, which must not empty the Service.
    fn ready(&self) -> Result<(), String> {
        if self.is_stopping.load(Ordering::Relaxed) {
            return Err(health::STOPPING.into());
        }
        self.grants.why_none_within(CUT_OFF_MAX).map_or(Ok(()), Err)?;
        if self.descriptors.count() == 0 {
            return Err("waiting for the cell descriptors".into());
        }
        if self.gateway.is_ready() { Ok(()) } else { Err(health::NO_SIGNING_KEY.into()) }
    }

    fn set_stopping(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
    }
}
