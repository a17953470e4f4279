//! The options for permissions, the before-send hook and subscriptions.

use std::cell::LazyCell;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use cell_outbound::Client;
use cell_types::backend::{self, SETTINGS_VARIABLE, Settings};
use clap::Args;

use crate::common::application::{Application, Endpoint, Hook, Subscription, TokenSigner};
use crate::process::os::endpoint::HttpEndpoint;
use crate::process::os::key_files::KeyFiles;
use crate::process::token_key::TokenIssuer;

#[derive(Debug, Clone, Args)]
pub struct ApplicationOptions {
    /// Permissions, subscriptions and the before-send hook, as JSON. The operator and chatctl derive it from the spec.
    #[arg(long, env = SETTINGS_VARIABLE, hide_env_values = true, value_name = "JSON", value_parser = parse)]
    pub backend: Option<Settings>,
}

impl ApplicationOptions {
    /// Reads the signing secrets. Contacts no endpoint.
    pub(crate) fn application(&self, files: &KeyFiles, issuer: Option<TokenIssuer>) -> anyhow::Result<Application> {
        let Settings { permissions, subscriptions, before_send } = self.backend.clone().unwrap_or_default();
        let client = LazyCell::new(|| Client::new("the application's backend"));
        let open = |endpoint: &backend::Endpoint| -> anyhow::Result<Arc<dyn Endpoint>> {
            Ok(HttpEndpoint::open(endpoint, client.clone(), files)?)
        };
        let hook = before_send.map(|backend::BeforeSend { endpoint, timeout_ms, on_failure, types }| {
            let endpoint = open(&endpoint).context("invalid settings of the before-send hook")?;
            let types = types.unwrap_or_else(|| backend::HookType::ALL.to_vec());
            anyhow::Ok(Hook { endpoint, timeout: Duration::from_millis(timeout_ms.into()), on_failure, types })
        });
        let subscriptions = subscriptions.into_iter().map(|backend::Subscription { name, endpoint, types }| {
            let endpoint = endpoint.as_ref().map(open).transpose();
            let endpoint = endpoint.with_context(|| format!("invalid settings of the subscription {name}"))?;
            anyhow::Ok(Subscription { name, endpoint, types })
        });
        Ok(Application {
            permissions,
            hook: hook.transpose()?,
            subscriptions: subscriptions.collect::<Result<_, _>>()?,
            token_signer: issuer.map(|issuer| Arc::new(issuer) as Arc<dyn TokenSigner>),
            files: None,
        })
    }
}

fn parse(text: &str) -> Result<Settings, serde_json::Error> {
    serde_json::from_str(text)
}
