//! The first start in a data directory: restoring a whole cluster from a store, or making sure that there is none to restore.

use std::path::Path;

use anyhow::{Context, bail, ensure};
use cell_backup::settings::Attachments;
use cell_server::durability::restore::{StoreContents, check_store};
use cell_types::restore::StoreUse;
use crds::backup::Platform;
use crds::backup_settings::{self, ClusterSettings};
use crds::chat_cluster::Spec;
use planner::names::number_after;
use planner::restore::Restore;
use planner::{Desired, RestoreFrom};
use serde_json::json;

use super::cluster_file::ClusterFile;
use super::data_dir::DataDir;
use super::prepare::{self, StartOptions};
use super::{backup, clock, file, secrets};

/// Holds the backup's settings from `restore --store` until the first `up`.
const PREPARED: &str = "restored-settings.json";
/// Stands in for the signing files that are not on this machine.
const NEW_SIGNING_KEY: &str = "signing.key";

/// Checks the key, the chains and the time. Changes nothing.
pub(crate) async fn prepare_restore(from: &RestoreFrom) -> anyhow::Result<(Restore, StoreContents)> {
    let RestoreFrom { store, endpoint, region, key_file, at, .. } = from;
    let source = backup::open_store(store, [endpoint, region, key_file])?;
    let contents = check_store(&source, *at).await.with_context(|| format!("cannot restore from {store}"))?;
    ensure!(!contents.cells.is_empty(), "cannot restore from {store}: it holds no backup of any cell");
    let cells = contents.cells.keys().cloned().collect();
    let record = Restore::of_cluster(cells, store, *at, contents.highest_era, clock::unix_seconds());
    Ok((Restore { next_cell: record.next_cell.max(number_after(&contents.names_used)), ..record }, contents))
}

/// The backup's spec, as far as it can work on this machine.
pub(crate) fn spec(dir: &DataDir, stored: &ClusterSettings) -> anyhow::Result<Spec> {
    // The original's retention is unknown then, and a shorter one would delete messages.
    let cautious = || serde_json::from_value(json!({ "retention": { "directDays": 36_500, "groupDays": 36_500 } }));
    let mut spec: Spec = backup_settings::restored_spec(stored)?.map_or_else(cautious, Ok)?;
    let tokens = spec.tokens.get_or_insert_default();
    // The restored cluster may listen elsewhere, so `true` becomes the default for its address.
    tokens.sign_in = (tokens.sign_in != Some(true)).then_some(false);
    let exists_locally = |file: &Option<String>| file.as_ref().is_some_and(|file| Path::new(file).exists());
    spec.push.take_if(|push| !exists_locally(&push.file));
    if let Some(s3) = spec.files.as_mut().and_then(|files| files.s3.as_mut()) {
        s3.credentials.take_if(|credentials| !exists_locally(&credentials.file));
    }
    let stand_in = dir.root().join(NEW_SIGNING_KEY).to_string_lossy().into_owned();
    let subscriptions = spec.subscriptions.iter_mut().flatten().map(|subscription| &mut subscription.signing);
    for signing in subscriptions.chain(spec.before_send.iter_mut().map(|hook| &mut hook.signing)).flatten() {
        if !exists_locally(&signing.file) {
            (signing.secret, signing.file) = (None, Some(stand_in.clone()));
        }
    }
    Ok(spec)
}

/// Warns of settings that will differ from the original cluster's.
pub(crate) fn warnings(dir: &DataDir, stored: &ClusterSettings, desired: &Desired) -> anyhow::Result<Vec<String>> {
    let spec = Spec::from(desired);
    let mut warnings = backup_settings::warnings(stored, &backup::fingerprints(dir, &spec))?;
    if stored.spec.is_none() {
        warnings.push(
            "unless the spec says otherwise, the development sign-in is off and messages are kept for 100 years"
                .to_owned(),
        );
    }
    let has_bucket = spec.files.is_some_and(|files| files.s3.is_some());
    if matches!(stored.attachments, Some(Attachments::Bucket(_))) && !has_bucket {
        warnings.push("the attachments are in a bucket, and get 404 until spec.files.s3 names it".to_owned());
    }
    if desired.backup.is_none() {
        warnings.push(
            "backups are off: pass --backup to `up`, with the same store if the original cluster is lost".to_owned(),
        );
    }
    Ok(warnings.into_iter().map(|warning| format!("warning: {warning}")).collect())
}

/// Keeps the settings for the first `up`, which checks the secrets again.
pub(crate) fn keep_for_first_start(dir: &DataDir, stored: &ClusterSettings) -> anyhow::Result<()> {
    Ok(file::replace_json(&dir.root().join(PREPARED), stored)?)
}

/// Adds the restore record and the backup's settings to the first start of a cluster with `spec.restore`. Also returns
/// lines to print.
pub(crate) async fn complete(dir: &DataDir, mut options: StartOptions) -> anyhow::Result<(StartOptions, Vec<String>)> {
    let last = ClusterFile::read(dir)?;
    let desired = prepare::resolve_desired(dir, last.as_ref(), &options)?;
    let stored = match (&desired.restore, last.as_ref().filter(|last| last.restore.is_some())) {
        (Some(from), None) => {
            crds::backup::check(&Spec::from(&desired), Platform::Local)?;
            let (record, contents) = prepare_restore(from).await?;
            if let Some(why) = contents.cells.values().find_map(|loaded| record.order.lacks_notes(loaded)) {
                bail!("cannot restore from {}: {why}", from.store);
            }
            if options.file.as_ref().is_none_or(|file| file.spec.cells.is_none()) {
                options.flags.cells.get_or_insert(contents.cells.len().try_into()?);
            }
            let stored = contents.settings.unwrap_or_default();
            (options.restore, options.restored) = (Some(record), Some(spec(dir, &stored)?));
            Some(stored)
        }
        (_, Some(last)) if last.is_only_prepared() => file::read_json(&dir.root().join(PREPARED))?,
        (None, None) if dir.recorded_cells()?.is_empty() && dir.volumes()?.is_empty() => {
            refuse_used_store(&desired).await?;
            None
        }
        _ => None,
    };
    let Some(stored) = stored else { return Ok((options, Vec::new())) };
    let desired = prepare::resolve_desired(dir, last.as_ref(), &options)?;
    let mut lines = warnings(dir, &stored, &desired)?;
    if !dir.api_keys().exists() {
        file::replace_json(&dir.api_keys(), &stored.api_keys)?;
    }
    let stand_in = dir.root().join(NEW_SIGNING_KEY);
    if Spec::from(&desired).signing_files_mut().any(|file| Path::new(file) == stand_in) && !stand_in.exists() {
        // Hexadecimal digits are also base64.
        file::write_once(&stand_in, format!("whsec_{}", secrets::random()).as_bytes())?;
        lines.push(format!("requests to hooks are signed with the new secret in {}", stand_in.display()));
    }
    Ok((options, lines))
}

/// Refuses a store that holds another cluster's backup. The planner would block too, but refusing here keeps the data
/// directory usable for a restore.
async fn refuse_used_store(desired: &Desired) -> anyhow::Result<()> {
    let (Some(backup), Some(Ok(source))) = (&desired.backup, backup::open(desired)) else { return Ok(()) };
    let StoreUse::Occupied(cluster) = cell_server::process::offline::store_use(&source).await else { return Ok(()) };
    bail!(
        "{store} holds a backup of the cluster `{cluster}`, so this cluster does not start empty. To restore it, run `chatctl restore \
         --store {store} --key-file FILE` first, or add spec.restore with the same store. To start empty, name an empty store",
        store = backup.store
    )
}
