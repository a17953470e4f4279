//! An index by name of the objects that can be deleted, because one plan may clean up thousands of cells.

use std::collections::{BTreeSet, HashMap};

use cell_types::{CellName, ReplicaName};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde_json::Value;

use crate::cluster::dereference::ClusterObjects;
use crate::cluster::names::{CELL_LABEL, Names};

/// An object to delete. The UID protects another object of the same name.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Delete {
    pub(crate) kind: Kind,
    pub(crate) name: String,
    pub(crate) uid: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Pod,
    /// A pod that is evicted, so its cell's disruption budget applies.
    EvictedPod,
    /// A pod whose node does not respond. It is deleted without a grace period.
    LostPod,
    Claim,
    Set,
    Deployment,
    Service,
    Budget,
    ChatCell,
    NetworkPolicy,
    Ingress,
    HttpRoute,
}

/// The objects of one cluster.
pub(in crate::cluster) struct Deletable<'a> {
    names: &'a Names,
    pods: HashMap<&'a str, &'a ObjectMeta>,
    claims: HashMap<&'a str, &'a ObjectMeta>,
    sets: HashMap<&'a str, &'a ObjectMeta>,
    /// Objects of several kinds.
    others: HashMap<&'a str, Vec<&'a Value>>,
}

impl<'a> Deletable<'a> {
    pub(in crate::cluster) fn of(names: &'a Names, existing: &'a ClusterObjects) -> Self {
        let named = |metadata: &'a ObjectMeta| Some((metadata.name.as_deref()?, metadata));
        let mut others = HashMap::<_, Vec<_>>::new();
        for object in &existing.others {
            others.entry(object["metadata"]["name"].as_str().unwrap_or_default()).or_default().push(object);
        }
        Self {
            names,
            pods: existing.pods.iter().filter_map(|pod| named(&pod.metadata)).collect(),
            claims: existing.claims.iter().filter_map(|claim| named(&claim.metadata)).collect(),
            sets: existing.sets.iter().filter_map(|set| named(&set.metadata)).collect(),
            others,
        }
    }

    pub(in crate::cluster) fn claim(&self, replica: &ReplicaName) -> Option<Delete> {
        delete(Kind::Claim, self.names.claim(replica), &self.claims)
    }

    pub(in crate::cluster) fn pod(&self, replica: &ReplicaName, kind: Kind) -> Option<Delete> {
        delete(kind, self.names.pod(replica), &self.pods)
    }

    /// All objects with the cell's name.
    pub(in crate::cluster) fn of_cell(&self, cell: &CellName) -> Vec<Delete> {
        let name = self.names.cell(cell);
        let others = self.others.get(&*name).into_iter().flatten().filter_map(|object| {
            let kind = match object["kind"].as_str()? {
                "Service" => Kind::Service,
                "PodDisruptionBudget" => Kind::Budget,
                "ChatCell" => Kind::ChatCell,
                _ => return None,
            };
            Some(Delete { kind, name: name.clone(), uid: object["metadata"]["uid"].as_str()?.to_owned() })
        });
        delete(Kind::Set, name.clone(), &self.sets).into_iter().chain(others).collect()
    }

    /// The objects of forgotten cells that a late write of a deposed operator process has re-created.
    pub(in crate::cluster) fn strays(&self, is_known: impl Fn(&CellName) -> bool) -> Vec<Delete> {
        let others = self.others.values().flatten();
        let cells = others.filter_map(|object| object["metadata"]["labels"][CELL_LABEL].as_str()?.parse().ok());
        let forgotten: BTreeSet<CellName> = cells.filter(|cell| !is_known(cell)).collect();
        forgotten.iter().flat_map(|cell| self.of_cell(cell)).collect()
    }
}

fn delete(kind: Kind, name: String, all: &HashMap<&str, &ObjectMeta>) -> Option<Delete> {
    let metadata = all.get(&*name)?;
    let is_deleting = metadata.deletion_timestamp.is_some() && kind != Kind::LostPod;
    (!is_deleting).then(|| Delete { kind, name, uid: metadata.uid.clone().unwrap_or_default() })
}
