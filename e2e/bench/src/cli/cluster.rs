//! Determines the cluster's addresses, key and PIDs, from the arguments or from a local cluster's data directory.

use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use e2e_kit::Chatctl;
use e2e_load::net::{Target, Url};

use super::arguments::Common;

/// The servers of the cluster under test.
#[derive(Debug)]
pub(super) struct Cluster {
    pub(super) target: Target,
    pub(super) server_pids: Vec<u32>,
}

impl Cluster {
    /// Explicit arguments override the data directory.
    pub(super) async fn find(common: &Common) -> anyhow::Result<Self> {
        let key_file = match (&common.token_key, &common.data) {
            (Some(file), _) => file.clone(),
            (None, Some(data)) => data.join("token.key"),
            (None, None) => bail!("--token-key or --data is needed: sessions need tokens"),
        };
        let key = std::fs::read_to_string(&key_file)
            .with_context(|| format!("failed to read the token key {}", key_file.display()))?;
        let (mut urls, mut server_pids) = (common.urls.clone(), common.server_pids.clone());
        if let Some(data) = common.data.as_deref().filter(|_| urls.is_empty()) {
            let status = Chatctl::at(common.chatctl.clone().unwrap_or_else(default_chatctl)).status(data).await?;
            let status = status.with_context(|| format!("no cluster runs on {}", data.display()))?;
            for replica in status.replicas() {
                urls.push(replica.client.to_string().parse::<Url>()?);
                server_pids.extend(replica.pid.map(u32::from).filter(|_| common.server_pids.is_empty()));
            }
        }
        for pid in &common.server_pids {
            ensure!(Path::new(&format!("/proc/{pid}")).exists(), "there is no process {pid}");
        }
        Ok(Self { target: Target::new(urls, &key)?, server_pids })
    }
}

pub(super) fn default_chatctl() -> PathBuf {
    let sibling = std::env::current_exe().ok().map(|executable| executable.with_file_name("chatctl"));
    sibling.filter(|path| path.exists()).unwrap_or_else(|| "chatctl".into())
}
