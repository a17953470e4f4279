//! Runs a gateway without storage.

use std::sync::Arc;

use cell_types::CellIdentity;
use tonic::service::Routes;

use super::common::{Common, Running};
use crate::cluster::peers::LocalIdentity;
use crate::common::budget::Budget;
use crate::common::vital;
use crate::process::assembly::{GatewayAssembly, GatewayMachine};
use crate::process::gateway_admin::GatewayAdmin;
use crate::process::ops::{Scrape, logs};
use crate::process::options::GatewayOptions;
use crate::process::os::clock::SystemClock;
use crate::process::os::entropy::SystemEntropy;
use crate::process::os::signals;
use crate::process::os::wire::TcpWire;

pub(super) async fn serve(options: GatewayOptions, files_max: u64, logs: &logs::Logs) -> anyhow::Result<()> {
    let GatewayOptions { name, seeds, common: options } = options;
    let (common, rules) = Common::open(&options)?;
    vital::spawn(common.key_files.clone().watch());
    let identity = LocalIdentity::of_gateway(options.cluster.clone(), &name, common.security.peer_tokens().clone());
    let LocalIdentity { cluster, cell, incarnation, replica: peer_name, .. } = identity.clone();
    let machine = GatewayMachine {
        wire: Arc::new(TcpWire::dialling_only(&seeds, common.security.clone())),
        clock: Arc::new(SystemClock),
        entropy: Arc::new(SystemEntropy),
        files: common.files.clone(),
    };
    let limits = common.gateway_options(files_max, Budget::new(super::memory_limit(), None));
    let seeds = seeds.into_iter().map(|seed| seed.replica).collect();
    let assembly = GatewayAssembly::start(limits, identity, rules, seeds, machine);

    let admin = GatewayAdmin {
        identity: CellIdentity { cluster, cell, incarnation },
        name: peer_name,
        assembly: assembly.clone(),
        key_files: common.key_files.clone(),
    };
    let running = Running {
        gateway: assembly.gateway.clone(),
        health: assembly.clone(),
        view: assembly.grants.clone(),
        replica: None,
        transfers: assembly.transfers.clone(),
        scrape: Scrape::of_gateway(&assembly, logs.dropped(), common.certificate_validity()),
        admin: Routes::new(cell_admin::service(admin, common.security.admin_token().clone())),
    };
    let accepting = common.serve(running)?;
    tracing::info!(gateway = name, client = %options.client, "started");

    tokio::select! {
        signal = signals::shutdown_signal() => {
            tracing::info!(signal = signal?, "shutting down");
            accepting.abort();
            assembly.stop().await;
            tracing::info!("shutdown complete");
            Ok(())
        }
        () = vital::panicked() => anyhow::bail!(super::PANICKED),
    }
}
