//! The options of the server API's port.

use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::path::PathBuf;

use cell_types::backend::{
    API_KEYS_VARIABLE, API_RATE_VARIABLE, API_TLS_CERTIFICATE_VARIABLE, API_TLS_KEY_VARIABLE, API_VARIABLE,
};
use clap::Args;

use crate::process::os::api_port::Settings;
use crate::process::os::tls::CertificateFiles;

#[derive(Debug, Clone, Args)]
pub struct ApiOptions {
    /// Listen address for the server API (HTTP). Default: the API is not served.
    #[arg(long, env = API_VARIABLE, hide_env_values = true, value_name = "ADDRESS", requires = "api_keys")]
    pub api: Option<SocketAddr>,
    /// JSON file with the hashes of the API keys. It is reloaded every second, and a missing file means no keys.
    #[arg(long, env = API_KEYS_VARIABLE, hide_env_values = true, value_name = "FILE")]
    pub api_keys: Option<PathBuf>,
    /// Maximum API requests per second per key on this replica, with bursts of ten times as many. Default: unlimited.
    #[arg(long, env = API_RATE_VARIABLE, hide_env_values = true, value_name = "RATE")]
    pub api_rate: Option<NonZeroU32>,
    /// PEM file with the certificate chain for the API port. Enables TLS there. The file is reloaded when it changes.
    #[arg(long, env = API_TLS_CERTIFICATE_VARIABLE, hide_env_values = true, value_name = "FILE")]
    #[arg(requires = "api_tls_key")]
    pub api_tls_certificate: Option<PathBuf>,
    /// PEM file with the private key of the API port's certificate.
    #[arg(long, env = API_TLS_KEY_VARIABLE, hide_env_values = true, value_name = "FILE")]
    #[arg(requires = "api_tls_certificate")]
    pub api_tls_key: Option<PathBuf>,
}

impl ApiOptions {
    /// `None` if this replica does not serve the API.
    pub(crate) fn settings(&self) -> Option<Settings> {
        let Self { api, api_keys, api_rate, api_tls_certificate, api_tls_key } = self.clone();
        let tls = api_tls_certificate.zip(api_tls_key).map(|(certificate, key)| CertificateFiles { certificate, key });
        Some(Settings { address: api?, keys_file: api_keys?, rate: api_rate, tls })
    }
}
