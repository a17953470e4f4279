//! `chatctl restore --store`: checks another cluster's store, and prepares a data directory whose first `up` restores it.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context, bail, ensure};
use crds::chat_cluster::Spec;
use operator_terminal::output::print_line;
use planner::restore::Report;
use planner::{Desired, RestoreFrom};

use super::up::{absolute, data_option};
use crate::cli::RestoreArgs;
use crate::local::cluster_file::ClusterFile;
use crate::local::data_dir::DataDir;
use crate::local::lock::Lock;
use crate::local::prepare::LISTEN_DEFAULT;
use crate::local::whole_cluster;

pub(super) async fn run(args: &RestoreArgs) -> anyhow::Result<ExitCode> {
    let data = &args.data.data;
    ensure!(
        is_empty(data)?,
        "{} is not empty; a whole cluster is restored into a new --data directory",
        data.display()
    );
    let from = RestoreFrom {
        store: args.store.store.as_ref().context("--store is required")?.to_string(),
        endpoint: args.store.endpoint.clone(),
        region: args.store.region.clone(),
        secret: None,
        key_file: args.store.key_file.as_deref().map(absolute).transpose()?,
        at: args.flags.at,
    };
    let (mut record, contents) = whole_cluster::prepare_restore(&from).await?;
    record.order = args.flags.order_of(record.order.cells);
    if let Some(why) = contents.cells.values().find_map(|loaded| record.order.lacks_notes(loaded)) {
        bail!("cannot restore from {}: {why}", from.store);
    }
    print_line(Report::with_empty(&record.order, &contents.cells, contents.ranges_without_copy))?;
    let dir = if args.flags.dry_run { DataDir::at(data)? } else { DataDir::create(data)? };
    let stored = contents.settings.unwrap_or_default();
    let spec = Spec { cells: Some(contents.cells.len().try_into()?), ..whole_cluster::spec(&dir, &stored)? };
    let mut desired = spec.over(&Desired::default_of(contents.cluster))?;
    desired.restore = Some(from);
    for warning in whole_cluster::warnings(&dir, &stored, &desired)? {
        print_line(warning)?;
    }
    if args.flags.dry_run {
        if let Some(spec) = &stored.spec {
            print_line(format_args!("the backup's spec: {spec}"))?;
        }
        return Ok(ExitCode::SUCCESS);
    }
    let _lock = Lock::acquire(&dir).await?;
    ensure!(ClusterFile::read(&dir)?.is_none(), "a cluster was started in {} in the meantime", data.display());
    let mut cluster = ClusterFile::new(&desired, 0, LISTEN_DEFAULT, BTreeMap::new());
    cluster.set_restore(record);
    whole_cluster::keep_for_first_start(&dir, &stored)?;
    cluster.write(&dir)?;
    print_line(format_args!("prepared; run `chatctl up{}` to restore the cluster", data_option(data)))?;
    Ok(ExitCode::SUCCESS)
}

fn is_empty(folder: &Path) -> anyhow::Result<bool> {
    match std::fs::read_dir(folder) {
        // A refused `up` leaves its lock file behind, and the administrator may have restored the token key already.
        Ok(mut entries) => Ok(entries
            .all(|entry| entry.is_ok_and(|entry| entry.file_name() == "lock" || entry.file_name() == "token.key"))),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(true),
        Err(error) => Err(error).with_context(|| format!("failed to list {}", folder.display())),
    }
}
