//! Real nginx and Traefik in front of a replica, with the configurations of `docs/operations/proxies.md`.
//!
//! Proxies connect from 127.0.0.1, which is trusted. Clients use other loopback addresses.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::PathBuf;
use std::time::Duration;
use std::{env, fs};

use anyhow::{Context, ensure};
use cell_protocol::{Answer, Command as ChatCommand, Target as To};
use cell_types::{Body, MessageId};
use e2e_kit::{LocalCluster, Options, await_condition};
use e2e_load::net::session::SessionOptions;
use e2e_load::net::{Session, Target};
use serde_json::json;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::process::{Child, Command};
use tokio::time::timeout;

const GUIDE: &str = include_str!("../../../../docs/operations/proxies.md");

const SPEC: &str = "apiVersion: chatcells.dev/v1alpha1
kind: ChatCluster
metadata: { name: local }
spec:
  limits: { addressRate: 1 }
  http: { trustedProxies: [127.0.0.1], proxyProtocol: true, pathPrefix: /kept }
";

/// Requests that an address rate of 1 allows at once.
const BURST: usize = 10;

/// Less than the 25 s after which a heartbeat would flush a buffered stream.
const LIMIT: Duration = Duration::from_secs(15);

#[tokio::test(flavor = "multi_thread")]
async fn nginx_works_as_documented() -> anyhow::Result<()> {
    let rig = Rig::start().await?;
    let [stripping, keeping, tcp, bare] = free_addresses()?;
    let http = rig.documented("map $http_upgrade")?;
    let server = &http[http.find("server {").context("the guide has no server block")?..];
    let kept = server.replace("/chat/", "/kept/").replace("chatcells/;", "chatcells;");
    let (http, kept) =
        (http.replace("0.0.0.0:80", &stripping.to_string()), kept.replace("0.0.0.0:80", &keeping.to_string()));
    let stream = rig.documented("proxy_protocol on")?.replace("0.0.0.0:443", &tcp.to_string());
    let (nginx, replica) = (find_program("nginx")?, rig.replica());
    let module = nginx.with_file_name("../lib/nginx/modules/ngx_stream_module.so");
    let temporary =
        ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(|kind| format!("{kind}_temp_path {kind};"));
    let config = format!(
        "load_module {module:?}; daemon off; master_process off; pid nginx.pid; error_log stderr; events {{}}
         stream {{ {stream} }}
         http {{
             access_log off; {} {http} {kept}
             server {{ listen {bare}; location / {{ proxy_pass http://{replica}; proxy_bind 127.0.0.9; }} }}
         }}",
        temporary.concat()
    );
    let file = rig.write("nginx.conf", &config)?;
    let mut command = Command::new(nginx);
    let mut proxy = rig.spawn(command.args(["-e", "stderr", "-p"]).arg(rig.folder.path()).arg("-c").arg(file))?;

    rig.check(stripping, keeping, tcp).await?;
    assert_eq!(Route { address: bare, prefix: "" }.sign_in(2).await?, 403, "untrusted, and without any header");
    proxy.kill().await?;
    rig.cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn traefik_works_as_documented() -> anyhow::Result<()> {
    let rig = Rig::start().await?;
    let [web, tcp] = free_addresses()?;
    let kept = "  routers:\n    kept: { entryPoints: [web], rule: \"PathPrefix(`/kept`)\", service: chatcells }\n";
    let config = rig.documented("stripPrefix")?.replace("  routers:\n", kept) + &rig.documented("HostSNI")?;
    let mut command = Command::new(find_program("traefik")?);
    command.args(["--global.checkNewVersion=false", "--global.sendAnonymousUsage=false"]);
    command.arg(format!("--providers.file.filename={}", rig.write("dynamic.yaml", &config)?.display()));
    command.args([format!("--entryPoints.web.address={web}"), format!("--entryPoints.tcp.address={tcp}")]);
    let mut proxy = rig.spawn(&mut command)?;

    rig.check(web, web, tcp).await?;
    proxy.kill().await?;
    rig.cluster.finish().await
}

/// A cluster of one replica, and a directory for its proxy.
struct Rig {
    cluster: LocalCluster,
    target: Target,
    folder: TempDir,
}

impl Rig {
    async fn start() -> anyhow::Result<Self> {
        let folder = tempfile::tempdir()?;
        let spec = folder.path().join("cluster.yaml");
        fs::write(&spec, SPEC)?;
        let arguments = vec!["-f".to_owned(), spec.display().to_string()];
        let mut cluster = LocalCluster::start(Options { replicas: 1, arguments, ..Options::default() }).await?;
        Ok(Self { target: cluster.target().await?, cluster, folder })
    }

    fn replica(&self) -> SocketAddr {
        self.target.urls[0].address
    }

    /// The guide's code block that contains `text`, with this replica's address.
    fn documented(&self, text: &str) -> anyhow::Result<String> {
        let block = GUIDE.split("```").skip(1).step_by(2).find(|block| block.contains(text));
        let (_language, code) = block.and_then(|block| block.split_once('\n')).context("the guide lacks a block")?;
        Ok(code.replace("10.0.1.10:8080", &self.replica().to_string()))
    }

    fn write(&self, name: &str, text: &str) -> anyhow::Result<PathBuf> {
        let path = self.folder.path().join(name);
        fs::write(&path, text)?;
        Ok(path)
    }

    fn spawn(&self, command: &mut Command) -> anyhow::Result<Child> {
        command.current_dir(self.folder.path()).kill_on_drop(true).spawn().context("failed to start the proxy")
    }

    async fn check(&self, stripping: SocketAddr, keeping: SocketAddr, tcp: SocketAddr) -> anyhow::Result<()> {
        let routes = [(stripping, "/chat"), (keeping, "/kept"), (tcp, "")];
        for (number, (address, prefix)) in (1..).zip(routes) {
            let (route, host) = (Route { address, prefix }, 10 * number);
            route.wait_ready(host).await?;
            route.serves_the_page(host).await?;
            route.carries_every_transport(&self.target, host + 1).await?;
            route.limits_each_client(host + 2).await?;
            assert_eq!(route.sign_in(host + 4).await?, 403, "{route:?}");
        }
        assert_eq!(Route { address: self.replica(), prefix: "" }.sign_in(2).await?, 200);
        Ok(())
    }
}

/// A route to the replica. A `host` parameter is the last byte of the client's address.
#[derive(Debug, Clone, Copy)]
struct Route {
    address: SocketAddr,
    prefix: &'static str,
}

impl Route {
    async fn wait_ready(self, host: u8) -> anyhow::Result<()> {
        await_condition("the proxy forwards /readyz", LIMIT, async || match self.get(host, "/readyz", "").await {
            Ok(response) if response.ends_with("\r\n\r\nok\n") => Ok(()),
            other => Err(format!("{other:?}")),
        })
        .await
    }

    async fn serves_the_page(self, host: u8) -> anyhow::Result<()> {
        assert!(self.get(host, "/", "").await?.contains("<html"), "{self:?}");
        if !self.prefix.is_empty() {
            let redirect = self.get(host, "", "").await?;
            assert!(status(&redirect)? / 100 == 3 && redirect.contains(&format!("{}/\r\n", self.prefix)), "{redirect}");
        }
        Ok(())
    }

    /// Messages from a WebSocket and from a chunked, indented request arrive in an open stream and in a poll.
    async fn carries_every_transport(self, target: &Target, host: u8) -> anyhow::Result<()> {
        let user = format!("user{host}");
        let (token, mid) = (target.token(&user), |number: u128| MessageId::from_u128(number));
        let bearer = format!("Authorization: Bearer {token}\r\n");
        let mut events = self.send(host, "GET", "/v1/sse?dev=stream", &bearer, "").await?;
        read_until(&mut events, r#""t":"live""#).await?;

        let url = format!("ws://{}{}/v1/ws", self.address, self.prefix).parse()?;
        let opening = SessionOptions { url: &url, device: "socket", token: token.clone(), resume: None, limit: LIMIT };
        let (mut socket, _) = Session::open(opening).await?;
        let (to, body) = (To::User(user.parse()?), Body::from_checked("\"by socket\"".into()));
        let sent = socket
            .request(ChatCommand::Send { to, mid: mid(1), body, after: None, re: None, files: Vec::new() })
            .await?;
        assert!(matches!(sent, Answer::Sent { .. }), "{sent:?}");
        read_until(&mut events, "by socket").await?;

        let send = json!({"t": "send", "id": 1, "mid": mid(2).to_string(), "to": {"user": user}, "body": {"text": "by request"}});
        let response =
            self.post(host, "/v1/cmd?dev=backend", &bearer, &format!("{:#}", json!({"cmds": [send]}))).await?;
        assert!(response.contains(r#""t":"ok""#), "{response}");
        read_until(&mut events, r#""body":{ "text": "by request" }"#).await?;
        let response = self.post(host, "/v1/poll", "", &json!({"tok": token, "dev": "poll"}).to_string()).await?;
        assert!(response.contains("by request"), "{response}");
        Ok(())
    }

    /// A client that forges a new address in each request is rate-limited, and another client is not.
    async fn limits_each_client(self, host: u8) -> anyhow::Result<()> {
        let is_served = async |host, claimed: usize| {
            let response = self.get(host, "/v1/cmd", &format!("X-Forwarded-For: 192.0.2.{claimed}\r\n")).await;
            response.is_ok_and(|response| response.starts_with("HTTP/1.1 405 "))
        };
        let mut served = 0;
        while served < 10 * BURST && is_served(host, served).await {
            served += 1;
        }
        assert!((BURST..3 * BURST).contains(&served), "{self:?} served {served} requests");
        for _ in 0..BURST / 2 {
            assert!(is_served(host + 1, 0).await, "{self:?}");
        }
        Ok(())
    }

    async fn sign_in(self, host: u8) -> anyhow::Result<u16> {
        status(&self.post(host, "/v1/token", "", r#"{"user":"alice"}"#).await?)
    }

    async fn get(self, host: u8, path: &str, headers: &str) -> anyhow::Result<String> {
        read_all(self.send(host, "GET", path, headers, "").await?).await
    }

    /// Sends each line of the body as a chunk.
    async fn post(self, host: u8, path: &str, headers: &str, body: &str) -> anyhow::Result<String> {
        let chunks = body.split_inclusive('\n').chain([""]).map(|line| format!("{:x}\r\n{line}\r\n", line.len()));
        let (headers, body) = (format!("{headers}Transfer-Encoding: chunked\r\n"), chunks.collect::<Vec<_>>().concat());
        read_all(self.send(host, "POST", path, &headers, &body).await?).await
    }

    async fn send(self, host: u8, method: &str, path: &str, headers: &str, body: &str) -> anyhow::Result<TcpStream> {
        let Self { address, prefix } = self;
        let socket = TcpSocket::new_v4()?;
        socket.bind(([127, 0, 0, host], 0).into())?;
        let mut stream = socket.connect(address).await?;
        let request =
            format!("{method} {prefix}{path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n{headers}\r\n{body}");
        stream.write_all(request.as_bytes()).await?;
        Ok(stream)
    }
}

async fn read_all(mut stream: TcpStream) -> anyhow::Result<String> {
    let mut response = String::new();
    timeout(LIMIT, stream.read_to_string(&mut response)).await.context("the response timed out")??;
    Ok(response)
}

async fn read_until(stream: &mut TcpStream, text: &str) -> anyhow::Result<()> {
    let mut received = Vec::new();
    while !String::from_utf8_lossy(&received).contains(text) {
        let read = timeout(LIMIT, stream.read_buf(&mut received)).await;
        ensure!(matches!(read, Ok(Ok(1..))), "the stream lacks {text}: {}", String::from_utf8_lossy(&received));
    }
    Ok(())
}

fn status(response: &str) -> anyhow::Result<u16> {
    response.get(9..12).and_then(|code| code.parse().ok()).with_context(|| format!("no HTTP response: {response:?}"))
}

fn find_program(name: &str) -> anyhow::Result<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    let found = env::split_paths(&path).map(|directory| directory.join(name)).find(|file| file.is_file());
    found.with_context(|| format!("{name} is not on the PATH; `./test processes` installs it"))
}

/// They are bound at the same time, so that they differ.
fn free_addresses<const N: usize>() -> anyhow::Result<[SocketAddr; N]> {
    let listeners = (0..N).map(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0))).collect::<Result<Vec<_>, _>>()?;
    let addresses = listeners.iter().map(TcpListener::local_addr).collect::<Result<Vec<_>, _>>()?;
    Ok(addresses[..].try_into()?)
}
