//! The builder that configures and starts a client.

use std::future::Future;
use std::path::PathBuf;
use std::sync::Arc;

use cell_types::{DeviceId, UserId};
use rand::SeedableRng;
use rand::rngs::{StdRng, SysRng};

use crate::client::Client;
use crate::error::Error;
use crate::session::{Config, Session};
use crate::shell::{self, Trust};
use crate::store::{FileStore, MemoryStore, Store};
use crate::token::{TokenError, TokenProvider};
use crate::updates::Updates;

/// Configures a client. Call [`Builder::start`] last.
#[must_use]
pub struct Builder {
    config: Config,
    tokens: TokenProvider,
    store: StoreChoice,
    seed: Option<u64>,
    ca_bundle: Option<Vec<u8>>,
}

enum StoreChoice {
    Memory,
    File(PathBuf),
    Custom(Box<dyn Store>),
}

impl Builder {
    pub(crate) fn new(device: DeviceId) -> Self {
        Self {
            config: Config { device, urls: Vec::new(), user: None, keep_cursor: false, has_one_token: false },
            tokens: Arc::new(|| Box::pin(async { Err("no token or token provider is configured".into()) })),
            store: StoreChoice::Memory,
            seed: None,
            ca_bundle: None,
        }
    }

    /// Adds a server, as `ws://host:port/v1/ws`, or with `wss://` for TLS. With several servers, the client starts at a
    /// random one and fails over to the next.
    pub fn url(mut self, url: impl Into<String>) -> Self {
        self.config.urls.push(url.into());
        self
    }

    /// Adds servers.
    pub fn urls<U: Into<String>>(mut self, urls: impl IntoIterator<Item = U>) -> Self {
        self.config.urls.extend(urls.into_iter().map(Into::into));
        self
    }

    /// For `wss://`: trusts this PEM CA bundle instead of the system's root certificates.
    pub fn trust(mut self, pem: impl Into<Vec<u8>>) -> Self {
        self.ca_bundle = Some(pem.into());
        self
    }

    /// Sets the provider of JWTs. The client calls it for the first connection, and whenever the server rejects the
    /// client's credentials.
    pub fn tokens<F, T>(mut self, provider: F) -> Self
    where
        F: Fn() -> T + Send + Sync + 'static,
        T: Future<Output = Result<String, TokenError>> + Send + 'static,
    {
        self.tokens = Arc::new(move || Box::pin(provider()));
        self.config.has_one_token = false;
        self
    }

    /// Sets a fixed token, for short-lived clients. The client stops after the token has expired.
    pub fn token(self, token: impl Into<String>) -> Self {
        let token = token.into();
        let mut builder = self.tokens(move || std::future::ready(Ok(token.clone())));
        builder.config.has_one_token = true;
        builder
    }

    /// Sets the expected user. The client stops if the token is for another user.
    pub fn user(mut self, user: UserId) -> Self {
        self.config.user = Some(user);
        self
    }

    /// Persists unacknowledged sends in this file. By default they are lost when the process exits.
    pub fn outbox(mut self, path: impl Into<PathBuf>) -> Self {
        self.store = StoreChoice::File(path.into());
        self
    }

    /// Persists unacknowledged sends in a custom store.
    pub fn store(mut self, store: impl Store + 'static) -> Self {
        self.store = StoreChoice::Custom(Box::new(store));
        self
    }

    /// Persists the cursor with the outbox, so that a restarted client receives what it missed instead of a
    /// [`Reset`](crate::Update::Reset). Use it if the application stores the updates that it receives.
    ///
    /// The last events of a run can be delivered again in the next: those of the last 200 ms before a crash, those
    /// consumed while a large group's messages were being fetched, and those consumed after the client had stopped.
    /// Deduplicate messages by conversation and `cseq`.
    pub fn keep_cursor(mut self) -> Self {
        self.config.keep_cursor = true;
        self
    }

    /// Derives jitter and message IDs from a seed, for tests. Never use a seed twice for the same user.
    pub fn seed(mut self, seed: u64) -> Self {
        self.seed = Some(seed);
        self
    }

    /// Starts the client on the current tokio runtime. It connects and reconnects automatically.
    ///
    /// # Errors
    /// [`Error::NoUrl`], [`Error::Authorities`], or [`Error::Store`] if the outbox file cannot be opened.
    pub async fn start(self) -> Result<(Client, Updates), Error> {
        let Self { config, tokens, store, seed, ca_bundle } = self;
        if config.urls.is_empty() {
            return Err(Error::NoUrl);
        }
        let trust = ca_bundle.map_or(Ok(Trust::System), |pem| Trust::from_pem(&pem));
        let trust = trust.map_err(|why| Error::Authorities { why })?;
        let store: Box<dyn Store> = match store {
            StoreChoice::Memory => Box::new(MemoryStore::default()),
            StoreChoice::Custom(store) => store,
            StoreChoice::File(path) => {
                let open = tokio::task::spawn_blocking(move || FileStore::open(path));
                Box::new(
                    open.await
                        .map_err(std::io::Error::from)
                        .map_err(|source| crate::store::Error::Io { path: "the outbox".into(), source })??,
                )
            }
        };
        let rng = match seed {
            Some(seed) => StdRng::seed_from_u64(seed),
            None => StdRng::try_from_rng(&mut SysRng).expect("the operating system gives random bytes"),
        };
        let session = Session::start(config, store.load(), rng);
        let (requests, updates) = shell::start(session, store, tokens, trust);
        Ok((Client::new(requests), updates))
    }
}
