//! Assembles the components of a replica's process on a real or simulated machine.

mod clients;
mod gateway;

use std::sync::Arc;

use cell_api::Backend;
use cell_gateway::Gateway;
use cell_gateway::token::{JwtKeys, JwtRules};
use cell_raft::runtime::spawn;
use cell_raft::seams::{Clock, Entropy, Volume, Wire};
use cell_raft::{Replica, Seams};
use cell_types::ReplicaName;
use futures_util::future::BoxFuture;
use tokio::sync::mpsc;

pub use self::gateway::{GatewayAssembly, GatewayMachine};
use crate::chat::accounts::{self, Accounts};
use crate::chat::backend::Services;
use crate::chat::delivery::Dispatcher;
use crate::chat::home::leader::Leader;
use crate::chat::home::{self, Home, HomeSlot, KeyGenerator};
use crate::chat::pushes::{PushTransport, Pushes};
use crate::chat::subscriptions::{self, Subscriptions};
use crate::chat::transfer::{self, Transfers};
use crate::cluster::calls::{self, Caller, CopyAdmission};
use crate::cluster::gossip::{self, Contacts, DescriptorSet};
use crate::cluster::peers::{Accepted, FencingState, LocalIdentity, Mesh, Purpose};
use crate::cluster::ranges::Ranges;
use crate::cluster::rpc::Router;
use crate::cluster::{cut_off, grant, halt};
use crate::common::application::Application;
use crate::common::health::ReplicaHealth;
use crate::common::meters::Meters;
use crate::common::standing::Outside;
use crate::common::vital;
use crate::common::workers::Workers;
use crate::durability::backup::{self, Backups, Stores};
use crate::durability::cold::{self, Cold};
use crate::durability::custody::Custody;
use crate::durability::pieces::Pieces;
use crate::durability::restore::Restorer;
use crate::process::stop;
use crate::routing::mover::{self, MoveRate, Progress};
use crate::routing::uplink::{Inbound, OwnCell, SessionServer, Uplink};

/// The last entry stays in the log regardless of its length. The longest entry is a batch of rows from a range move.
const ENTRY_LEN_MAX: u64 = 5 << 20;

/// The machine's resources that a process uses. The runtime is [`cell_raft::runtime`].
#[derive(Clone)]
pub struct Machine {
    pub wire: Arc<dyn Wire>,
    pub volume: Arc<dyn Volume>,
    pub clock: Arc<dyn Clock>,
    pub entropy: Arc<dyn Entropy>,
    /// Sends push notifications to offline users, if configured.
    pub push_transport: Option<Arc<dyn PushTransport>>,
    pub stores: Stores,
    pub application: Application,
}

/// Resource limits for clients.
#[derive(Debug, Clone, Default)]
pub struct Limits {
    pub gateway: cell_gateway::Options,
    pub home: home::Limits,
}

/// Settings that concern other cells.
#[derive(Debug, Clone)]
pub struct CrossCellOptions {
    /// The replicas through which this process discovers all others. Empty for the first cell.
    pub seeds: Vec<ReplicaName>,
    /// The copy rate of ranges that move out of this cell.
    pub move_rate: MoveRate,
}

/// A running replica process, as its ports and its shutdown need it.
#[derive(Clone)]
pub struct Assembly {
    pub replica: Replica,
    pub gateway: Arc<Gateway>,
    pub home: Arc<Home>,
    pub health: Arc<ReplicaHealth>,
    pub meters: Arc<Meters>,
    pub descriptors: Arc<DescriptorSet>,
    pub ranges: Ranges,
    /// The progress of ranges that move out of this cell.
    pub moves: Arc<Progress>,
    pub backups: Arc<Backups>,
    pub cold: Arc<Cold>,
    pub custody: Arc<Custody>,
    pub restorer: Arc<Restorer>,
    /// Whether this cell is fenced or rolled back.
    pub fencing: Arc<FencingState>,
    pub pieces: Arc<Pieces>,
    /// Executes requests of the server API.
    pub backend: Arc<dyn Backend>,
    pub(crate) subscriptions: Arc<Subscriptions>,
    pub(crate) transfers: Option<Arc<Transfers>>,
    pub(crate) dispatcher: Arc<Dispatcher>,
    pub(crate) volume: Arc<dyn Volume>,
    pub(crate) token_keys: JwtKeys,
    pub(crate) workers: Arc<Workers>,
}

impl Assembly {
    /// Opens the volume and starts everything that needs no port of its own.
    ///
    /// # Errors
    /// When the volume cannot be used as it is.
    pub fn start(
        options: cell_raft::Options,
        limits: Limits,
        identity: LocalIdentity,
        rules: JwtRules,
        cross_cell: CrossCellOptions,
        machine: Machine,
    ) -> BoxFuture<'static, Result<Self, cell_raft::Error>> {
        // An `async fn` is compiled in the crate that awaits it, together with every task that it spawns.
        Box::pin(Self::assemble(options, limits, identity, rules, cross_cell, machine))
    }

    async fn assemble(
        options: cell_raft::Options,
        limits: Limits,
        identity: LocalIdentity,
        rules: JwtRules,
        cross_cell: CrossCellOptions,
        machine: Machine,
    ) -> Result<Self, cell_raft::Error> {
        let Machine { wire, volume, clock, entropy, push_transport, stores, application } = machine;
        let application = application.closed_to_guests(&stores.standing);
        let (cell, slots) = (options.cell.clone(), options.peers.clone());
        // About twice the size of the log when checkpoints keep up.
        let log_bytes_max = 2 * (options.checkpoint_bytes + options.log_tail_bytes) + ENTRY_LEN_MAX;
        let admission = CopyAdmission { log_bytes_max };
        let mesh = Mesh::new(wire, identity);
        let fencing = mesh.fencing().clone();
        halt::check_recorded_rollback(&fencing, volume.clone()).await;
        let custody =
            Custody::open(&stores, &mesh.identity().cluster, application.files.clone(), fencing.clone()).await;
        let seams =
            Seams { volume: volume.clone(), peers: mesh.clone(), clock: clock.clone(), entropy: entropy.clone() };
        let slot = Arc::new(HomeSlot::default());
        let replica = Replica::start(options, seams, slot.clone()).await?;
        let (meters, descriptors) = (Arc::new(Meters::default()), Arc::new(DescriptorSet::default()));
        vital::spawn(halt_on_lost_commit(replica.clone(), fencing.clone()));
        let workers = Workers::start(&replica);
        workers.add(custody.worker());
        let pieces = Pieces::start(mesh.clone(), descriptors.clone(), slots.clone(), volume.clone());
        let kept_for_backups = stores.backup.is_some().then(|| pieces.clone());
        let router = Router::new(replica.clone(), descriptors.clone(), mesh.clone());
        let parts = backup::Parts {
            router: router.clone(),
            files: application.files.clone(),
            standing: stores.standing.clone(),
            sealed: Arc::default(),
            cluster: mesh.identity().cluster.clone(),
            cell: cell.clone(),
            replica: replica.clone(),
            descriptors: descriptors.clone(),
            pieces: pieces.clone(),
            entropy: entropy.clone(),
            fencing: fencing.clone(),
        };
        let restorer = Restorer::start(
            replica.clone(),
            stores.sources(&parts),
            pieces.clone(),
            application.subscriptions.clone(),
            &workers,
        );
        let sealed = parts.sealed.clone();
        let backups = Backups::start(stores.backup, parts, &workers);
        let parts = cold::Parts {
            standing: stores.standing.clone(),
            copies: cold::Copies { backup: custody.backup_store(), restored: stores.restored_segments },
            cell: cell.clone(),
            replica: replica.clone(),
            router: router.clone(),
            descriptors: descriptors.clone(),
            pieces: pieces.clone(),
            entropy: entropy.clone(),
            fencing: fencing.clone(),
            is_backup_within: Arc::new({
                let backups = backups.clone();
                move |lag| backups.is_within(lag)
            }),
        };
        let cold = Cold::new(stores.cold, parts);
        sealed.get_or_init(|| Arc::downgrade(&cold));
        let transfers = application.files.clone().map(|files| {
            let (router, view, entropy) = (router.clone(), Arc::new(replica.clone()), entropy.clone());
            Transfers::new(transfer::Parts { files, router, view, entropy })
        });
        let leader = Leader::new(replica.clone(), meters.clone(), router.clone(), cold.clone(), application.clone());
        let caller = Caller { replica: replica.clone(), descriptors: descriptors.clone(), mesh: mesh.clone() };
        let dispatcher = Dispatcher::start(caller.clone(), cold.clone(), leader.cell_changes(), &workers);
        let pushes = push_transport.map(|transport| {
            let transport = Arc::new(Outside(stores.standing, transport));
            Pushes::start(replica.clone(), transport, meters.clone(), router.clone(), &workers)
        });
        let home = Home::start(leader.clone(), (dispatcher.clone(), pushes), limits.home, &workers, &slot);
        let measured = Arc::downgrade(&home);
        cold.start(volume.clone(), &workers, move || measured.upgrade().is_some_and(|home| home.is_idle()));
        let cluster = mesh.identity().cluster.to_string();
        let accounts = Accounts::start(
            accounts::Parts {
                replica: replica.clone(),
                home: home.clone(),
                router: router.clone(),
                backups: backups.clone(),
                cluster: cluster.clone(),
                token_signer: application.token_signer,
            },
            &workers,
        );
        let subscriptions = Subscriptions::start(
            subscriptions::Parts {
                replica: replica.clone(),
                leader: leader.clone(),
                router: router.clone(),
                descriptors: descriptors.clone(),
                fencing: fencing.clone(),
                entropy: entropy.clone(),
                cluster,
                configured: application.subscriptions,
            },
            &workers,
        );
        let backend = Services {
            router: router.clone(),
            home: home.clone(),
            accounts,
            subscriptions: subscriptions.clone(),
            overview: crate::chat::overview::Overview { router: router.clone(), home: home.clone() },
            transfers: transfers.clone(),
        }
        .start();
        let sessions =
            SessionServer::new(home.clone(), replica.clone(), cell.clone(), descriptors.clone(), fencing.clone());
        vital::spawn(dispatch_peers(
            mesh.listen(),
            caller.clone(),
            admission,
            sessions.clone(),
            home.clone(),
            pieces.clone(),
            router,
        ));

        let arrivals = Inbound::new(meters.clone(), clock.clone(), descriptors.clone());
        let own = OwnCell { replica: replica.clone(), home: home.clone(), server: sessions };
        let parts = clients::Parts {
            cell: Some(cell),
            view: Arc::new(replica.clone()),
            key_changes: leader.keyring_changes(),
            descriptors: descriptors.clone(),
            uplink: Uplink::new(Some(own), descriptors.clone(), mesh.clone(), arrivals),
            transfers: transfers.clone(),
            entropy: entropy.clone(),
        };
        let token_keys = rules.keys().clone();
        let gateway = clients::start(limits.gateway, rules, parts);
        let served = gateway.clone();
        vital::spawn(cut_off::watch(replica.status(), cut_off::of_replica, move |within| {
            served.redirect_clients(within)
        }));
        let siblings: Vec<_> = slots.iter().filter(|slot| **slot != mesh.identity().replica).cloned().collect();
        vital::spawn(gossip::watch_rollback(
            replica.clone(),
            descriptors.clone(),
            mesh.clone(),
            siblings.clone(),
            entropy.clone(),
        ));
        gossip::follow(
            replica.clone(),
            slots,
            descriptors.clone(),
            mesh.clone(),
            meters.clone(),
            leader.cell_changes(),
        );
        workers.add(KeyGenerator::new(entropy.clone(), !cross_cell.seeds.is_empty()).into_worker(replica.clone()));
        let moves = Arc::new(Progress::default());
        mover::start(caller, home.clone(), moves.clone(), cross_cell.move_rate, kept_for_backups, &workers);
        vital::spawn(gossip::exchange(
            descriptors.clone(),
            mesh,
            Contacts { seeds: cross_cell.seeds, siblings },
            entropy,
        ));

        let health = ReplicaHealth::new(replica.clone());
        health.attach_gateway(&gateway);
        halt::start(fencing.clone(), volume.clone(), health.clone(), gateway.clone());
        let ranges = Ranges::new(replica.clone(), descriptors.clone());
        Ok(Self {
            replica,
            gateway,
            home,
            health,
            meters,
            descriptors,
            ranges,
            moves,
            backups,
            cold,
            custody,
            restorer,
            fencing,
            pieces,
            backend,
            subscriptions,
            transfers,
            dispatcher,
            volume,
            token_keys,
            workers,
        })
    }

    /// Shuts down within 10 s, transparently to users. The client port is closed already.
    pub async fn stop(&self) {
        self.backups.begin_stop().await;
        stop::gracefully(&*self.health, &self.gateway, Some(&self.replica), self.backups.flush()).await;
    }
}

/// Committed entries that are missing from the cell's log prove a rollback.
async fn halt_on_lost_commit(replica: Replica, fencing: Arc<FencingState>) {
    let mut lost = replica.lost_commit();
    if let Some(why) = lost.wait_for(Option::is_some).await.ok().and_then(|why| why.clone()) {
        fencing.roll_back(why);
    }
}

/// Dispatches each incoming peer connection to the service for its purpose.
async fn dispatch_peers(
    mut accepted: mpsc::Receiver<Accepted>,
    caller: Caller,
    admission: CopyAdmission,
    sessions: Arc<SessionServer>,
    home: Arc<Home>,
    pieces: Arc<Pieces>,
    router: Arc<Router>,
) {
    let Caller { replica, descriptors, mesh } = caller;
    while let Some(Accepted { from, purpose, connection }) = accepted.recv().await {
        match purpose {
            Purpose::Raft(channel) => replica.serve(from.replica, channel, connection),
            Purpose::Sessions => sessions.serve(from, connection),
            Purpose::Commands => {
                let (replica, descriptors, caller) = (replica.clone(), descriptors.clone(), from.replica.clone());
                let serving = calls::serve(replica, descriptors, admission.clone(), home.clone(), caller, connection);
                spawn(mesh.fencing().clone().until_severed(from, serving));
            }
            Purpose::Gossip => drop(spawn(gossip::serve(descriptors.clone(), mesh.clone(), from, connection))),
            Purpose::Backup => drop(spawn(pieces.clone().serve(from, connection))),
            Purpose::Api => drop(spawn(mesh.fencing().clone().until_severed(from, router.clone().serve(connection)))),
            Purpose::Grant => {
                spawn(mesh.fencing().clone().until_severed(from, grant::serve(replica.clone(), connection)));
            }
        }
    }
}
