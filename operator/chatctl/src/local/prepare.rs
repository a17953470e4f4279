//! Prepares a start before any process runs: resolves the spec, creates the secrets, chooses the addresses, and
//! persists them.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;

use cell_types::ReplicaName;
use crds::ChatCluster;
use crds::backup::Platform;
use crds::chat_cluster::Spec;
use operator_admin_bridge::Observation;

use planner::restore::{Origin, Restore, Source};
use planner::{Desired, Observed, Process, Verb, cells, plan};

use super::addresses::{self, AddressRequest, Chosen};
use super::admin_clients::AdminClients;
use super::cluster_file::{self, ClusterFile};
use super::data_dir::DataDir;
use super::execute::Executor;
use super::keys::{self, Key};
use super::port_blocks::PortBlocks;
use super::processes::Processes;
use super::{api, backup, capacity, file, gateways, observe, sign_in};

/// The default client address of the first replica.
pub(crate) const LISTEN_DEFAULT: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 8080);

/// The default name of a cluster.
const CLUSTER_DEFAULT: &str = "local";

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    File(#[from] file::Error),
    #[error(transparent)]
    Cluster(#[from] cluster_file::Error),
    #[error(transparent)]
    Spec(#[from] planner::Error),
    #[error(transparent)]
    TooManyCells(#[from] capacity::TooManyCells),
    #[error(transparent)]
    TooManyGateways(#[from] gateways::TooMany),
    #[error(transparent)]
    Tokens(#[from] crds::tokens::Error),
    #[error(transparent)]
    ShortKey(#[from] sign_in::ShortKey),
    #[error(transparent)]
    Observe(#[from] observe::Error),
    #[error(
        "the data directory holds cluster `{stored}`, but the file describes `{requested}`; choose another with --data"
    )]
    OtherCluster { stored: String, requested: String },
    #[error("{0}; --log expects a filter such as warn or cell_raft=debug")]
    Log(std::io::Error),
    #[error("{0:#}; pass another file with --push, or disable push with `push: {{}}` in the file given to -f")]
    Push(anyhow::Error),
    #[error("{0:#}")]
    Backup(anyhow::Error),
    #[error(transparent)]
    Backend(#[from] crds::backend::Error),
    #[error("{0:#}")]
    KeyFile(anyhow::Error),
    #[error("the backup settings need a store: pass --backup, or set spec.backup.store")]
    NoBackupStore,
    #[error(
        "spec.restore cannot be followed: {0}. Remove it to keep this data, or restore into a new --data directory"
    )]
    RestoreNotFollowed(String),
    #[error(transparent)]
    Addresses(#[from] addresses::Error),
    #[error(transparent)]
    Keys(#[from] keys::Error),
    #[error("failed to create the admin client for a replica: {0}")]
    Admin(#[from] cell_admin::client::Error),
}

/// The options of one `up`.
#[derive(Debug, Default)]
pub(crate) struct StartOptions {
    pub(crate) file: Option<ChatCluster>,
    /// The spec from the flags, which overrides the file.
    pub(crate) flags: Spec,
    pub(crate) listen: Option<SocketAddr>,
    pub(crate) log: Option<String>,
    /// The restore that `spec.restore` requests.
    pub(crate) restore: Option<Restore>,
    /// The spec from the backup, which the file and the flags override.
    pub(crate) restored: Option<Spec>,
}

/// An executor that is ready to run, and notes for the administrator.
pub(crate) struct Prepared {
    pub(crate) executor: Executor,
    pub(crate) notes: Vec<String>,
}

/// Call it within a runtime, with the data directory's lock held.
pub(crate) fn prepare(
    dir: DataDir,
    options: StartOptions,
    is_free: impl Fn(SocketAddr) -> bool,
) -> Result<Prepared, Error> {
    let last = ClusterFile::read(&dir)?;
    let mut desired = resolve_desired(&dir, last.as_ref(), &options)?;
    let before = last.as_ref().map(ClusterFile::desired).transpose()?;
    crds::tokens::Tokens::from(&desired).check()?;

    // An unchanged cluster may start even if the machine has fewer cores than before.
    if before.as_ref() != Some(&desired) {
        capacity::check(desired.cells(), desired.replicas, capacity::cores())?;
    }
    let gateways = gateways::names(&desired)?;
    options.log.as_deref().map(cell_server::process::ops::logs::parse).transpose().map_err(Error::Log)?;
    desired.push_file.as_deref().map(Path::new).map(cell_server::check_push).transpose().map_err(Error::Push)?;
    api::check_signing_files(&desired).map_err(Error::KeyFile)?;
    super::files::check_credentials(&desired).map_err(Error::KeyFile)?;
    backup::check(&desired).map_err(Error::Backup)?;
    super::cold::check(&dir, &desired).map_err(Error::Backup)?;
    backup::ensure_secrets(&dir, &desired)?;
    let key = Key::TokenKey.prepare(&dir)?;
    sign_in::check_key(&desired, key.desired())?;
    Key::PeerToken.prepare(&dir)?;
    let token = keys::peer_token(&dir)?;
    backup::write_settings(&dir, &desired)?;
    let observed = observe_stopped(&dir, last.as_ref(), options.restore.as_ref())?;
    let stored = last.as_ref().and_then(|last| last.autoscaling);
    let autoscaled = super::autoscaling::resume(&mut desired, before.as_ref(), stored, &observed, &options)?;
    let slots = [slots(&dir, &desired, &observed)?, gateways].concat();
    let mut port_blocks = PortBlocks::default();
    let choose = |request: &AddressRequest<'_>| addresses::choose(request, &mut port_blocks, is_free);
    let (cluster, mut notes) = write_cluster(&dir, &desired, last, &slots, &options, choose)?;
    let kubernetes_only = options.file.iter().flat_map(|file| file.spec.only_on_kubernetes());
    notes.extend(kubernetes_only.map(|field| format!("spec.{field} is ignored: it applies only on Kubernetes")));
    notes.extend(autoscaled);
    let cells = cells(&desired, &observed);
    let unknown = desired.offline.iter().filter(|cell| !cells.contains(cell));
    notes.extend(unknown.map(|cell| format!("{cell} is listed in `offline`, but no such cell exists")));
    let reset = options.file.iter().zip(&before).flat_map(|(file, before)| file.changed_by_reset(before, &desired));
    notes.extend(reset.map(|field| format!("{field} is empty in the file, so its previous value no longer applies")));
    notes.extend(sign_in::notes(&desired, cluster.listen.ip()));
    let admin_clients = AdminClients::new(&cluster, &token)?;
    let executor = Executor {
        dir,
        desired,
        cluster,
        admin_clients,
        log: options.log,
        processes: Processes::default(),
        port_blocks,
        started_incarnations: BTreeMap::new(),
        erasures: BTreeMap::new(),
    };
    Ok(Prepared { executor, notes })
}

/// The previous desired state, overridden by the options of this start.
pub(crate) fn resolve_desired(
    dir: &DataDir,
    last: Option<&ClusterFile>,
    options: &StartOptions,
) -> Result<Desired, Error> {
    let named = options.file.as_ref().map(|file| &file.metadata.name);
    let base = match (last, named) {
        (Some(last), Some(requested)) if last.is_only_prepared() => {
            last.spec.over(&Desired::default_of(requested.clone()))?
        }
        (Some(last), Some(requested)) if last.cluster != *requested => {
            return Err(Error::OtherCluster { stored: last.cluster.to_string(), requested: requested.to_string() });
        }
        (Some(last), _) => last.desired()?,
        (None, Some(requested)) => Desired::default_of(requested.clone()),
        (None, None) => Desired::default_of(CLUSTER_DEFAULT.parse().expect("a valid name")),
    };
    options.file.iter().try_for_each(|file| crds::backend::check(&file.spec, Platform::Local))?;
    let base = options.restored.iter().try_fold(base, |base, restored| restored.over(&base))?;
    let mut file = options.file.clone();
    // Without a store, the file's other backup settings would be dropped before the flag names one.
    if let Some(backup) = file.as_mut().and_then(|file| file.spec.backup.as_mut()) {
        backup.store = options.flags.backup.as_ref().and_then(|flags| flags.store.clone()).or(backup.store.take());
    }
    if let Some(cold) = file.as_mut().and_then(|file| file.spec.cold_storage.as_mut()) {
        cold.store = options.flags.cold_storage.as_ref().and_then(|flags| flags.store.clone()).or(cold.store.take());
        if cold.store.is_none() && base.cold_storage.is_none() && *cold != crds::cold_storage::ColdStorage::default() {
            return Err(Error::Backup(crds::backup::Error::NoStore { group: "coldStorage" }.into()));
        }
    }
    let base = match file {
        Some(file) => file.over(&base)?,
        None => base,
    };
    let mut desired = options.flags.over(&base)?;
    let specs = options.file.iter().map(|file| &file.spec).chain([&options.flags]);
    let backups: Vec<_> = specs.filter_map(|spec| spec.backup.as_ref()).collect();
    let lacks_store = desired.backup.is_none() && backups.iter().all(|backup| backup.store.is_none());
    if lacks_store && backups.iter().any(|backup| **backup != crds::backup::Backup::default()) {
        return Err(Error::NoBackupStore);
    }
    // `spec.restore` applies until the cluster that it creates is complete.
    let reads_other_store = |record: &Restore| {
        record.is_open() && record.order.cells.values().any(|source| matches!(source, Source::OtherStore { .. }))
    };
    desired.restore = match last.and_then(|last| Some((last, last.restore.as_ref()?))) {
        Some((last, record)) if reads_other_store(record) => desired.restore.or(last.desired()?.restore),
        None if dir.recorded_cells()?.is_empty() => desired.restore,
        past => {
            let origin = past.map_or(&Origin::Bootstrap, |(_, record)| &record.origin);
            let requested =
                desired.restore.filter(|_| options.file.as_ref().is_some_and(|file| file.spec.restore.is_some()));
            if let Some(why) = requested.and_then(|from| origin.contradicts(&from)) {
                return Err(Error::RestoreNotFollowed(why));
            }
            None
        }
    };
    Ok(desired)
}

fn write_cluster(
    dir: &DataDir,
    desired: &Desired,
    last: Option<ClusterFile>,
    slots: &[ReplicaName],
    options: &StartOptions,
    choose: impl FnOnce(&AddressRequest<'_>) -> Result<Chosen, addresses::Error>,
) -> Result<(ClusterFile, Vec<String>), Error> {
    let requested = options.listen;
    let listen = requested.or(last.as_ref().map(|last| last.listen)).unwrap_or(LISTEN_DEFAULT);
    let request = AddressRequest {
        slots,
        listen,
        strict: requested.is_some() || last.as_ref().is_none_or(ClusterFile::is_only_prepared),
        previous: &last.as_ref().map(ClusterFile::processes).unwrap_or_default(),
        keep_client: last.as_ref().is_some_and(|last| keeps_client(last, requested, slots)),
        seed: addresses::seed(),
    };
    let chosen = choose(&request)?;
    let note = |(replica, old, new): &(ReplicaName, SocketAddr, SocketAddr)| {
        format!("{old} is in use by another program; {replica} now listens for clients on {new}")
    };
    let notes = chosen.moved.iter().map(note).collect();
    let term = last.as_ref().map_or(0, |last| last.operator_term) + 1;
    let mut cluster = ClusterFile::new(desired, term, listen, chosen.replicas);
    if let Some(last) = last {
        cluster = cluster.carry_over(last);
    }
    if let Some(record) = &options.restore {
        cluster.set_restore(record.clone());
    }
    cluster.write(dir)?;
    Ok((cluster, notes))
}

/// Whether the client addresses are kept. They are, unless this start requests one that the first replica does not
/// have.
fn keeps_client(last: &ClusterFile, requested: Option<SocketAddr>, slots: &[ReplicaName]) -> bool {
    let Some(requested) = requested else { return true };
    let first = slots.first().and_then(|slot| last.replicas.get(slot)).map(|addresses| addresses.client);
    requested == last.listen && (requested.port() == 0 || first == Some(requested))
}

/// Observes the cells from the data directory alone, while no process is running.
fn observe_stopped(
    dir: &DataDir,
    last: Option<&ClusterFile>,
    requested_restore: Option<&Restore>,
) -> Result<Observed, Error> {
    let known = last.into_iter().flat_map(|last| last.replicas.keys().cloned());
    let absent = known.map(|replica| (replica, Process::Absent)).collect();
    let observation = observe::collect(dir, last.map_or(0, ClusterFile::next_cell), &absent, &BTreeMap::new())?;
    let restore = requested_restore.or(last.and_then(|last| last.restore.as_ref())).cloned();
    Ok(Observation { restore, recoveries: last.map(|last| last.recoveries.clone()).unwrap_or_default(), ..observation }
        .into())
}

/// The slots that need an address: those that the planner starts first, and those that have a volume, whose status it
/// needs before it decides anything.
fn slots(dir: &DataDir, desired: &Desired, observed: &Observed) -> Result<Vec<ReplicaName>, Error> {
    let mut slots = dir.volumes()?;
    // A replica gets its peers' addresses when it starts, so peers without a volume need one too if the cell may need
    // them.
    for (cell, ordinal) in slots.clone().iter().filter_map(|replica| replica.cell().zip(replica.ordinal())) {
        let needed = desired.replicas.get().max(if ordinal < 3 { 0 } else { 3 });
        slots.extend((0..needed).map(|ordinal| ReplicaName::in_cell(&cell, ordinal)));
    }
    slots.extend(plan(desired, observed).into_iter().filter_map(|action| match action.verb {
        Verb::StartReplica { replica } => Some(replica),
        _ => None,
    }));
    slots.sort();
    slots.dedup();
    Ok(slots)
}

#[cfg(test)]
mod tests;
