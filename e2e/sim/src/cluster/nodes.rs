//! The Kubernetes nodes, and the administrative actions on them. Each pod runs on the simulated machine of the same
//! name.

use std::sync::Arc;
use std::time::Duration;

use cell_types::ReplicaName;
use e2e_operator::controllers::{self, is_deleting};
use e2e_operator::text;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::operator::{self, Operator};
use super::planner::shut_down;
use super::{CLUSTER, Cluster, POLL_INTERVAL, Replica};
use crate::network::Slot;
use crate::plan::{AdminAction, AdminActionKind};
use crate::trace;

/// The interval between syncs of the controllers and nodes.
const SYNC_INTERVAL: Duration = Duration::from_millis(200);

/// The replica that disruptions target. Its cell exists for the whole run.
const VICTIM: Slot = Slot { cell: 0, number: 1 };

/// A disruption is skipped if the cell does not become healthy within this time, because it would affect a second
/// replica.
const HEALTHY_WITHIN: Duration = Duration::from_secs(60);

fn pod_of(slot: Slot) -> String {
    format!("{CLUSTER}-{slot}")
}

fn claim_of(slot: Slot) -> String {
    format!("data-{CLUSTER}-{slot}")
}

fn uid(object: &Value) -> String {
    text(&object["metadata"]["uid"]).to_owned()
}

impl Cluster {
    /// Starts Kubernetes and the operator.
    pub(super) fn start_kubernetes(&self, operator: &Operator) {
        tokio::spawn(self.clone().run_pods(operator.clone()));
        self.restart_operator(operator);
    }

    async fn run_pods(self, operator: Operator) {
        loop {
            {
                let api = &mut operator.inner().api;
                api.now = operator::now().to_string();
                controllers::reconcile(api);
            }
            self.replicas().for_each(|machine| self.sync_node(machine, &operator));
            let ready = self.replicas().filter(|machine| machine.is_voter()).map(|machine| machine.slot);
            self.network.balance(ready.collect());
            operator.sync();
            sleep(SYNC_INTERVAL).await;
        }
    }

    /// Performs an administrative action at its planned time.
    pub(super) async fn run_admin_action(self, operator: Operator, action: AdminAction, began: Instant) {
        sleep_until(began + Duration::from_millis(action.at_ms)).await;
        let victim = &self.cells[0].replicas
            [usize::try_from(VICTIM.number).unwrap_or_default().min(self.cells[0].replicas.len() - 1)];
        match action.what {
            AdminActionKind::Upgrade => operator.set("image", json!(format!("image-of-{}", action.at_ms))),
            AdminActionKind::RestartOperator => self.restart_operator(&operator),
            AdminActionKind::Move => {
                let spec = json!({ "cluster": CLUSTER, "range": "0-1000000000000000", "to": "c0", "state": "Go" });
                let object = json!({ "apiVersion": "chatcells.dev/v1alpha1", "kind": "RangeMove", "spec": spec });
                operator.inner().api.put("rangemoves", &format!("wanted-{}", action.at_ms), object);
            }
            AdminActionKind::Drain | AdminActionKind::LoseNode | AdminActionKind::LoseVolume => {
                let is_healthy = timeout(HEALTHY_WITHIN, async {
                    while !self.cells[0].can_spare(victim) || !victim.is_voter() {
                        sleep(POLL_INTERVAL).await;
                    }
                });
                if is_healthy.await.is_ok() {
                    disrupt(victim, &operator, action.what);
                }
            }
        }
        trace::log(|| format!("ERRAND  {:?}", action.what));
        operator.inner().pending_actions -= 1;
    }

    /// Acts as the kubelet of one machine.
    fn sync_node(&self, machine: &Arc<Replica>, operator: &Operator) {
        let mut inner = operator.inner();
        let slot = machine.slot;
        if machine.is_decommissioned() {
            inner.decommissioned.insert(slot.cell);
        } else if machine.is_voter() {
            inner.bootstrapped.insert(slot.cell);
        }
        let pod = inner.api.get("pods", &pod_of(slot)).cloned();
        let claim = inner.api.get("persistentvolumeclaims", &claim_of(slot)).map(uid);
        let runs = inner.pods.get(&slot).cloned();
        if runs.is_some() && runs != pod.as_ref().map(uid) {
            // The pod was force-deleted.
            inner.pods.remove(&slot);
            machine.hold();
        }
        if claim.is_none() || inner.claims.get(&slot) != claim.as_ref() {
            if inner.claims.remove(&slot).is_some() {
                trace::log(|| format!("the volume of {slot} is gone"));
                machine.disk.wipe();
                machine.set_volume_deleting(false);
                if !inner.lost.remove(&slot)
                    && inner.bootstrapped.contains(&slot.cell)
                    && !inner.decommissioned.contains(&slot.cell)
                {
                    self.checks
                        .report("volumes are kept", format!("the volume of {slot} was deleted, and its cell needs it"));
                }
            }
            inner.claims.extend(claim.map(|claim| (slot, claim)));
        }
        let Some(pod) = pod.filter(|pod| pod["status"]["unheard"] != true) else { return };
        if is_deleting(&pod) {
            if pod["status"]["ending"] != true {
                inner.api.change("pods", &pod_of(slot), |pod| pod["status"]["ending"] = json!(true));
                tokio::spawn(terminate_pod(machine.clone(), operator.clone(), uid(&pod)));
            }
        } else if pod["status"].is_null() {
            inner.addresses += 1;
            let address = format!("10.0.{}.{}", inner.addresses / 250, inner.addresses % 250);
            inner.api.change("pods", &pod_of(slot), |pod| pod["status"] = json!({ "podIP": address }));
            inner.pods.insert(slot, uid(&pod));
            let seeds = inner
                .api
                .get("configmaps", &format!("{CLUSTER}-cells"))
                .map(|map| text(&map["data"]["seeds"]).to_owned());
            machine.set_seeds(neighbours(slot, &seeds.unwrap_or_default()));
            machine.release();
        } else {
            let ready = json!([{ "type": "Ready", "status": if machine.is_voter() { "True" } else { "False" } }]);
            if pod["status"]["conditions"] != ready {
                inner.api.change("pods", &pod_of(slot), |pod| pod["status"]["conditions"] = ready);
            }
        }
    }
}

fn disrupt(victim: &Arc<Replica>, operator: &Operator, kind: AdminActionKind) {
    let mut inner = operator.inner();
    let (pod, claim) = (pod_of(victim.slot), claim_of(victim.slot));
    if kind != AdminActionKind::Drain {
        victim.note_damage();
        victim.set_volume_deleting(kind == AdminActionKind::LoseVolume);
        inner.lost.insert(victim.slot);
    }
    match kind {
        AdminActionKind::LoseNode => {
            inner.api.change("pods", &pod, |pod| pod["status"] = json!({ "unheard": true }));
            if inner.pods.remove(&victim.slot).is_some() {
                victim.hold_without_power();
            }
            victim.disk.wipe();
        }
        AdminActionKind::LoseVolume => inner.api.mark_deleted("persistentvolumeclaims", &claim),
        _ => {}
    }
    inner.api.mark_deleted("pods", &pod);
}

/// The replicas of other cells among a process's seed addresses.
fn neighbours(slot: Slot, seeds: &str) -> Vec<ReplicaName> {
    let names = seeds.split(',').filter_map(|seed| seed.split_once('=')?.0.parse::<ReplicaName>().ok());
    names.filter(|name| name.cell() != slot.name().cell()).collect()
}

/// Shuts a pod's process down gracefully, and then removes the pod.
async fn terminate_pod(machine: Arc<Replica>, operator: Operator, pod: String) {
    let slot = machine.slot;
    if operator.inner().pods.get(&slot) == Some(&pod) {
        shut_down(&machine).await;
    }
    let mut inner = operator.inner();
    if inner.pods.get(&slot) == Some(&pod) {
        inner.pods.remove(&slot);
        machine.hold();
    }
    if inner.api.get("pods", &pod_of(slot)).map(uid) == Some(pod) {
        inner.api.remove("pods", &pod_of(slot));
    }
}
