//! Chooses the volumes to expand: those that are smaller than the spec, and all of a cell's volumes when one fills up.
//! Pure.
//!
//! The new size follows from the used space, never from the previous size, so a slow expansion is not requested again
//! and again.

use std::collections::BTreeMap;

use cell_types::{CellName, ReplicaName, ReplicaStatus, Space};
use crds::quantity::thousandths;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};

use crate::cluster::build::observe::exit_error;
use crate::cluster::dereference::ClusterObjects;
use crate::cluster::names::Names;
use crate::cluster::validate::Pods;

const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;

/// `sizeMax` as a multiple of `size`, unless it is given.
const TIMES_MAX: u64 = 10;

/// A volume that is this full grows to twice the used space, because some providers allow only a few expansions a day.
const FULL_PERCENT: u64 = 75;

/// The expansion of one PVC.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Growth {
    pub(crate) claim: String,
    pub(crate) uid: String,
    /// Empty for the cluster's default StorageClass.
    pub(crate) class: String,
    pub(crate) from: String,
    pub(crate) to: String,
    pub(crate) cause: Cause,
}

/// Why a volume is expanded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    Spec,
    FillingUp,
}

/// A StatefulSet always creates volumes of the original size, even for a replica that must hold as much as the others
/// of its cell.
pub(crate) fn growths(
    names: &Names,
    pods: &Pods,
    existing: &ClusterObjects,
    statuses: &BTreeMap<ReplicaName, ReplicaStatus>,
) -> Vec<Growth> {
    let desired = bytes(&pods.storage_size).unwrap_or_default();
    let size_max = pods.storage_size_max.as_deref().and_then(bytes).unwrap_or(desired.saturating_mul(TIMES_MAX));
    let of_exited =
        |pod: &Pod| Some((names.replica(pod.metadata.name.as_deref()?)?, Space::mentioned_in(exit_error(pod)?)?));
    let mut spaces: BTreeMap<ReplicaName, Space> = existing.pods.iter().filter_map(of_exited).collect();
    spaces.extend(statuses.iter().filter_map(|(replica, status)| Some((replica.clone(), status.space?))));

    let mut cells: BTreeMap<CellName, (u64, Vec<&PersistentVolumeClaim>)> = BTreeMap::new();
    for claim in &existing.claims {
        let Some(replica) = claim.metadata.name.as_deref().and_then(|name| names.replica_of_claim(name)) else {
            continue;
        };
        let Some((cell, requested)) = replica.cell().zip(requested_size(claim).and_then(bytes)) else { continue };
        // Providers round up.
        let size = granted(claim).unwrap_or_default().max(requested);
        let (largest, claims) = cells.entry(cell).or_default();
        *largest = spaces.get(&replica).and_then(|space| needed(*space, size)).unwrap_or(requested).max(*largest);
        claims.push(claim);
    }
    let mut growths = Vec::new();
    for (largest, claims) in cells.into_values() {
        let to = largest.min(size_max).max(desired);
        let cause = if to > desired { Cause::FillingUp } else { Cause::Spec };
        growths.extend(claims.into_iter().filter_map(|claim| growth(claim, to, cause)));
    }
    growths
}

/// The size that a volume needs. None if it has room, or if it is a directory on a larger disk, whose space no PVC
/// changes.
fn needed(Space { used_bytes, size_bytes }: Space, size: u64) -> Option<u64> {
    let unit = if used_bytes < GIB { MIB } else { GIB };
    let fills_up = size_bytes <= size && used_bytes >= size / 100 * FULL_PERCENT;
    used_bytes.checked_mul(2)?.checked_next_multiple_of(unit).filter(|_| fills_up)
}

fn growth(claim: &PersistentVolumeClaim, to: u64, cause: Cause) -> Option<Growth> {
    let is_deleting = claim.metadata.deletion_timestamp.is_some();
    // Kubernetes refuses to change a PVC that has no volume yet.
    let is_pending = claim.status.as_ref().is_some_and(|status| status.phase.as_deref() == Some("Pending"));
    let from = requested_size(claim)?;
    if bytes(from)? >= to || is_deleting || is_pending {
        return None;
    }
    Some(Growth {
        claim: claim.metadata.name.clone()?,
        uid: claim.metadata.uid.clone()?,
        class: claim.spec.as_ref()?.storage_class_name.clone().unwrap_or_default(),
        from: from.to_owned(),
        to: quantity(to),
        cause,
    })
}

fn requested_size(claim: &PersistentVolumeClaim) -> Option<&str> {
    Some(&claim.spec.as_ref()?.resources.as_ref()?.requests.as_ref()?.get("storage")?.0)
}

fn granted(claim: &PersistentVolumeClaim) -> Option<u64> {
    bytes(&claim.status.as_ref()?.capacity.as_ref()?.get("storage")?.0)
}

fn bytes(text: &str) -> Option<u64> {
    u64::try_from(thousandths(text)?.div_ceil(1000)).ok()
}

/// In the largest unit that needs no rounding, so that a PVC gets exactly the size of the spec.
fn quantity(bytes: u64) -> String {
    let units = [("Gi", GIB), ("G", 1_000_000_000), ("Mi", MIB), ("M", 1_000_000)];
    let (suffix, unit) = units.into_iter().find(|(_, unit)| bytes.is_multiple_of(*unit)).unwrap_or(("", 1));
    format!("{}{suffix}", bytes / unit)
}
