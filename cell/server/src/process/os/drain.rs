//! `cell drain`: asks a running replica to prepare for shutdown, and waits. The image contains no other program that
//! could do that.

use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};
use std::sync::mpsc;

use anyhow::{Context, ensure};
use axum::http::{Request, StatusCode, header};
use clap::Args;
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;

use super::key_files::{Key, KeyFiles};

/// Flags of `cell drain`.
#[derive(Debug, Args)]
pub struct Drain {
    /// Address of the replica's metrics port.
    #[arg(long)]
    metrics: SocketAddr,
    /// File with the peer token that the replica was started with.
    #[arg(long)]
    peer_token: PathBuf,
    /// Number of clients to disconnect per second.
    #[arg(long)]
    rate: NonZeroU32,
}

impl Drain {
    /// Returns when all clients have disconnected. The caller limits the wait, as a pod's grace period does.
    ///
    /// # Errors
    /// If the replica is unreachable, or refuses.
    pub fn run(self) -> anyhow::Result<()> {
        let Self { metrics, peer_token, rate } = self;
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .context("failed to start the async runtime")?;
        let mut status = StatusCode::UNAUTHORIZED;
        // The replica may not have loaded the latest step of a rotation yet.
        for token in tokens(&peer_token)? {
            let request = Request::post(format!("http://{metrics}/drain/{rate}"))
                .header(header::AUTHORIZATION, format!("Bearer {token}"))
                .body(String::new())
                .with_context(|| format!("{} does not contain a valid token", peer_token.display()))?;
            let response =
                runtime.block_on(async { Client::builder(TokioExecutor::new()).build_http().request(request).await });
            status = response.with_context(|| format!("failed to reach a replica at {metrics}"))?.status();
            if status != StatusCode::UNAUTHORIZED {
                break;
            }
        }
        ensure!(
            status != StatusCode::UNAUTHORIZED,
            "the replica at {metrics} rejected the peer token in {}",
            peer_token.display()
        );
        ensure!(
            status != StatusCode::FORBIDDEN,
            "the replica at {metrics} requires mutual TLS; drain it over loopback"
        );
        ensure!(status.is_success(), "{metrics} returned {status}; check that it is a replica's metrics port");
        Ok(())
    }
}

/// The valid values, as a replica that started now would load them.
fn tokens(file: &Path) -> anyhow::Result<Vec<String>> {
    let (sender, loaded) = mpsc::sync_channel(1);
    KeyFiles::default().follow_key(Key::PeerToken, file, move |rotation| {
        Ok(sender.try_send(rotation.accepted().map(str::to_owned).collect::<Vec<_>>())?)
    })?;
    Ok(loaded.recv()?)
}
