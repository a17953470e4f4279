//! The port of the server API: its keys, its certificate, and its start and shutdown.

mod connections;
mod metrics;

use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use axum::routing::any;
use cell_api::{Api, Backend, Keys, Parts};
use cell_gateway::transfers::FILES_PATH;
use cell_raft::seams::{Clock, Entropy};
use cell_types::backend::KeySet;
use tokio::net::TcpListener;
use tokio::time::timeout;

use self::connections::Connections;
pub(crate) use self::metrics::ApiMetrics;
use super::clock::SystemClock;
use super::entropy::SystemEntropy;
use super::key_files::KeyFiles;
use super::listen::listen;
use super::tls::{Certificate, CertificateFiles};
use crate::chat::transfer::Transfers;
use crate::common::vital;

/// Four times the concurrent requests, which leaves room for the idle connections of the backend's pools.
const CONNECTIONS_MAX: u64 = 4096;

/// The port gets at most one in this many open files.
const FILES_DIVISOR: u64 = 8;

/// Requests normally take milliseconds, and the other steps of a shutdown need 9 of its 10 s.
const STOP_TIMEOUT: Duration = Duration::from_millis(500);

pub(crate) struct Settings {
    pub(crate) address: SocketAddr,
    pub(crate) keys_file: PathBuf,
    pub(crate) rate: Option<NonZeroU32>,
    pub(crate) tls: Option<CertificateFiles>,
}

/// A port that is bound. Connections wait until it is started.
pub(crate) struct ApiPort {
    listener: TcpListener,
    keys: Keys,
    rate: Option<NonZeroU32>,
    certificate: Option<Certificate>,
    connections_max: u64,
}

pub(crate) struct RunningApi {
    api: Arc<Api>,
    connections: Arc<Connections>,
}

impl ApiPort {
    /// `files_max` is the process's limit on open files.
    pub(crate) fn open(settings: Settings, key_files: &KeyFiles, files_max: u64) -> anyhow::Result<Self> {
        Ok(Self {
            listener: listen("the server API", settings.address)?,
            keys: follow_keys(&settings.keys_file, key_files),
            rate: settings.rate,
            certificate: settings.tls.map(Certificate::open).transpose()?,
            connections_max: CONNECTIONS_MAX.min(files_max / FILES_DIVISOR),
        })
    }

    /// The open files that the port may use, and that clients therefore cannot have.
    pub(crate) fn files_max(&self) -> u64 {
        self.connections_max
    }

    pub(crate) fn start(
        self,
        backend: Arc<dyn Backend>,
        transfers: Option<Arc<Transfers>>,
        metrics: &ApiMetrics,
    ) -> anyhow::Result<RunningApi> {
        let Self { listener, keys, rate, certificate, connections_max } = self;
        let observer = metrics.clone();
        let api = Api::new(Parts {
            backend,
            keys,
            rate,
            random: Box::new(|bytes| SystemEntropy.fill(bytes)),
            observe: Box::new(move |served| observer.observe(served)),
        });
        let tls = certificate.as_ref().map(|certificate| certificate.acceptor(1)).transpose();
        let tls = tls.context("failed to start the TLS thread of the server API")?;
        if let Some(certificate) = certificate {
            vital::spawn(certificate.follow(|| SystemClock.now()));
        }
        let mut router = api.router();
        if let Some(transfers) = transfers {
            let transfer = move |request: axum::extract::Request| transfers.clone().serve(request, 0);
            router = router.route(&format!("{FILES_PATH}{{*signed}}"), any(transfer));
        }
        let connections = Connections::new(router, connections_max as u32);
        vital::spawn(connections.clone().accept(listener, tls));
        metrics.attach(api.clone(), connections.clone());
        Ok(RunningApi { api, connections })
    }
}

impl RunningApi {
    /// Closes the port and all idle connections, and waits briefly for running requests. Slower ones continue during the shutdown.
    pub(crate) async fn stop(self) {
        self.api.stop_waiting();
        if timeout(STOP_TIMEOUT, self.connections.close()).await.is_err() {
            tracing::info!(requests = self.api.in_flight(), "some server API connections are still open");
        }
    }
}

/// A broken file must not keep a replica from starting and serving chat. It then has no keys, and the next reload reports the error.
fn follow_keys(file: &Path, key_files: &KeyFiles) -> Keys {
    let name = file.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let keys = Keys::default();
    let followed = keys.clone();
    key_files.follow_optional(&format!("the API keys {name}"), file, &[&name.clone()], move |files, _, _| {
        let set = files.get(&name).map(|json| serde_json::from_slice::<KeySet>(json));
        // serde's message may quote a value, which could be a key that was pasted into the file.
        let set = set.transpose().map_err(|error| anyhow::anyhow!("line {} is not a valid key list", error.line()))?;
        followed.replace(set.unwrap_or_default());
        Ok(())
    });
    keys
}
