//! Follows the files that backups and attachments need on this machine: keys, credentials, the cluster's uid and its settings.

use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use anyhow::Context;
use cell_admin::input;
use cell_backup::store::{AccessKey, SharedAccessKey};
use cell_backup::{ClusterSettings, Credentials, Key};
use tokio::sync::watch;

use super::key_files::KeyFiles;
use super::process::read_secret;
use crate::durability::backup::CurrentKey;

/// A folder of credentials can name the region in these files.
const REGION_VARIABLES: [&str; 2] = ["AWS_REGION", "AWS_DEFAULT_REGION"];

pub(crate) fn read_key(file: &Path) -> anyhow::Result<Arc<Key>> {
    let key = read_secret(file)?.parse().with_context(|| format!("invalid backup key in {}", file.display()))?;
    Ok(Arc::new(key))
}

/// Fails if the key is unusable at the start. Later failures are passed on, so that no backup continues under a key
/// that was removed.
pub(crate) fn follow_key(file: &Path, key_files: &KeyFiles) -> anyhow::Result<CurrentKey> {
    let (sender, key) = watch::channel(Ok(read_key(file)?));
    // A pipe can be read only once.
    if file.is_file() {
        let path = file.to_owned();
        key_files.follow_optional("the backup key", file, &[], move |_, _, _| {
            sender.send_modify(|key| *key = read_key(&path).map_err(|error| format!("{error:#}")));
            Ok(())
        });
    }
    Ok(key)
}

/// The access key in `file` or in the `AWS_*` files beside it, and otherwise the environment. Missing or broken credentials stop
/// only the calls to their store, so the process starts without them.
pub(crate) fn follow_credentials(file: Option<&Path>, key_files: &KeyFiles) -> anyhow::Result<Credentials> {
    let key = SharedAccessKey::default();
    let mut credentials = Credentials::from_env().with_shared_key(key.clone());
    let Some(file) = file else { return Ok(credentials) };
    for name in REGION_VARIABLES {
        match input::read_text(&file.with_file_name(name), input::SECRET_LEN_MAX) {
            Ok(region) => credentials = credentials.with([(name, region)]),
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => {
                return Err(error).with_context(|| format!("failed to read {name} beside {}", file.display()));
            }
        }
    }
    let json = name_of(file);
    let names = [&[json.as_str()], &AccessKey::ENTRIES[..]].concat();
    let entry = json.clone();
    key_files.follow_optional(&format!("the S3 credentials {json}"), file, &names, move |files, _, _| {
        key.replace(AccessKey::from_entries(&entry, |name| files.get(name).map(Vec::as_slice))?);
        Ok(())
    });
    Ok(credentials)
}

/// `None` while the file does not exist. The operator adds it to the Secret of a cluster that is running. The result is the
/// identity in the stores, which differs from the file by `copy`.
pub(crate) fn follow_uid(file: &Path, copy: u64, key_files: &KeyFiles) -> watch::Receiver<Option<u128>> {
    let (sender, uid) = watch::channel(None);
    follow(file, "the cluster's uid", key_files, move |content| {
        let Some(content) = content else { return Ok(()) };
        let uid = u128::from_str_radix(String::from_utf8_lossy(content).trim(), 16);
        sender.send_replace(Some(uid.context("expected 32 hexadecimal digits")? ^ u128::from(copy)));
        Ok(())
    });
    uid
}

/// Keeps `spec`, `secrets` and `api_keys` up to date.
pub(crate) fn follow_settings(
    initial: ClusterSettings,
    file: &Path,
    api_keys: Option<&Path>,
    key_files: &KeyFiles,
) -> watch::Receiver<ClusterSettings> {
    let (sender, settings) = watch::channel(initial);
    if let Some(api_keys) = api_keys {
        let sender = sender.clone();
        follow(api_keys, "the API keys for the backup", key_files, move |content| {
            // The API port reports a broken file.
            if let Ok(keys) = content.map(serde_json::from_slice).transpose() {
                sender.send_modify(|settings| settings.api_keys = keys.unwrap_or_default());
            }
            Ok(())
        });
    }
    follow(file, "the settings for the backup", key_files, move |content| {
        let ClusterSettings { spec, secrets, .. } =
            content.map(serde_json::from_slice).transpose()?.unwrap_or_default();
        sender.send_modify(|settings| (settings.spec, settings.secrets) = (spec, secrets));
        Ok(())
    });
    settings
}

fn follow(
    file: &Path,
    what: &str,
    key_files: &KeyFiles,
    load: impl Fn(Option<&[u8]>) -> anyhow::Result<()> + Send + 'static,
) {
    let name = name_of(file);
    key_files
        .follow_optional(what, file, &[&name.clone()], move |files, _, _| load(files.get(&name).map(Vec::as_slice)));
}

fn name_of(file: &Path) -> String {
    file.file_name().unwrap_or_default().to_string_lossy().into_owned()
}
