//! The TLS files that each replica has loaded from the keys Secret, and who can connect to whom with them.

use std::collections::{BTreeMap, BTreeSet};

use base64::prelude::{BASE64_STANDARD, Engine};
use cell_admin::keys::{TLS_CA, TLS_CERTIFICATE, TLS_FILES, TLS_MODE};
use cell_admin::tls::{Mode, Tls, validity};
use cell_types::status::fingerprint;
use cell_types::{LoadedKeys, Timestamp};
use e2e_operator::cells::PREVIOUS_IMAGE;
use e2e_operator::{Api, text};
use serde_json::Value;

use crate::lifecycle::NOW;

#[derive(Clone, Default)]
pub(crate) struct Mounts {
    /// By pod name. A pod with [`PREVIOUS_IMAGE`] loads nothing.
    pods: BTreeMap<String, Mount>,
    /// Pods whose kubelet refreshes nothing for now.
    pub(crate) frozen: BTreeSet<String>,
}

#[derive(Clone)]
struct Mount {
    /// The pod's UID and annotations when its kubelet last wrote the files.
    written_for: [Value; 2],
    files: Files,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Files(BTreeMap<&'static str, Vec<u8>>);

impl Mounts {
    /// Kubelets write the files when a pod starts or is annotated. Returns a description of a split, if there is one.
    pub(crate) fn refresh(&mut self, api: &Api) -> Option<String> {
        let has_support = |pod: &Value| text(&pod["spec"]["containers"][0]["image"]) != PREVIOUS_IMAGE;
        let running =
            api.named("pods", "demo-").filter(|(_, pod)| !pod["status"]["podIP"].is_null() && has_support(pod));
        let mut before = std::mem::take(&mut self.pods);
        for (name, pod) in running {
            let written_for = ["uid", "annotations"].map(|field| pod["metadata"][field].clone());
            let kept = before.remove(name).filter(|old| old.written_for == written_for || self.frozen.contains(name));
            self.pods.insert(name.clone(), kept.unwrap_or_else(|| Mount { written_for, files: Files::of(api) }));
        }
        let used: BTreeSet<&Files> = self.pods.values().map(|mount| &mount.files).collect();
        let is_split = used.iter().any(|one| used.iter().any(|other| one != other && !one.is_accepted_by(other)));
        is_split.then(|| "two replicas cannot connect with their TLS files".to_owned())
    }

    /// The loaded keys that a replica reports.
    pub(crate) fn loaded(&self, pod: &str) -> Option<LoadedKeys> {
        let files = self.pods.get(pod)?.files.0.iter().map(|(name, bytes)| ((*name).to_owned(), fingerprint(bytes)));
        Some(LoadedKeys { files: files.collect(), ..LoadedKeys::default() })
    }

    pub(crate) fn mode(&self, pod: &str) -> Mode {
        self.pods.get(pod).map_or(Mode::Off, |mount| mount.files.mode())
    }

    /// Whether a client gets through to a pod, judged by modes and expiry.
    pub(crate) fn admits(&self, pod: &str, client: &Tls) -> bool {
        match (client.mode(), self.mode(pod)) {
            (Mode::Off, mode) | (mode, Mode::Off) => mode != Mode::Require,
            _ => client.expires() >= Some(now_s()) && !self.pods[pod].files.has_expired(),
        }
    }
}

impl Files {
    fn of(api: &Api) -> Self {
        let file = |name: &'static str| {
            Some((name, BASE64_STANDARD.decode(api.get("secrets", "demo-keys")?["data"][name].as_str()?).unwrap()))
        };
        Self(TLS_FILES.into_iter().filter_map(file).collect())
    }

    fn mode(&self) -> Mode {
        self.0.get(TLS_MODE).map_or(Mode::Off, |mode| String::from_utf8_lossy(mode).parse().unwrap())
    }

    fn has_expired(&self) -> bool {
        *validity(&self.0[TLS_CERTIFICATE]).unwrap().end() < now_s()
    }

    /// An expired certificate counts as accepted, because the operator cannot do better than to replace it.
    fn is_accepted_by(&self, other: &Self) -> bool {
        match (self.mode(), other.mode()) {
            (Mode::Off, mode) | (mode, Mode::Off) => mode != Mode::Require,
            _ if self.has_expired() || other.has_expired() => true,
            _ => {
                let tls =
                    Tls::from_files(|name| if name == TLS_CA { other } else { self }.0.get(name).map(Vec::as_slice));
                tls.and_then(|tls| tls.verify(Timestamp::from_millis(now_s() * 1_000))).is_ok()
            }
        }
    }
}

fn now_s() -> u64 {
    NOW.get().as_second().unsigned_abs()
}
