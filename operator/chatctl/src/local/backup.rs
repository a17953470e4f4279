//! What replicas need for backups and restores beyond the spec: the key files, the cluster's uid and its settings.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use anyhow::Context;
use cell_admin::input;
use cell_backup::Location;
use cell_server::durability::restore::Source;
use cell_types::status::fingerprint;
use crds::backup::Platform;
use crds::backup_settings::{self, Place, SETTINGS_FILE};
use crds::chat_cluster::Spec;
use planner::Desired;

use super::data_dir::DataDir;
use super::{file, secrets};

/// 128 bits.
const UID_LEN: usize = 16;

/// Refuses settings with which the replicas could not start: an invalid URL, a bad key file, or missing credentials.
pub(crate) fn check(desired: &Desired) -> anyhow::Result<()> {
    crds::backup::check(&Spec::from(desired), Platform::Local)?;
    open(desired).transpose().context("invalid backup settings")?;
    Ok(())
}

/// The cluster's folder or bucket, which is not accessed yet. None if backups are off or use the store `cells`.
pub(crate) fn open(desired: &Desired) -> Option<anyhow::Result<Source>> {
    let backup = desired.backup.as_ref().filter(|backup| !backup.is_in_cells())?;
    Some(open_store(&backup.store, [&backup.endpoint, &backup.region, &backup.key_file]))
}

pub(crate) fn open_store(store: &str, [endpoint, region, key_file]: [&Option<String>; 3]) -> anyhow::Result<Source> {
    let key_file = key_file.as_ref().with_context(|| format!("{store} needs a key file"))?;
    cell_server::process::offline::open(
        &Location::new(store, endpoint.as_deref(), region.as_deref())?,
        Path::new(key_file),
    )
}

/// The fingerprints of the secrets that a backup does not contain.
pub(crate) fn fingerprints(dir: &DataDir, spec: &Spec) -> BTreeMap<String, String> {
    backup_settings::fingerprints(spec, |place| {
        let path = match place {
            Place::TokenKey => dir.token_key(),
            Place::File(path) => path.into(),
            Place::Secret { .. } | Place::ConfigMap(_) => return None,
        };
        Some(fingerprint(input::read_text(&path, input::SETTINGS_LEN_MAX).ok()?.trim().as_bytes()))
    })
}

/// Gives the replicas the spec for their backup, if it or a secret has changed.
pub(crate) fn write_settings(dir: &DataDir, desired: &Desired) -> Result<(), file::Error> {
    let mut spec = Spec::from(desired);
    // A backup from Kubernetes has no value here, which a restore treats as `false`.
    spec.tokens.get_or_insert_default().sign_in.get_or_insert(true);
    let (path, content) = (dir.root().join(SETTINGS_FILE), backup_settings::file(&spec, fingerprints(dir, &spec)));
    if desired.backup.is_none() || std::fs::read(&path).is_ok_and(|stored| stored == content.as_bytes()) {
        return Ok(());
    }
    file::replace(&path, content.as_bytes())
}

/// Creates the uid, and the key of the store `cells`, when they are first needed. Neither ever changes.
pub(crate) fn ensure_secrets(dir: &DataDir, desired: &Desired) -> Result<(), file::Error> {
    secrets::ensure_of_len(&dir.uid(), UID_LEN)?;
    if desired.backup.as_ref().is_some_and(planner::Backup::is_in_cells) {
        secrets::ensure(&dir.cells_key())?;
    }
    Ok(())
}

/// Every variable that configures a replica's backups and restores.
pub(crate) fn variables(dir: &DataDir, desired: &Desired) -> Vec<(&'static str, OsString)> {
    let backup_key = desired.backup.as_ref().and_then(|backup| match backup.is_in_cells() {
        true => Some(dir.cells_key()),
        false => backup.key_file.as_ref().map(PathBuf::from),
    });
    let restore_key = desired.restore.as_ref().and_then(|restore| restore.key_file.as_ref().map(PathBuf::from));
    let files = [
        ("CHATCELLS_BACKUP_KEY_FILE", backup_key),
        ("CHATCELLS_BACKUP_UID_FILE", Some(dir.uid())),
        ("CHATCELLS_RESTORE_KEY_FILE", restore_key),
    ];
    let files = files.into_iter().filter_map(|(name, path)| Some((name, path?.into())));
    desired.backup_variables().into_iter().map(|(name, value)| (name, value.into())).chain(files).collect()
}
