//! The command line of a replica or a gateway: this same binary, with a hidden command.

use std::ffi::OsString;
use std::process::Stdio;

use cell_types::ReplicaName;
use planner::{Desired, ReplicaFiles};
use tokio::process::Command;

use super::cluster_file::{Addresses, ClusterFile};
use super::data_dir::DataDir;
use super::{api, backup, file, logs, sign_in};

/// How long the allocator keeps freed memory, in milliseconds: from one checkpoint of a busy cell to the next. With the
/// default of one second, the kernel zeroes the same hundred megabytes again for each checkpoint, on cores that all
/// replicas share.
const PURGE_DELAY: (&str, &str) = ("MIMALLOC_PURGE_DELAY", "30000");

/// Turns off transparent huge pages for cells that a scale-down may decommission, which is every cell but the first.
///
/// When a cell's three replicas exit, they free about 500 MB of huge pages at once. A virtual machine with free-page reporting returns
/// them to its host two seconds later, and its disk, which all local cells share, stalls meanwhile. In 14 of 14 runs that scaled from 1
/// to 4 to 2 cells, senders then waited 160 to 260 ms. With small pages no run of 14 had that stall, probably because only free 2 MiB
/// blocks are reported. Delaying the exits until after the last move would only postpone the stall.
///
/// Small pages cost about a tenth of a cell's throughput (26,200 instead of 28,900 messages/s, means of eight runs), so the first cell
/// keeps the default. They also reduce an idle replica from 57 MB to 28 MB. On Kubernetes cells seldom share a machine, so the operator
/// does not set this.
const SMALL_PAGES: (&str, &str) = ("MIMALLOC_ALLOW_THP", "0");

/// Builds the command that starts a replica or gateway.
pub(crate) fn build(
    dir: &DataDir,
    desired: &Desired,
    cluster: &ClusterFile,
    replica: &ReplicaName,
    log: Option<&str>,
) -> Result<Command, file::Error> {
    let output = logs::open(dir, replica)?;
    let errors = output.try_clone().map_err(|source| file::Error::new("open", &dir.log(replica), source))?;
    let mut command =
        Command::new(own_binary().map_err(|source| file::Error::new("find", "chatctl".as_ref(), source))?);
    for (variable, value) in allocator_options(replica) {
        command.env(variable, std::env::var_os(variable).unwrap_or_else(|| value.into()));
    }
    let arguments = if replica.is_gateway() { gateway_arguments } else { arguments };
    command
        .arg0("chatctl")
        .args(arguments(dir, desired, cluster, replica, log))
        .envs(fallback_ports(cluster))
        .envs(desired.environment.variables())
        .envs(api::variables(dir, desired, cluster, replica))
        .envs(backup::variables(dir, desired))
        .envs(planner::custody::Custody::of(cluster.restore.as_ref()).variables())
        .envs([super::files::variable(dir)])
        .stdin(Stdio::null())
        .stdout(output)
        .stderr(errors)
        // Ctrl-C goes to every process in the terminal's group. Only `up` should receive it, and then stop the replicas
        // gracefully.
        .process_group(0);
    Ok(command)
}

/// On Linux, it stays the same even after a build has replaced the file.
fn own_binary() -> std::io::Result<std::path::PathBuf> {
    if cfg!(target_os = "linux") { Ok("/proc/self/exe".into()) } else { std::env::current_exe() }
}

/// The client ports of the first cell, which a scale-in removes last. The chat page reconnects there.
fn fallback_ports(cluster: &ClusterFile) -> Option<(&'static str, String)> {
    let first = cluster.replicas.keys().next()?.cell();
    let replicas = cluster.replicas.iter().filter(|(name, _)| name.cell() == first);
    let ports: Vec<String> = replicas.map(|(_, addresses)| addresses.client.port().to_string()).collect();
    Some(("CHATCELLS_FALLBACK_PORTS", ports.join(",")))
}

/// Allocator defaults, which the environment of `up` overrides.
fn allocator_options(replica: &ReplicaName) -> Vec<(&'static str, &'static str)> {
    let is_first = replica.cell().is_some_and(|cell| cell.as_str() == "c0");
    if is_first { vec![PURGE_DELAY] } else { vec![PURGE_DELAY, SMALL_PAGES] }
}

fn arguments(
    dir: &DataDir,
    desired: &Desired,
    cluster: &ClusterFile,
    replica: &ReplicaName,
    log: Option<&str>,
) -> Vec<OsString> {
    let Addresses { client, peer, admin, metrics, .. } = cluster.replicas[replica];
    let cell = replica.cell();
    let (peers, others): (Vec<_>, Vec<_>) = cluster.replicas.iter().partition(|(slot, _)| slot.cell() == cell);
    let mut flags: Vec<(&str, OsString)> = vec![
        ("--cluster", desired.cluster.to_string().into()),
        ("--cell", cell.map_or_else(String::new, |cell| cell.to_string()).into()),
        ("--replica", replica.to_string().into()),
        ("--data", dir.volume(replica).into()),
        ("--client", client.to_string().into()),
        ("--peer", peer.to_string().into()),
        ("--admin", admin.to_string().into()),
        ("--metrics", metrics.to_string().into()),
        ("--peers", peer_list(&peers).into()),
        ("--peer-token", dir.peer_token().into()),
        ("--token-key", dir.token_key().into()),
    ];
    let recovery = replica.cell().and_then(|cell| cluster.recoveries.get(&cell));
    let optional = [
        // A restarted process reaches the other cells through these seeds, and learns the rest by gossip.
        ("--seeds", (!others.is_empty()).then(|| peer_list(&others))),
        ("--log", log.map(str::to_owned)),
    ];
    flags.extend(optional.into_iter().filter_map(|(flag, value)| Some((flag, value?.into()))));
    command_line("cell", (desired, cluster), flags, desired.replica_flags(recovery, files(desired)))
}

fn gateway_arguments(
    dir: &DataDir,
    desired: &Desired,
    cluster: &ClusterFile,
    gateway: &ReplicaName,
    log: Option<&str>,
) -> Vec<OsString> {
    let Addresses { client, admin, metrics, .. } = cluster.gateways[gateway];
    let mut flags: Vec<(&str, OsString)> = vec![
        ("--cluster", desired.cluster.to_string().into()),
        ("--name", gateway.to_string().into()),
        ("--client", client.to_string().into()),
        ("--admin", admin.to_string().into()),
        ("--metrics", metrics.to_string().into()),
        ("--seeds", peer_list(&Vec::from_iter(&cluster.replicas)).into()),
        ("--peer-token", dir.peer_token().into()),
        ("--token-key", dir.token_key().into()),
    ];
    flags.extend(log.map(|filter| ("--log", filter.into())));
    command_line("gateway", (desired, cluster), flags, desired.gateway_flags(files(desired)))
}

fn command_line(
    role: &str,
    (desired, cluster): (&Desired, &ClusterFile),
    flags: Vec<(&str, OsString)>,
    settings: Vec<String>,
) -> Vec<OsString> {
    let mut arguments: Vec<OsString> = vec![role.into(), format!("--die-with-parent={}", std::process::id()).into()];
    if sign_in::is_enabled(desired, cluster.listen.ip()) {
        arguments.push("--sign-in".into());
    }
    arguments.extend(flags.into_iter().flat_map(|(flag, value)| [flag.into(), value]));
    arguments.extend(settings.into_iter().map(OsString::from));
    arguments
}

/// Without the token key, which is passed separately: the path of the data directory need not be UTF-8.
fn files(desired: &Desired) -> ReplicaFiles<'_> {
    ReplicaFiles { push: desired.push_file.as_deref(), ..ReplicaFiles::default() }
}

fn peer_list(replicas: &[(&ReplicaName, &Addresses)]) -> String {
    let entries: Vec<String> = replicas.iter().map(|(slot, addresses)| format!("{slot}={}", addresses.peer)).collect();
    entries.join(",")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::net::SocketAddr;

    use cell_types::{Incarnation, VolumeId};
    use clap::Parser;
    use planner::Recovery;

    use super::*;
    use crate::cli::{Cli, Command as Cmd};

    #[test]
    fn a_gateway_accepts_its_flags_whatever_is_set() {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(temp.path()).unwrap();
        let spec = "apiVersion: chatcells.dev/v1alpha1\nkind: ChatCluster\nmetadata: { name: local }\nspec: { \
            tokens: { issuer: me, audience: chat }, origins: ['https://a.example'], push: { file: /etc/push.json }, limits: { \
            connectionsMax: 1, moveRateMb: 2, userConnectionsMax: 3, userRate: 4, conversationRate: 5, addressRate: 6 } }";
        let desired = Desired::try_from(&crds::from_yaml(spec).unwrap()).unwrap();
        let at = SocketAddr::from(([127, 0, 0, 1], 1));
        let addresses = Addresses { client: at, peer: at, admin: at, metrics: at, api: None };
        let processes = ["c0-0", "gateway-0"].map(|name| (name.parse().unwrap(), addresses));
        let cluster = ClusterFile::new(&desired, 1, at, processes.into());
        let process = build(&dir, &desired, &cluster, &"gateway-0".parse().unwrap(), Some("warn")).unwrap();
        let line = std::iter::once("chatctl".as_ref()).chain(process.as_std().get_args());
        assert!(matches!(Cli::try_parse_from(line).unwrap().command, Cmd::Gateway(_)));
    }

    #[test]
    fn a_replica_parses_its_command_line() {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(temp.path()).unwrap();
        let mut desired = Desired::default_of("local".parse().unwrap());
        desired.tokens.audience = Some("chat".into());
        desired.limits.connections_max = std::num::NonZeroU32::new(99);
        desired.limits.user_rate = std::num::NonZeroU32::new(7);
        desired.origins = ["https://a.example", "https://b.example"].map(|site| site.parse().unwrap()).into();
        desired.push_file = Some("/etc/push.json".into());
        desired.retention.group_days = 50.try_into().unwrap();
        desired.environment.set("CHATCELLS_EXAMPLE", Some(7));
        let at = |port| SocketAddr::from(([127, 0, 0, 1], port));
        let addresses =
            |n| Addresses { client: at(n), peer: at(n + 1), admin: at(n + 2), metrics: at(n + 3), api: None };
        let replicas = BTreeMap::from([
            ("c0-0".parse().unwrap(), addresses(10)),
            ("c0-1".parse().unwrap(), addresses(20)),
            ("c1-0".parse().unwrap(), addresses(30)),
        ]);
        let mut cluster = ClusterFile::new(&desired, 1, at(10), replicas);
        let claims = ["0-80=c1@2", "80-10000000000000000=c0@9"].map(|claim| claim.parse().unwrap()).into();
        let recovery = Recovery {
            incarnation: Incarnation::new(2),
            from: VolumeId::new(7),
            leader: None,
            claims,
            without: Vec::new(),
        };
        cluster.recoveries.insert("c0".parse().unwrap(), recovery.clone());
        let arguments = arguments(&dir, &desired, &cluster, &"c0-1".parse().unwrap(), None);
        let command = Cli::try_parse_from([OsString::from("chatctl")].into_iter().chain(arguments)).unwrap().command;
        let Cmd::Cell(options) = command else { panic!("another command: {command:?}") };
        assert_eq!((options.cell.as_str(), options.replica.as_str()), ("c0", "c0-1"));
        assert_eq!(options.peers.len(), 2, "the other cell's replica is none of its peers");
        let seeds: Vec<_> = options.seeds.iter().map(|seed| (seed.replica.as_str(), seed.address.as_str())).collect();
        assert_eq!(seeds, [("c1-0", "127.0.0.1:31")]);
        let common = &options.common;
        assert_eq!((common.client, common.connections_max), (at(20), 99));
        assert_eq!((common.user_rate.map(u32::from), common.http.origins.len()), (Some(7), 2));
        assert_eq!(common.push.as_deref(), Some(std::path::Path::new("/etc/push.json")));
        assert_eq!(common.tokens.token_audience.as_deref(), Some("chat"));
        assert_eq!((options.keep_direct_days, options.keep_group_days), (Default::default(), 50.try_into().unwrap()));
        assert_eq!((options.incarnation, options.recover), (recovery.incarnation, Some(recovery.from)));
        assert_eq!(options.recover_claims, recovery.claims);
        assert!(common.die_with_parent == Some(std::process::id()) && common.tokens.sign_in);

        let process = build(&dir, &desired, &cluster, &"c0-1".parse().unwrap(), None).unwrap();
        let variable = process.as_std().get_envs().find(|(name, _)| *name == "CHATCELLS_EXAMPLE");
        assert_eq!(variable.unwrap().1.unwrap(), "7");
    }
}
