//! Who may use the peer port and the admin port at the moment: the peer token and the TLS files, as last loaded.
//!
//! A connection is checked when it opens. It is closed later if plain text, a token or a CA that it may have used is withdrawn.

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use cell_admin::keys::TLS_FILES;
use cell_admin::rotation::Rotation;
use cell_admin::tls::{Mode, Stream, Tls};
use cell_admin::{SharedToken, Token};
use cell_types::status::fingerprint;
use cell_types::{LoadedKeys, Timestamp};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;
use tokio::net::TcpStream;
use tokio::sync::watch;

use super::key_files::{Files, Key, KeyFiles};
use crate::cluster::peers::PeerTokens;
use crate::common::log_limit::LogLimiter;

/// The time limit for a caller's first byte and its handshake, which may go through the port forwarding of a distant
/// API server.
const ACCEPT_TIMEOUT: Duration = Duration::from_secs(10);

/// Clones share their state.
#[derive(Debug, Clone)]
pub struct PeerSecurity {
    files: KeyFiles,
    admin_token: SharedToken,
    peer_tokens: PeerTokens,
    trust: watch::Sender<Trust>,
    refusals: Arc<LogLimiter>,
}

#[derive(Debug, Clone, Default)]
struct Trust {
    tls: Tls,
    /// How often a token or a CA has stopped being valid.
    withdrawals: u64,
}

/// The TLS settings and the trust under which one connection was opened.
pub(super) struct TrustSnapshot {
    pub(super) tls: Tls,
    withdrawals: u64,
    trust: watch::Receiver<Trust>,
}

impl PeerSecurity {
    /// Loads the peer token and the TLS files beside it, and has `files` reload them.
    ///
    /// # Errors
    /// If either cannot be used.
    pub(crate) fn open(files: &KeyFiles, peer_token: &Path) -> anyhow::Result<Self> {
        let this = Self {
            files: files.clone(),
            admin_token: SharedToken::default(),
            peer_tokens: PeerTokens::default(),
            trust: watch::Sender::default(),
            refusals: Arc::default(),
        };
        let (admin_token, peer_tokens, trust) =
            (this.admin_token.clone(), this.peer_tokens.clone(), this.trust.clone());
        files.follow_key(Key::PeerToken, peer_token, move |rotation: &Rotation| {
            admin_token.set(Token::try_from(rotation).context("invalid peer token")?);
            let before = peer_tokens.replace(rotation.accepted().map(str::to_owned).collect());
            if before.iter().any(|token| !peer_tokens.accepts(token)) {
                trust.send_modify(|trust| trust.withdrawals += 1);
            }
            Ok(())
        })?;
        let mut loader = TlsLoader { trust: this.trust.clone(), applied: None };
        let load = move |files: &Files, now: Timestamp, loaded: &mut LoadedKeys| loader.load(files, now, loaded);
        files.follow_beside("the TLS files", peer_token, &TLS_FILES, load)?;
        Ok(this)
    }

    pub(crate) fn admin_token(&self) -> &SharedToken {
        &self.admin_token
    }

    pub(crate) fn peer_tokens(&self) -> &PeerTokens {
        &self.peer_tokens
    }

    pub(crate) fn tls(&self) -> Tls {
        self.trust.borrow().tls.clone()
    }

    /// The current trust, for a connection that is opening.
    pub(super) fn trust_snapshot(&self) -> TrustSnapshot {
        let trust = self.trust.subscribe();
        let Trust { tls, withdrawals } = trust.borrow().clone();
        TrustSnapshot { tls, withdrawals, trust }
    }

    /// Completes a connection to one of the two ports. `None` if the caller has disconnected or was refused, which is
    /// logged.
    pub(super) async fn accept(
        &self,
        port: &str,
        socket: TcpStream,
        from: SocketAddr,
    ) -> Option<(Stream, TrustSnapshot)> {
        let snapshot = self.trust_snapshot();
        let accepted = tokio::time::timeout(ACCEPT_TIMEOUT, snapshot.tls.accept(socket)).await;
        match accepted.map_err(io::Error::from).flatten() {
            Ok(stream) => Some((stream?, snapshot)),
            Err(error) => {
                if let Some(left_out) = self.refusals.admit() {
                    tracing::warn!(%error, %from, left_out, "refused a connection to the {port} port");
                }
                None
            }
        }
    }
}

impl TrustSnapshot {
    /// Completes when this connection must be closed.
    pub(super) fn revoked(self, stream: &Stream) -> impl Future<Output = ()> + use<> {
        let (Self { withdrawals, mut trust, .. }, is_plain) = (self, stream.is_plain());
        async move {
            let is_withdrawn =
                |now: &Trust| now.withdrawals != withdrawals || (is_plain && now.tls.mode() == Mode::Require);
            // An error means that the process is exiting.
            if trust.wait_for(is_withdrawn).await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }
}

struct TlsLoader {
    trust: watch::Sender<Trust>,
    applied: Option<Files>,
}

impl TlsLoader {
    /// A certificate that fails verification never replaces a good one. It does not keep a replica from starting either, because
    /// the renewed one arrives in the same files. It is reported from the next call on, like one that expires while in use.
    fn load(&mut self, files: &Files, now: Timestamp, loaded: &mut LoadedKeys) -> anyhow::Result<()> {
        if self.applied.as_ref() == Some(files) {
            return Ok(self.trust.borrow().tls.verify(now)?);
        }
        let tls = Tls::from_files(|name| files.get(name).map(Vec::as_slice))?;
        let has_good_files = self.applied.is_some() && self.trust.borrow().tls.verify(now).is_ok();
        if has_good_files {
            tls.verify(now)?;
        }
        self.trust.send_modify(|trust| {
            if tls.mode() != trust.tls.mode() {
                tracing::info!(mode = %tls.mode(), "set the TLS mode of the peer port and the admin port");
            }
            trust.withdrawals += u64::from(tls.trusts_less_than(&trust.tls));
            trust.tls = tls;
        });
        loaded.files = files.iter().map(|(name, content)| (name.clone(), fingerprint(content))).collect();
        self.applied = Some(files.clone());
        Ok(())
    }
}

impl Collector for PeerSecurity {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> std::fmt::Result {
        let gauges = [
            (
                "peer_certificate_end_time_seconds",
                "Expiry time of the certificate for mutual TLS on the peer and admin ports, in seconds since the Unix \
                 epoch. Present only when mutual TLS is enabled.",
                self.tls().expires(),
            ),
            (
                "key_files_broken",
                "Number of secrets (peer token, token key, mutual TLS files) whose files cannot be used, so that the \
                 last loaded version stays in use.",
                Some(self.files.loaded().errors.len() as u64),
            ),
        ];
        for (name, help, value) in gauges {
            let metric = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            if let Some(value) = value {
                ConstGauge::new(i64::try_from(value).unwrap_or(i64::MAX)).encode(metric)?;
            }
        }
        Ok(())
    }
}
