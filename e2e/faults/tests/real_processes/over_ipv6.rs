//! Replicas over IPv6: with the flags that the operator passes to every pod, and with addresses of their own.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
use std::path::Path;

use cell_admin::{Client, Fence};
use cell_types::{CellIdentity, Incarnation, OperatorTerm};
use e2e_kit::chatctl::Chatctl;
use e2e_kit::{Chat, HEAL_LIMIT, LocalCluster, Options, await_condition, metrics};
use e2e_load::net::Target;
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_cell_replicates_and_serves_over_ipv6() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let data = folder.path().join("data");
    let mut bootstrap = LocalCluster::start(Options { data: Some(data.clone()), ..Options::default() }).await?;
    bootstrap.down().await?;
    bootstrap.forget();

    let ports = free_ports()?;
    let replicas: Vec<Ports> =
        ports.chunks(4).map(|p| Ports { client: p[0], peer: p[1], admin: p[2], metrics: p[3] }).collect();
    let peers: Vec<String> = (0..).zip(&replicas).map(|(n, ports)| format!("c0-{n}={}", ipv6(ports.peer))).collect();
    let peers = format!("--peers={}", peers.join(","));
    let in_a_pod = |n: usize| spawn(replica(&data, n, "0.0.0.0", replicas[n])?.arg(&peers).env(IN_A_POD, "::1"));
    let _processes = [in_a_pod(0)?, in_a_pod(1)?, spawn(replica(&data, 2, "[::1]", replicas[2])?.arg(&peers))?];

    let token = std::fs::read_to_string(data.join("peer.token"))?.parse()?;
    for ports in &replicas {
        let identity =
            CellIdentity { cluster: "local".parse()?, cell: "c0".parse()?, incarnation: Incarnation::new(1) };
        let admin =
            Client::new(&ipv6(ports.admin).to_string(), &token, Fence { identity, term: OperatorTerm::new(1) })?;
        await_condition("a replica serves", HEAL_LIMIT, async || match admin.status().await {
            Ok(status) if status.serving => Ok(()),
            other => Err(format!("{other:?}")),
        })
        .await?;
        assert!(metrics::value(&format!("http://{}/metrics", ipv6(ports.metrics)), "chatcells_raft_term").await? > 0);
    }

    // A pod still accepts IPv4.
    let clients =
        replicas.iter().map(|ports| ipv6(ports.client)).chain([(Ipv4Addr::LOCALHOST, replicas[0].client).into()]);
    let urls = clients.map(|address| address.to_string().parse()).collect::<Result<_, _>>()?;
    let mut chat = Chat::start_on(Target::new(urls, &std::fs::read_to_string(data.join("token.key"))?)?, &[]).await?;
    chat.wait_progress().await?;
    chat.finish().await.assert_clean();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn outside_a_pod_all_ipv4_interfaces_do_not_include_ipv6() -> anyhow::Result<()> {
    let data = tempfile::tempdir()?;
    for file in ["peer.token", "token.key"] {
        std::fs::write(data.path().join(file), "0123456789abcdef".repeat(4))?;
    }
    let [client, peer, admin, metrics, ..] = free_ports()?;
    let mut command = replica(data.path(), 0, "0.0.0.0", Ports { client, peer, admin, metrics })?;
    let _process = spawn(command.arg(format!("--peers=c0-0=127.0.0.1:{peer}")))?;
    await_condition("the replica listens", HEAL_LIMIT, async || {
        TcpStream::connect((Ipv4Addr::LOCALHOST, client)).await.map_err(|error| error.to_string())
    })
    .await?;
    assert!(TcpStream::connect(ipv6(client)).await.is_err());
    Ok(())
}

/// The kubelet sets this variable in every container.
const IN_A_POD: &str = "KUBERNETES_SERVICE_HOST";

#[derive(Clone, Copy)]
struct Ports {
    client: u16,
    peer: u16,
    admin: u16,
    metrics: u16,
}

fn replica(data: &Path, ordinal: usize, host: &str, ports: Ports) -> anyhow::Result<Command> {
    let (name, Ports { client, peer, admin, metrics }) = (format!("c0-{ordinal}"), ports);
    let mut command = Command::new(Chatctl::find()?.path());
    command.args(["cell", "--cluster=local", "--cell=c0", "--log=warn", "--replica", &name]).env_remove(IN_A_POD);
    for (flag, port) in [("client", client), ("peer", peer), ("admin", admin), ("metrics", metrics)] {
        command.arg(format!("--{flag}={host}:{port}"));
    }
    for (flag, file) in [("--data", &*name), ("--peer-token", "peer.token"), ("--token-key", "token.key")] {
        command.arg(flag).arg(data.join(file));
    }
    Ok(command)
}

fn spawn(command: &mut Command) -> anyhow::Result<Child> {
    Ok(command.kill_on_drop(true).spawn()?)
}

fn ipv6(port: u16) -> SocketAddr {
    (Ipv6Addr::LOCALHOST, port).into()
}

/// Four for each of three replicas, free in both families.
fn free_ports() -> anyhow::Result<[u16; 12]> {
    let (mut ports, mut held) = ([0; 12], Vec::new());
    for port in &mut ports {
        let listener = TcpListener::bind((Ipv6Addr::UNSPECIFIED, 0))?;
        *port = listener.local_addr()?.port();
        held.push(listener);
    }
    Ok(ports)
}
