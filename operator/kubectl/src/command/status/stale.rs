//! Detects a status that no operator keeps current.
//!
//! The operator's Lease shows within seconds that no operator runs. The heartbeat in the status shows within minutes
//! that a running one does not reconcile this cluster, and it is all that a user who may not read the Lease has.

use std::time::Duration;

use crds::ChatClusterObject;
use crds::status::{HEARTBEAT_PERIOD_S, Heartbeat};
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::jiff::Timestamp;
use kube::Api;
use tokio::time::{Instant, sleep};

use crate::cluster_handle::ClusterHandle;

/// The margin covers a busy operator and a clock that is slightly off.
const HEARTBEAT_AGE_MAX_S: i64 = HEARTBEAT_PERIOD_S + 120;

/// A Lease that seems older than this is watched for a renewal, because the two clocks may differ.
const LEASE_AGE_MAX_S: i64 = 4;

/// Three renewals. Together with [`LEASE_AGE_MAX_S`], this is longer than a standby operator needs to take over.
const LEASE_WATCHED_FOR: Duration = Duration::from_secs(3);

const LEASE_READ_EVERY: Duration = Duration::from_millis(500);

/// What the Lease shows of the operator.
#[derive(Debug, Clone, Copy)]
enum Operator {
    /// The operator has just renewed the Lease, at this time by the cluster's clock.
    Running(Timestamp),
    /// No operator is running. Holds the time of the last renewal, if the Lease has one.
    NotRunning(Option<Timestamp>),
    /// The Lease is not named, or cannot be read.
    Unknown,
}

/// Why the status is stale. None if it is current, or if the operator or CRD is too old to have a heartbeat.
pub(super) async fn reason(handle: &ClusterHandle, cluster: &ChatClusterObject) -> Option<String> {
    let status = cluster.status.as_ref()?;
    let heartbeat = status.heartbeat.as_ref().filter(|heartbeat| heartbeat.operator_term == status.operator_term)?;
    let operator = match heartbeat.lease.as_deref().and_then(|lease| lease.split_once('/')) {
        // Most users may not read the operator's namespace. The heartbeat then decides alone.
        Some((namespace, name)) => {
            watch(&Api::namespaced(handle.client.clone(), namespace), name).await.unwrap_or(Operator::Unknown)
        }
        None => Operator::Unknown,
    };
    evaluate(heartbeat, operator, Timestamp::now())
}

async fn watch(leases: &Api<Lease>, name: &str) -> kube::Result<Operator> {
    let deadline = Instant::now() + LEASE_WATCHED_FOR;
    let mut first = None;
    loop {
        let Some(lease) = leases.get_opt(name).await?.and_then(|lease| lease.spec) else {
            return Ok(Operator::NotRunning(None));
        };
        let renewed = lease.renew_time.map(|time| time.0);
        let has_changed = *first.get_or_insert(renewed) != renewed;
        let is_held = lease.holder_identity.is_some_and(|holder| !holder.is_empty());
        let is_recent = |time: &Timestamp| Timestamp::now().duration_since(*time).as_secs().abs() < LEASE_AGE_MAX_S;
        if let Some(time) = renewed.filter(|time| is_held && (has_changed || is_recent(time))) {
            return Ok(Operator::Running(time));
        }
        if Instant::now() >= deadline {
            return Ok(Operator::NotRunning(renewed));
        }
        sleep(LEASE_READ_EVERY).await;
    }
}

fn evaluate(heartbeat: &Heartbeat, operator: Operator, now: Timestamp) -> Option<String> {
    let (written, lease) = (heartbeat.time.0, heartbeat.lease.as_deref().unwrap_or_default());
    let is_old = |now: Timestamp| now.duration_since(written).as_secs() > HEARTBEAT_AGE_MAX_S;
    match operator {
        Operator::NotRunning(Some(renewed)) => {
            Some(format!("no operator is running: its Lease {lease} was last renewed at {renewed:.0}"))
        }
        Operator::NotRunning(None) => Some(format!("no operator is running: nothing holds its Lease {lease}")),
        Operator::Running(now) => is_old(now).then(|| {
            format!("the operator is running, but has not updated the status since {written:.0}; check its log")
        }),
        Operator::Unknown => is_old(now)
            .then(|| format!("the operator has not updated the status since {written:.0}; check that it is running")),
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

    use super::*;

    fn minute(minutes: i64) -> Timestamp {
        Timestamp::from_second(minutes * 60).unwrap()
    }

    fn verdict(operator: Operator, now: i64) -> Option<String> {
        let heartbeat = Heartbeat { time: Time(minute(0)), lease: Some("ops/leader".into()), operator_term: None };
        evaluate(&heartbeat, operator, minute(now))
    }

    #[test]
    fn a_fresh_heartbeat_is_stale_once_the_operator_is_gone() {
        let expected = "no operator is running: its Lease ops/leader was last renewed at 1970-01-01T00:01:00Z";
        assert_eq!(verdict(Operator::NotRunning(Some(minute(1))), 1).unwrap(), expected);
    }

    #[test]
    fn a_running_operator_is_judged_by_its_own_clock() {
        assert_eq!(verdict(Operator::Running(minute(6)), 60), None);
        assert!(verdict(Operator::Running(minute(8)), 0).unwrap().contains("is running, but"));
    }

    #[test]
    fn without_the_lease_the_heartbeat_decides() {
        assert_eq!(verdict(Operator::Unknown, 6), None);
        assert!(verdict(Operator::Unknown, 8).unwrap().contains("since 1970-01-01T00:00:00Z"));
    }
}
