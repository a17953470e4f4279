//! What replicas need to reach the stores of `spec.backup`, `spec.restore` and `spec.coldStorage`: the administrator's Secrets, and the
//! entries that the operator generates in the keys Secret. Pure.

use std::time::Duration;

use crds::files::AccessKey;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use planner::{Backup, Desired};

const KEY: &str = "backup.key";
const KEY_DIGITS: usize = 64;

/// An entry of the keys Secret that is generated when it is first needed, and never changes.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Generated {
    name: &'static str,
    digits: usize,
}

const UID: Generated = Generated { name: "backup-uid", digits: 32 };
const CELLS_KEY: Generated = Generated { name: "backup-key", digits: KEY_DIGITS };

impl Generated {
    /// Those that the spec needs and `keys` lacks. A new cluster gets its own uid even if it reuses the Secret of another, whose
    /// stores it would otherwise own.
    pub(crate) fn missing(desired: &Desired, keys: &Secret, is_new: bool) -> Vec<Self> {
        let uid = (is_new || entry(keys, UID.name).is_none()).then_some(UID);
        let cells_key = (is_in_cells(desired) && entry(keys, CELLS_KEY.name).is_none()).then_some(CELLS_KEY);
        uid.into_iter().chain(cells_key).collect()
    }

    /// `random` consists of hexadecimal digits.
    pub(crate) fn add_to(self, keys: &mut Secret, mut random: String) {
        random.truncate(self.digits);
        keys.data.get_or_insert_default().insert(self.name.to_owned(), ByteString(random.into_bytes()));
    }

    fn path(self) -> String {
        format!("/keys/{}", self.name)
    }
}

/// The Secret that is mounted at `/backup`. The store `cells` has none.
pub(crate) fn backup_secret(desired: &Desired) -> Option<&str> {
    desired.backup.as_ref().filter(|_| !is_in_cells(desired))?.secret.as_deref()
}

/// The Secret that is mounted at `/restore`.
pub(crate) fn restore_secret(desired: &Desired) -> Option<&str> {
    desired.restore.as_ref()?.secret.as_deref()
}

/// The Secret that is mounted at `/cold`. Without one, replicas use workload identity.
pub(crate) fn cold_secret(desired: &Desired) -> Option<&str> {
    desired.cold_storage.as_ref().filter(|cold| !cold.is_in_cells())?.secret.as_deref()
}

fn is_in_cells(desired: &Desired) -> bool {
    desired.backup.as_ref().is_some_and(Backup::is_in_cells)
}

/// The replicas' environment variables for the stores. None while the spec names no store.
pub(crate) fn variables(desired: &Desired, replace_after: Duration) -> Vec<(&'static str, String)> {
    let mut variables = desired.backup_variables();
    if desired.backup.is_some() {
        variables.push(("CHATCELLS_BACKUP_UID_FILE", UID.path()));
    }
    if is_in_cells(desired) {
        variables.push(("CHATCELLS_BACKUP_KEY_FILE", CELLS_KEY.path()));
        variables.push(("CHATCELLS_BACKUP_REPLACE_AFTER_S", replace_after.as_secs().to_string()));
    }
    if backup_secret(desired).is_some() {
        variables.push(("CHATCELLS_BACKUP_KEY_FILE", format!("/backup/{KEY}")));
        variables.push(("CHATCELLS_BACKUP_CREDENTIALS_DIR", "/backup".to_owned()));
    }
    variables.extend(cold_secret(desired).map(|_| ("CHATCELLS_COLD_CREDENTIALS_DIR", "/cold".to_owned())));
    if restore_secret(desired).is_some() {
        variables.push(("CHATCELLS_RESTORE_KEY_FILE", format!("/restore/{KEY}")));
        variables.push(("CHATCELLS_RESTORE_CREDENTIALS_DIR", "/restore".to_owned()));
    }
    variables
}

/// Why replicas could not use a store's Secret. The text completes "the Secret NAME", and quotes no value.
pub(crate) fn defect(secret: Option<&Secret>, needs_key: bool) -> Option<String> {
    let Some(secret) = secret else { return Some("does not exist".to_owned()) };
    match entry(secret, KEY) {
        _ if !needs_key => {}
        None => return Some(format!("has no entry {KEY}")),
        Some(key) if key.len() == KEY_DIGITS && key.iter().all(u8::is_ascii_hexdigit) => {}
        Some(_) => return Some(format!("has a {KEY} that is not {KEY_DIGITS} hexadecimal digits")),
    }
    let [id, access_key, _] = AccessKey::ENTRIES;
    let is_partial = entry(secret, id).is_some() != entry(secret, access_key).is_some();
    is_partial.then(|| format!("has only one of {id} and {access_key}"))
}

/// Whether the text can be put into the path of an API request.
pub(crate) fn is_object_name(name: &str) -> bool {
    let is_allowed = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit() || ".-".contains(letter);
    name.starts_with(|first: char| first.is_ascii_alphanumeric()) && name.chars().all(is_allowed)
}

fn entry<'a>(secret: &'a Secret, name: &str) -> Option<&'a [u8]> {
    Some(secret.data.as_ref()?.get(name)?.0.trim_ascii())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn defect_of(entries: &[(&str, &str)]) -> Option<String> {
        let data = entries.iter().map(|(name, value)| ((*name).to_owned(), ByteString(value.as_bytes().to_vec())));
        defect(Some(&Secret { data: Some(data.collect()), ..Secret::default() }), true)
    }

    #[test]
    fn a_secret_needs_a_key_and_both_credentials_or_neither() {
        let key = format!("{}\n", "5a".repeat(32));
        let [id, access_key, _] = AccessKey::ENTRIES.map(|name| (name, "value"));
        assert_eq!([defect_of(&[(KEY, &key)]), defect_of(&[(KEY, &key), id, access_key])], [None, None]);
        assert!(defect_of(&[id, access_key]).unwrap().contains("no entry backup.key"));
        assert!(defect_of(&[(KEY, "5a")]).unwrap().contains("64 hexadecimal digits"));
        assert!(defect_of(&[(KEY, &key), id]).unwrap().contains("only one of"));
    }
}
