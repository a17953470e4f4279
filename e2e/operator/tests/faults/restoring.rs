//! Backups and restores. `operations.rs` repeats the restores with a fault at every call.

use cell_types::restore::StoreUse;
use cell_types::{Epoch, KeyRange};
use e2e_operator::api::has_condition;
use e2e_operator::text;
use serde_json::{Value, json};

use crate::lifecycle::{Operator, Step, with_paused_time};

const IN_CELLS: &str = r#"{"cells":2,"backup":{"store":"cells"}}"#;
const FROM_STORE: &str = r#"{"cells":2,"restore":{"store":"s3://bucket/old","secret":"store"}}"#;

/// The same cell is lost twice.
pub(crate) const OF_A_CELL: [Step; 3] = [Step::Spec(IN_CELLS), Step::Restore, Step::Recover];
pub(crate) const OF_A_CLUSTER: [Step; 1] = [Step::FromStore];

/// Reconciliations within which a loss is reported, or a restore is done.
const ROUNDS_MAX: usize = 200;

impl Operator {
    fn object(&self, kind: &str, name: &str) -> Value {
        self.server.state().kubernetes.api.get(kind, name).cloned().unwrap_or_default()
    }

    fn cluster_status(&self) -> Value {
        self.object("chatclusters", "demo")["status"].take()
    }

    /// The reason and the message of a condition.
    fn condition(&self, kind: &str) -> [String; 2] {
        let status = self.cluster_status();
        let condition = status["conditions"].as_array().into_iter().flatten().find(|one| one["type"] == kind);
        ["reason", "message"].map(|field| condition.map(|one| text(&one[field]).to_owned()).unwrap_or_default())
    }

    pub(crate) fn request(&self, field: &str, request: &Value) {
        let api = &mut self.server.state().kubernetes.api;
        api.change("chatcells", "demo-c1", |cell| cell["spec"][field] = request.clone());
    }

    /// The stores then have a note that alice was erased.
    fn note_erasure(&self) {
        let cells = &mut self.server.state().kubernetes.cells;
        (cells.noted_erasures, cells.erased) = (vec!["alice".parse().unwrap()], Vec::new());
    }

    /// Destroys the first volumes of c1.
    pub(crate) async fn lose(&mut self, volumes: u32) {
        for pod in (0..volumes).map(|ordinal| format!("demo-c1-{ordinal}")) {
            let claim = format!("data-{pod}");
            let uid = text(&self.object("persistentvolumeclaims", &claim)["metadata"]["uid"]).to_owned();
            let kubernetes = &mut self.server.state().kubernetes;
            kubernetes.cells.destroyed.insert(uid);
            kubernetes.api.remove("pods", &pod);
            kubernetes.api.remove("persistentvolumeclaims", &claim);
        }
        self.reconcile_times(4).await;
    }

    pub(crate) async fn restore_from_backup(&mut self) -> Result<(), String> {
        self.note_erasure();
        self.lose(3).await;
        self.order("restore", &from_backup()).await?;
        self.check_erasure()
    }

    pub(crate) async fn recover_from_replica(&mut self) -> Result<(), String> {
        self.lose(2).await;
        self.order("restore", &json!({ "cells": [{ "name": "c1", "from": "c1-2" }] })).await
    }

    /// Sends the request, and again only if it was refused. Each request may restore the cell once.
    async fn order(&mut self, field: &str, request: &Value) -> Result<(), String> {
        let eras = |operator: &Self| operator.server.state().kubernetes.cells.cells[&"c1".parse().unwrap()].eras.len();
        let (earlier, eras_before) = (self.cluster_status()["restore"]["era"].take(), eras(self));
        self.request(field, request);
        let mut requests = 1;
        for _ in 0..ROUNDS_MAX {
            Box::pin(self.reconcile()).await;
            let (cell, restore) = (self.object("chatcells", "demo-c1"), self.cluster_status()["restore"].take());
            let (is_removed, is_started) = (cell["spec"][field].is_null(), restore["era"] != earlier);
            if is_removed && is_started && restore["phase"] == "Done" {
                let times = eras(self) - eras_before;
                let is_right = (1..=requests).contains(&times);
                return if is_right { Ok(()) } else { Err(format!("{requests} requests restored c1 {times} times")) };
            }
            if is_removed && !is_started && cell["status"]["notRecovered"].is_string() {
                self.request(field, request);
                requests += 1;
            }
        }
        let cell = self.object("chatcells", "demo-c1");
        Err(format!("the restore is never done: {} {}", cell["status"], self.cluster_status()))
    }

    /// The store holds c1 and c4, so neither name follows from the spec.
    fn fill_store(&self) {
        let (low, high) = KeyRange::ALL.split(cell_types::PlacementKey::new(1 << 63)).unwrap();
        let stored = [("c1", low), ("c4", high)];
        let stored = stored.map(|(cell, range)| (cell.parse().unwrap(), [(range, Epoch::new(2))].into()));
        self.server.state().kubernetes.cells.other_store = stored.into();
        self.note_erasure();
        self.create_secret();
    }

    pub(crate) async fn restore_from_store(&mut self) -> Result<(), String> {
        self.fill_store();
        self.apply_spec(FROM_STORE);
        self.settle().await?;
        let restore = self.cluster_status()["restore"].take();
        if restore["phase"] != "Done" || restore["cells"] != json!(["c1", "c4"]) {
            return Err(format!("the cluster is not restored: {restore}"));
        }
        self.check_erasure()
    }

    fn check_erasure(&self) -> Result<(), String> {
        let is_repeated = self.server.state().kubernetes.cells.erased.iter().any(|user| user.as_str() == "alice");
        if is_repeated { Ok(()) } else { Err("the restore is done, and an erasure was not repeated".to_owned()) }
    }

    fn create_secret(&self) {
        // 64 zeros in Base64.
        let secret = json!({ "data": { "backup.key": "MDAw".repeat(21) + "MA==" } });
        self.server.state().kubernetes.api.put("secrets", "store", secret);
    }

    /// The UIDs of the pods with this prefix. A UID changes when its pod is replaced.
    fn pod_uids(&self, prefix: &str) -> Vec<Value> {
        let state = self.server.state();
        state.kubernetes.api.named("pods", prefix).map(|(_, pod)| pod["metadata"]["uid"].clone()).collect()
    }
}

pub(crate) fn from_backup() -> Value {
    json!({ "cells": [{ "name": "c1", "from": "backup" }] })
}

#[test]
fn a_restore_leaves_the_healthy_cell_running_and_stays_in_the_status() {
    with_paused_time(async {
        let mut operator = Operator::settled(IN_CELLS).await;
        assert!(has_condition(&operator.object("chatclusters", "demo"), "BackedUp", "True"));
        assert_eq!(operator.cluster_status()["members"][1]["backup"]["storedUntil"], "1970-01-01T00:00:01.000Z");
        let healthy = operator.pod_uids("demo-c0-");

        operator.restore_from_backup().await.unwrap();
        operator.settle().await.unwrap();
        assert_eq!(operator.pod_uids("demo-c0-"), healthy);
        let restore = operator.cluster_status()["restore"].take();
        assert_eq!(restore["restoredUntil"], json!({ "c1": "1970-01-01T00:00:01.000Z" }));
        assert_eq!(operator.object("chatcells", "demo-c1")["status"]["incarnation"], restore["era"]);
    });
}

#[test]
fn a_refusal_and_a_dry_run_are_reported_and_never_carried_out() {
    with_paused_time(async {
        let mut operator = Operator::settled(IN_CELLS).await;
        let state = operator.object("configmaps", "demo-cells");
        operator.request("restore", &from_backup());
        operator.reconcile_times(2).await;
        assert!(text(&operator.object("chatcells", "demo-c1")["status"]["notRecovered"]).contains("c1"));

        operator.lose(3).await;
        let mut dry_run = from_backup();
        dry_run["dryRun"] = json!(true);
        operator.request("restore", &dry_run);
        operator.reconcile_times(20).await;
        let cell = operator.object("chatcells", "demo-c1");
        assert!(text(&cell["status"]["request"]["report"]).contains("c1"), "{cell}");
        assert_eq!(operator.object("configmaps", "demo-cells"), state);
    });
}

#[test]
fn no_pod_restarts_while_the_secret_is_missing() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        let (pods, mut keys) = (operator.pod_uids(""), operator.object("secrets", "demo-keys")["data"].take());
        operator.apply_spec(r#"{"cells":1,"backup":{"store":"s3://bucket/chat","secret":"store"}}"#);
        operator.reconcile_times(20).await;
        let expected = ["BackupSecretUnusable", "the Secret store of spec.backup.secret does not exist"];
        assert_eq!(operator.condition("Blocked"), expected);
        assert_eq!(operator.pod_uids(""), pods);

        operator.create_secret();
        operator.settle().await.unwrap();
        assert_eq!(operator.condition("BackedUp")[0], "Current");
        let now = operator.object("secrets", "demo-keys")["data"].take();
        assert!(now["backup-uid"].is_string());
        keys["backup-settings.json"] = now["backup-settings.json"].clone();
        assert_eq!(now, keys);
    });
}

#[test]
fn spec_restore_blocks_a_cluster_that_was_bootstrapped() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":2}"#).await;
        let pods = operator.pod_uids("");
        operator.apply_spec(FROM_STORE);
        operator.reconcile_times(20).await;
        assert_eq!(["Blocked", "Ready"].map(|kind| operator.condition(kind)[0].clone()), ["RestoreNotFollowed"; 2]);
        assert_eq!((operator.pod_uids(""), operator.cluster_status()["restore"].take()), (pods, Value::Null));
        operator.apply_spec(r#"{"cells":2}"#);
        operator.settle().await.unwrap();
    });
}

#[test]
fn a_cluster_whose_store_holds_a_backup_waits_for_spec_restore() {
    with_paused_time(async {
        let mut operator = Operator::start(&Default::default());
        operator.fill_store();
        operator.server.state().kubernetes.cells.store_use = StoreUse::Occupied("demo".parse().unwrap());
        let store = json!({ "store": "s3://bucket/old", "secret": "store" });
        operator.apply_spec(&json!({ "cells": 2, "backup": store }).to_string());
        operator.reconcile_times(30).await;
        let [reason, message] = operator.condition("Blocked");
        assert!(reason == "StoreHoldsBackup" && message.contains("spec.restore"), "{reason}: {message}");
        assert_eq!(operator.server.state().kubernetes.cells.active(), 0);

        operator.apply_spec(&json!({ "cells": 2, "backup": store, "restore": store }).to_string());
        operator.settle().await.unwrap();
        assert_eq!(operator.cluster_status()["restore"]["cells"], json!(["c1", "c4"]));
    });
}

#[test]
fn a_restored_cluster_takes_the_settings_that_its_spec_omits() {
    with_paused_time(async {
        let mut operator = Operator::start(&Default::default());
        operator.fill_store();
        let spec = json!({
            "image": "original",
            "permissions": { "createGroups": false },
            "api": { "enabled": true },
            "authoritiesConfigMap": "authorities",
        });
        let key = json!({ "name": "backend", "sha256": "0".repeat(64), "scopes": ["write"], "created": 1 });
        let settings = json!({ "spec": spec, "secrets": { "the token key": "other" }, "apiKeys": { "keys": [key] } });
        operator.server.state().kubernetes.cells.other_settings = Some(settings.to_string());
        operator.apply_spec(FROM_STORE);
        operator.reconcile_times(30).await;
        let [_, message] = operator.condition("Blocked");
        assert!(message.contains("the ConfigMap authorities"), "{message}");
        assert_eq!(operator.server.state().kubernetes.cells.active(), 0);

        operator.server.state().kubernetes.api.put("configmaps", "authorities", json!({}));
        operator.settle().await.unwrap();
        let spec = operator.object("chatclusters", "demo")["spec"].take();
        assert_eq!((&spec["permissions"], &spec["image"]), (&json!({ "createGroups": false }), &Value::Null));
        assert!(operator.object("secrets", "demo-api-keys")["data"].is_object());
        let restore = operator.cluster_status()["restore"].take();
        assert!(text(&restore["message"]).contains("differs from the original"), "{restore}");
    });
}

#[test]
fn a_store_that_cannot_be_read_blocks_a_new_cluster() {
    with_paused_time(async {
        let mut operator = Operator::start(&Default::default());
        operator.create_secret();
        operator.apply_spec(FROM_STORE);
        operator.reconcile_times(20).await;
        let [reason, message] = operator.condition("Blocked");
        assert!(reason == "RestoreFailed" && message.contains("cluster.json"), "{reason}: {message}");
        assert_eq!(operator.server.state().kubernetes.cells.active(), 0);
    });
}
