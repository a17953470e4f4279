//! Binds a volume to what a copy does not preserve: the identity of its files and, on Kubernetes, the UID of its PVC.
//!
//! A copy lacks the votes and entries that the original acknowledged later, and its contents cannot reveal that.

use std::io;

use serde::{Deserialize, Serialize};

use super::{ENTRIES_FILE, LOG_FILE};
use crate::Options;
use crate::seams::{FileIdentity, Volume};
use crate::status::Provenance;

/// The row `binding` of `log.redb`. Unknown fields are never compared.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Binding {
    files: Option<FileIdentity>,
    cluster_uid: Option<u128>,
    /// The UID of the PVC, as the operator reported it.
    pub(crate) pvc: Option<String>,
    /// The pod to which the operator reported the PVC.
    pub(crate) pod: Option<String>,
}

impl Binding {
    /// Reads the volume's current binding. Blocks.
    pub(crate) fn present(volume: &dyn Volume, options: &Options) -> io::Result<Self> {
        let files = volume.file_identity(&[LOG_FILE, ENTRIES_FILE])?;
        Ok(Self { files, cluster_uid: options.cluster_uid, pvc: None, pod: options.pod.clone() })
    }

    pub(crate) fn provenance(&self, present: &Self) -> Provenance {
        let files = self.files.as_ref().zip(present.files.as_ref());
        if self.cluster_uid.zip(present.cluster_uid).is_some_and(|(stored, present)| stored != present) {
            return Provenance::Foreign;
        }
        if files.is_some_and(|(stored, present)| !creation_times(stored).eq(creation_times(present))) {
            return Provenance::Copy;
        }
        match (&self.pvc, &present.pvc) {
            // This check is skipped for a PVC, because the kubelet changes owners and labels when it mounts one.
            (None, _) if files.is_some_and(|(stored, present)| stored.touched != present.touched) => Provenance::Copy,
            (Some(stored), Some(present)) if stored != present => Provenance::Copy,
            (Some(_), None) if self.pod.is_none() || self.pod != present.pod => Provenance::Unverified,
            _ => Provenance::Original,
        }
    }

    /// The binding to store next. The earlier PVC is kept until the operator has reported one to this pod.
    pub(crate) fn updated(self, present: &Self) -> Self {
        let cluster_uid = present.cluster_uid.or(self.cluster_uid);
        let (pvc, pod) =
            if present.pvc.is_some() { (present.pvc.clone(), present.pod.clone()) } else { (self.pvc, self.pod) };
        Self { files: present.files.clone(), cluster_uid, pvc, pod }
    }
}

/// Without the inode numbers, which some file systems reassign at each mount.
fn creation_times(files: &FileIdentity) -> impl Iterator<Item = &str> {
    files.created.split(' ').map(|file| file.rsplit_once('@').map_or(file, |(_, time)| time))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn binding(created: &str, touched: &str, pvc: Option<&str>, pod: &str) -> Binding {
        let files = Some(FileIdentity { created: created.to_owned(), touched: touched.to_owned() });
        Binding { files, cluster_uid: Some(1), pvc: pvc.map(str::to_owned), pod: Some(pod.to_owned()) }
    }

    #[test]
    fn a_folder_is_bound_to_its_files_and_its_cluster() {
        let stored = binding("a", "1", None, "host");

        assert_eq!(Binding::default().provenance(&stored), Provenance::Original);
        assert_eq!(stored.provenance(&binding("a", "1", None, "other host")), Provenance::Original);
        assert_eq!(stored.provenance(&binding("b", "1", None, "host")), Provenance::Copy);
        assert_eq!(stored.provenance(&binding("a", "2", None, "host")), Provenance::Copy);
        assert_eq!(stored.provenance(&Binding { cluster_uid: Some(2), ..stored.clone() }), Provenance::Foreign);
    }

    #[test]
    fn inode_numbers_may_change_at_each_mount() {
        let stored = binding("1@500 2@0", "1", Some("pvc"), "pod");

        assert_eq!(stored.provenance(&binding("8@500 9@0", "2", Some("pvc"), "new pod")), Provenance::Original);
        assert_eq!(stored.provenance(&binding("1@600 2@0", "2", Some("pvc"), "new pod")), Provenance::Copy);
    }

    #[test]
    fn a_new_pod_needs_the_uid_of_its_pvc() {
        let stored = binding("a", "1", Some("pvc"), "pod");

        assert_eq!(stored.provenance(&binding("a", "2", None, "pod")), Provenance::Original);
        assert_eq!(stored.provenance(&binding("a", "1", None, "new pod")), Provenance::Unverified);
        assert_eq!(stored.provenance(&binding("a", "2", Some("pvc"), "new pod")), Provenance::Original);
        assert_eq!(stored.provenance(&binding("a", "1", Some("snapshot"), "new pod")), Provenance::Copy);
    }

    #[test]
    fn a_pod_is_recorded_only_with_the_pvc_that_was_reported_to_it() {
        let (stored, new_pod) = (binding("a", "1", Some("pvc"), "pod"), binding("a", "1", None, "new pod"));

        assert_eq!(stored.updated(&new_pod).provenance(&new_pod), Provenance::Unverified);
    }
}
