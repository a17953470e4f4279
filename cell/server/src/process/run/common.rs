//! The parts that a replica and a gateway without storage share on a real machine: three ports, key files and
//! certificates.

use std::sync::Arc;

use anyhow::Context;
use cell_gateway::Gateway;
use cell_gateway::token::{JwtKeys, JwtRules};
use cell_push::Pusher;
use cell_raft::Replica;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tonic::service::Routes;

use super::{pusher, share_of_clients, workers};
use crate::chat::transfer::Transfers;
use crate::common::application::Files;
use crate::common::budget::Budget;
use crate::common::cell_view::CellView;
use crate::common::health::Health;
use crate::common::{traces, vital};
use crate::process::ops::drain::Drainable;
use crate::process::ops::{self, Scrape};
use crate::process::options::CommonOptions;
use crate::process::os::key_files::KeyFiles;
use crate::process::os::peer_security::PeerSecurity;
use crate::process::os::tls::{Certificate, CertificateFiles, Validity};
use crate::process::os::{admin_port, clients, key_set, listen};
use crate::process::site::{ProfileEditor, Website};
use crate::process::token_key::TokenKey;

/// Ports that are bound and keys that are loaded, but not served yet.
pub(super) struct Common<'a> {
    options: &'a CommonOptions,
    client: TcpListener,
    admin: TcpListener,
    metrics: TcpListener,
    certificate: Option<Certificate>,
    keys: JwtKeys,
    pub(super) key_files: KeyFiles,
    pub(super) security: PeerSecurity,
    pub(super) token_key: Option<TokenKey>,
    pub(super) pusher: Option<Arc<Pusher>>,
    pub(super) files: Option<Files>,
    pub(super) profiles: Arc<ProfileEditor>,
    site: Arc<Website>,
}

/// The services behind the ports.
pub(super) struct Running {
    pub(super) gateway: Arc<Gateway>,
    pub(super) health: Arc<dyn Health>,
    pub(super) view: Arc<dyn CellView>,
    pub(super) replica: Option<Replica>,
    pub(super) transfers: Option<Arc<Transfers>>,
    pub(super) scrape: Scrape,
    pub(super) admin: Routes,
}

impl<'a> Common<'a> {
    /// Binds the ports and loads the keys. The caller adds its own key files, and then watches them.
    pub(super) fn open(options: &'a CommonOptions) -> anyhow::Result<(Self, JwtRules)> {
        let client = listen::listen("clients", options.client)?;
        let admin = listen::listen("the admin API", options.admin)?;
        let metrics = listen::listen("health and metrics", options.metrics)?;
        let key_files = KeyFiles::default();
        let security = PeerSecurity::open(&key_files, &options.peer_token)?;
        let certificate = match options.tls_certificate.clone().zip(options.tls_key.clone()) {
            Some((certificate, key)) => Some(Certificate::open(CertificateFiles { certificate, key })?),
            None => None,
        };
        let (rules, token_key) = options.tokens.rules(&key_files)?;
        let pusher = options.push.as_deref().map(pusher).transpose()?.map(Arc::new);
        let files = options.files.open(&key_files, security.peer_tokens().clone())?;
        let (profiles, file_origin) = (Arc::<ProfileEditor>::default(), options.files.redirect_origin()?);
        let site = Website::new(options.tokens.sign_in(token_key.as_ref()), file_origin.as_deref(), profiles.clone());
        let site = Arc::new(site.with_fallbacks(options.http.fallbacks(options.client.port())));
        let keys = rules.keys().clone();
        Ok((
            Self {
                options,
                client,
                admin,
                metrics,
                certificate,
                keys,
                key_files,
                security,
                token_key,
                pusher,
                files,
                profiles,
                site,
            },
            rules,
        ))
    }

    /// `files_max`: the open files that no other port has reserved.
    pub(super) fn gateway_options(&self, files_max: u64, budget: Budget) -> cell_gateway::Options {
        let options = self.options;
        let (connections_max, sockets_max) = share_of_clients(options.connections_max, files_max);
        cell_gateway::Options {
            connections_max,
            sockets_max,
            unread_bytes_max: budget.unread_bytes(),
            site: Some(self.site.clone()),
            tracer: Some(Arc::new(traces::GatewayTracer)),
            vapid: self.pusher.as_ref().and_then(|pusher| pusher.web_push_public_key().map(str::to_owned)),
            vapids: self
                .pusher
                .iter()
                .flat_map(|pusher| pusher.apps())
                .filter_map(|(app, pusher)| Some((app.clone(), pusher.web_push_public_key()?.to_owned())))
                .collect(),
            user_rate: options.user_rate,
            address_rate: options.address_rate,
            ..options.http.gateway_options()
        }
    }

    pub(super) fn certificate_validity(&self) -> Option<watch::Receiver<Option<Validity>>> {
        self.certificate.as_ref().map(Certificate::validity)
    }

    /// Serves all three ports. Aborting the returned task closes the client port.
    pub(super) fn serve(self, running: Running) -> anyhow::Result<JoinHandle<()>> {
        let Running { gateway, health, view, replica, transfers, mut scrape, admin } = running;
        if let Some(transfers) = transfers {
            scrape = scrape.with(transfers.metrics());
        }
        vital::spawn(gateway.clone().close_sessions_of_withdrawn_keys());
        if let Some(key) = self.token_key {
            vital::spawn(key.disconnect_on_revocation(gateway.clone()));
        }
        let drainable = Drainable { health: health.clone(), gateway: gateway.clone(), replica };
        let drain = ops::drain::route(drainable, self.security.clone());
        vital::spawn(ops::serve(self.metrics, health, scrape.with(self.security.clone()), drain));
        vital::spawn(admin_port::serve(self.admin, admin, self.security));
        if let Some(set) = self.options.tokens.key_set()? {
            let view = view.clone();
            vital::spawn(key_set::follow(set, self.keys, move || view.time()));
        }
        let tls = self.certificate.as_ref().map(|certificate| certificate.acceptor(workers())).transpose();
        let tls = tls.context("failed to start the TLS threads")?;
        let accepting = vital::spawn(clients::accept(self.client, tls, gateway));
        if let Some(certificate) = self.certificate {
            vital::spawn(certificate.follow(move || view.time()));
        }
        Ok(accepting)
    }
}
