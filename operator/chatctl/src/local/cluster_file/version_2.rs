//! Versions 1 and 2 of `cluster.json`, which keep five fields in files of their own.
//!
//! Release 0.2.0 refuses unknown keys and newer versions. A directory therefore keeps this form until its upgrade is finalized.

use std::io::ErrorKind;
use std::path::PathBuf;

use serde_json::{Map, Value, json};

use crate::local::data_dir::DataDir;
use crate::local::file;

/// Each is stored in `<name>.json`. The spec comes first, so that a crash cannot leave a new `cluster.json` without the
/// `finalize: manual` that came with it.
const FIELDS: [&str; 4] = ["spec", "autoscaling", "gateways", "restore"];
/// The field `api` of each replica.
const API_ADDRESSES: &str = "api-addresses";

/// Adds the other files to the contents of `cluster.json`.
pub(super) fn join(dir: &DataDir, cluster: &mut Value) -> Result<(), file::Error> {
    for field in FIELDS {
        if let Some(value) = file::read_json::<Value>(&path(dir, field))? {
            merge(cluster, json!({ field: value }));
        }
    }
    let addresses: Map<String, Value> = file::read_json(&path(dir, API_ADDRESSES))?.unwrap_or_default();
    for (replica, address) in addresses {
        if let Some(addresses) = cluster.get_mut("replicas").and_then(|replicas| replicas.get_mut(replica)) {
            merge(addresses, json!({ "api": address }));
        }
    }
    Ok(())
}

/// Writes the other files, and leaves the contents of `cluster.json`.
pub(super) fn split(dir: &DataDir, cluster: &mut Map<String, Value>) -> Result<(), file::Error> {
    let replicas = cluster.get_mut("replicas").and_then(Value::as_object_mut).into_iter().flatten();
    let addresses =
        replicas.filter_map(|(replica, all)| Some((replica.clone(), all.as_object_mut()?.remove("api")?))).collect();
    cluster.insert(API_ADDRESSES.into(), Value::Object(addresses));
    cluster.get_mut("spec").into_iter().for_each(remove_nulls);
    for field in FIELDS.into_iter().chain([API_ADDRESSES]) {
        match cluster.remove(field).filter(|value| !value.is_null()) {
            None => remove(path(dir, field))?,
            value if value == file::read_json(&path(dir, field))? => {}
            value => file::replace_json(&path(dir, field), &value)?,
        }
    }
    cluster.insert("spec".into(), json!({}));
    Ok(())
}

/// Deletes the other files, once `cluster.json` has their contents.
pub(super) fn remove_files(dir: &DataDir) -> Result<(), file::Error> {
    FIELDS.into_iter().chain([API_ADDRESSES]).try_for_each(|field| remove(path(dir, field)))
}

fn path(dir: &DataDir, field: &str) -> PathBuf {
    dir.root().join(format!("{field}.json"))
}

fn remove(path: PathBuf) -> Result<(), file::Error> {
    match std::fs::remove_file(&path) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(file::Error::new("remove", &path, error)),
        _ => Ok(()),
    }
}

fn merge(base: &mut Value, added: Value) {
    match (base, added) {
        (Value::Object(base), Value::Object(added)) => {
            added.into_iter().for_each(|(name, value)| merge(base.entry(name).or_insert(Value::Null), value));
        }
        (base, added) => *base = added,
    }
}

/// The older release may not know a field that is unset.
fn remove_nulls(value: &mut Value) {
    if let Value::Object(fields) = value {
        fields.retain(|_, value| !value.is_null());
        fields.values_mut().for_each(remove_nulls);
    }
}
