//! The cluster as clients see it: its addresses, and the key that signs tokens.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Context;
use e2e_kit::LocalCluster;
use jsonwebtoken::Algorithm;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::{Client, Session, TransportKind, token};

/// Where clients connect.
#[derive(Debug, Clone)]
pub struct Fixture {
    pub gateways: Vec<Gateway>,
    pub key: String,
    /// How clients connect.
    pub transport: TransportKind,
    /// The delay before each request, so that the cluster can change in the middle of a check.
    pub pause: Duration,
}

#[derive(Debug, Clone)]
pub struct Gateway {
    pub replica: String,
    pub address: SocketAddr,
}

impl Fixture {
    pub async fn of(cluster: &mut LocalCluster) -> anyhow::Result<Self> {
        let status = cluster.status().await?;
        let gateway = |replica: &e2e_kit::Replica| Gateway { replica: replica.name.clone(), address: replica.client };
        let key =
            std::fs::read_to_string(cluster.data().join("token.key")).context("failed to read the tokens' key")?;
        Ok(Self {
            gateways: status.replicas().map(gateway).collect(),
            key,
            transport: TransportKind::WebSocket,
            pause: Duration::ZERO,
        })
    }

    /// The index of a replica's gateway.
    pub fn at(&self, replica: &str) -> anyhow::Result<usize> {
        self.gateways.iter().position(|gateway| gateway.replica == replica).context("no such replica")
    }

    pub fn token(&self, user: &str) -> anyhow::Result<String> {
        token::sign(Algorithm::HS256, &self.key, &token::claims(user))
    }

    /// Opens a connection without sending `hello`.
    pub async fn connect(&self, gateway: usize) -> anyhow::Result<Client> {
        let address = self.gateways[gateway % self.gateways.len()].address;
        match self.transport {
            TransportKind::WebSocket => Client::connect(address).await,
            TransportKind::Stream | TransportKind::Polls => Ok(Client::over_http(address, self.transport)),
        }
    }

    /// Opens a session for a device without a cursor, and waits for `live`.
    pub async fn open(&self, user: &str, device: &str, gateway: usize) -> anyhow::Result<Session> {
        self.session(user, device, gateway, None).await
    }

    /// Like [`Self::open`], from a cursor.
    pub async fn resume(
        &self,
        user: &str,
        device: &str,
        gateway: usize,
        ep: &str,
        useq: u64,
    ) -> anyhow::Result<Session> {
        self.session(user, device, gateway, Some(json!({"ep": ep, "useq": useq}))).await
    }

    async fn session(
        &self,
        user: &str,
        device: &str,
        gateway: usize,
        cursor: Option<Value>,
    ) -> anyhow::Result<Session> {
        let mut session = Session::open(self.connect(gateway).await?, &self.token(user)?, device, cursor).await?;
        session.pause = self.pause;
        Ok(session)
    }

    /// The response to a `hello` with this token: `welcome`, or an error and the close code.
    pub async fn authenticate(&self, token: &str, device: &str) -> anyhow::Result<(Value, Option<u16>)> {
        let mut client = self.connect(0).await?;
        let response = client.hello(token, device).await?;
        let code = if response["t"] == "welcome" { None } else { Some(client.wait_closed().await?) };
        Ok((response, code))
    }

    /// The status line of the response to an HTTP request.
    pub async fn http(&self, request_line: &str) -> anyhow::Result<String> {
        let mut stream = TcpStream::connect(self.gateways[0].address).await?;
        let request = format!("{request_line} HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n");
        stream.write_all(request.as_bytes()).await?;
        let mut response = Vec::new();
        stream.read_to_end(&mut response).await?;
        Ok(String::from_utf8_lossy(&response).lines().next().unwrap_or_default().to_owned())
    }
}
