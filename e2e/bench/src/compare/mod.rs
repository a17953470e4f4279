//! A benchmark that starts its own servers and reports ratios from alternating pairs of runs.
//!
//! [`peers`] compares Chatcells with NATS JetStream or with another build. It returns
//! a [`table::Table`], which prints as Markdown, JSON or an SVG [`plot`].

pub(crate) mod nats_cluster;
pub(crate) mod peers;
pub(crate) mod plot;
pub(crate) mod table;

mod workload;

use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use e2e_kit::{Chatctl, LocalCluster, Options};
use e2e_load::check::Violations;

/// The time limit for a start or a stop, which may replay a log or write a checkpoint of a large store.
const WAIT_MAX: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A run lost, duplicated or reordered a message, so it has no result.
#[derive(Debug, thiserror::Error)]
#[error("a guarantee was violated\n{0}")]
pub(crate) struct Violated(Violations);

impl Violated {
    fn check(violations: Violations) -> Result<(), Self> {
        if violations.is_empty() { Ok(()) } else { Err(Self(violations)) }
    }
}

/// The two sides of a pair, in the order in which this round runs them.
fn in_turn<T>(round: u32, [first, second]: [T; 2]) -> [T; 2] {
    if round.is_multiple_of(2) { [first, second] } else { [second, first] }
}

/// Starts one cell in `folder`.
async fn start_cell(chatctl: &Path, folder: &Path, replicas: u8) -> anyhow::Result<LocalCluster> {
    let (chatctl, data) = (Some(Chatctl::at(chatctl)), Some(folder.join("data")));
    LocalCluster::start(Options { chatctl, data, replicas, ..Options::default() }).await
}

fn temporary_folder(parent: &Path) -> anyhow::Result<tempfile::TempDir> {
    let folder = tempfile::Builder::new().prefix("load-").tempdir_in(parent);
    folder.with_context(|| format!("failed to create a directory in {}", parent.display()))
}
