//! The CustomResourceDefinitions as YAML, generated from the types.

use kube::CustomResourceExt;

use crate::range_move::RangeMoveObject;
use crate::{ChatCellObject, ChatClusterObject};

/// One document for each kind.
///
/// # Errors
/// If a schema cannot be represented in YAML.
pub fn definitions() -> Result<String, serde_saphyr::SerializeError> {
    let kinds = [ChatClusterObject::crd(), ChatCellObject::crd(), RangeMoveObject::crd()];
    let documents = kinds.iter().map(|kind| Ok(format!("---\n{}", serde_saphyr::to_string(kind)?)));
    documents.collect()
}
