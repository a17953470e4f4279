//! Reads versions 1 and 2 of `cluster.json`, which keep five fields in files of their own.

use std::io::ErrorKind;
use std::path::PathBuf;

use serde_json::{Map, Value, json};

use crate::local::data_dir::DataDir;
use crate::local::file;

/// Each is stored in `<name>.json`.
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
