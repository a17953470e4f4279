//! Chat load in a pod. It connects to the gateway Service like any client, and checks every guarantee about messages.

use std::sync::Mutex;
use std::time::Duration;

use anyhow::{Context, ensure};
use e2e_load::measure::{Gap, StallProbe, longest_without_stalls, stalled_ms};
use serde_json::{Value, json};

use crate::{Cluster, report, until};

/// The timeout for deliveries in flight and for reading the histories.
const TAIL_MAX: Duration = Duration::from_secs(90);

/// Longer than any scenario. A load that stops by itself has missed part of the scenario, and fails the test.
const SECONDS_MAX: u64 = 900;

/// Periods without any ack are reported from this length on, so that they can be compared with the cluster's events.
const GAP_REPORTED_MS: u64 = 500;

/// A running or finished load.
pub struct Load<'a> {
    cluster: &'a Cluster,
    pod: String,
    probe: StallProbe,
}

/// The results of a load.
#[derive(Debug)]
pub struct Outcome {
    pub acked: u64,
    /// Commands that were answered with an error.
    pub refused: u64,
    /// The longest time in which no send at all was acked, excluding stalls of the machine.
    pub longest_gap: Duration,
    /// The longest time that one sender waited.
    pub sender_gap: Duration,
    /// The longest total stall of the machine during one long wait.
    pub stalled: Duration,
    pub failed_connects: u64,
    /// The longest time from the end of a device's session to its next session.
    pub longest_reconnect: Duration,
}

impl<'a> Load<'a> {
    /// Starts 200 messages a second between 20 users, until [`Self::finish`]. Returns when messages flow.
    ///
    /// # Errors
    /// If the pod does not start.
    pub async fn start(cluster: &'a Cluster, name: &str) -> anyhow::Result<Self> {
        Self::on(cluster, "demo", name).await
    }

    /// Like [`Self::start`], on this `ChatCluster`.
    ///
    /// # Errors
    /// If the pod does not start.
    pub async fn on(cluster: &'a Cluster, chat: &str, name: &str) -> anyhow::Result<Self> {
        let gateway = cluster.get(&format!("service {chat}")).await?;
        let address = gateway["spec"]["clusterIP"].as_str().context("the gateway has an address")?;
        let address = if address.contains(':') { &format!("[{address}]") } else { address };
        Self::through(cluster, chat, name, &format!("{address}:{}", gateway["spec"]["ports"][0]["port"])).await
    }

    /// Like [`Self::on`], through `address`, which is the `host:port` of a proxy.
    ///
    /// # Errors
    /// If the pod does not start.
    pub async fn through(cluster: &'a Cluster, chat: &str, name: &str, address: &str) -> anyhow::Result<Self> {
        let name = unique_name(name);
        let pod = format!("load-{name}");
        let arguments = format!(
            "chat --run {name} --url {address} --token-key /keys/token-key --pairs 10 --both --rate 200 --seconds {SECONDS_MAX} --json"
        );
        let manifest = json!({
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": { "name": pod },
            "spec": {
                "restartPolicy": "Never",
                "automountServiceAccountToken": false,
                // Tests never kill this node.
                "nodeSelector": { "kubernetes.io/hostname": "n1" },
                "tolerations": [{ "operator": "Exists" }],
                "securityContext": {
                    "runAsNonRoot": true, "runAsUser": 65532, "fsGroup": 65532, "seccompProfile": { "type": "RuntimeDefault" },
                },
                "containers": [{
                    "name": "load",
                    "image": "docker.io/chatcells/load:test",
                    "imagePullPolicy": "Never",
                    "args": arguments.split(' ').collect::<Vec<_>>(),
                    "securityContext": { "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"] } },
                    "volumeMounts": [{ "name": "keys", "mountPath": "/keys" }],
                }],
                "volumes": [{ "name": "keys", "secret": { "secretName": format!("{chat}-keys") } }],
            },
        });
        cluster.kubectl_with("apply -f -", &manifest.to_string()).await?;
        let load = Self { cluster, pod, probe: StallProbe::start()? };
        until(&format!("{} chats", load.pod), Duration::from_secs(90), async || {
            Ok(load.logs().await?.lines().any(|line| line.contains("acked") && !line.contains("acked       0/s")))
        })
        .await?;
        Ok(load)
    }

    async fn logs(&self) -> anyhow::Result<String> {
        self.cluster.kubectl(&format!("logs {}", self.pod)).await
    }

    /// Stops sending, and waits until everything is delivered and checked.
    ///
    /// # Errors
    /// If a guarantee was violated. The error includes the checker's findings.
    pub async fn finish(self) -> anyhow::Result<Outcome> {
        self.cluster.control("container-kill", &[self.cluster.namespace(), &self.pod, "load", "SIGINT"]).await?;
        let get = format!("pod {}", self.pod);
        until(&format!("{} has ended", self.pod), TAIL_MAX, async || {
            let phase = self.cluster.get(&get).await?["status"]["phase"].clone();
            Ok(phase == "Succeeded" || phase == "Failed")
        })
        .await?;
        let logs = self.logs().await?;
        let phase = self.cluster.get(&get).await?["status"]["phase"].clone();
        let summary = summary(&logs).with_context(|| format!("{} said no result:\n{logs}", self.pod))?;
        ensure!(phase == "Succeeded", "{} found broken promises: {}", self.pod, summary["violations"]);
        ensure!(summary["unanswered"] == 0, "{}: sends were never answered: {}", self.pod, summary["unanswered"]);
        let milliseconds = |value: &Value| Duration::from_secs_f64(value.as_f64().unwrap_or(f64::MAX) / 1000.0);
        let gaps: Vec<Gap> = serde_json::from_value(summary["gaps"].clone()).context("the result has no gaps")?;
        let waits: Vec<Gap> =
            serde_json::from_value(summary["long_waits"].clone()).context("the result has no waits")?;
        let stalls = self.probe.finish()?;
        let (errors, total) = (&summary["errors"], &summary["total"]);
        let outcome = Outcome {
            acked: total["acked"].as_u64().unwrap_or_default(),
            refused: errors.as_object().into_iter().flatten().filter_map(|(_, count)| count.as_u64()).sum(),
            longest_gap: longest_without_stalls(&gaps, &stalls),
            sender_gap: milliseconds(&summary["sender_gap_max_ms"]),
            stalled: Duration::from_millis(waits.iter().map(|wait| stalled_ms(*wait, &stalls)).max().unwrap_or(0)),
            failed_connects: total["connect_failures"].as_u64().unwrap_or_default(),
            longest_reconnect: milliseconds(&summary["lost_to_live"]["max_ms"]),
        };
        report(format!("{}: {outcome:?}, errors {errors}, {} silent", self.pod, total["timeouts"]));
        for (who, gaps) in [("all", &gaps), ("some", &waits)] {
            for gap in gaps.iter().filter(|gap| gap.length_ms >= GAP_REPORTED_MS) {
                let stalled = stalled_ms(*gap, &stalls);
                report(format!("{}: {who} waited, {gap:?}; the machine stood still for {stalled} ms of it", self.pod));
            }
        }
        ensure!(outcome.acked > 0, "{} sent nothing", self.pod);
        self.cluster.kubectl(&format!("delete pod {} --wait=false", self.pod)).await?;
        Ok(outcome)
    }
}

/// Extracts the result from a load's log. Progress is written to another pipe, so its last lines may appear inside or
/// after the result.
fn summary(logs: &str) -> Option<Value> {
    let result: String =
        logs.lines().skip_while(|line| *line != "{").filter(|line| !line.contains(" s  sent ")).collect();
    serde_json::Deserializer::from_str(&result).into_iter().next()?.ok()
}

/// The name, with a number appended if an earlier load used it. Users are named after their load, and scenarios rely on
/// the ranges that they fall into.
fn unique_name(name: &str) -> String {
    static USED: Mutex<Vec<String>> = Mutex::new(Vec::new());
    let mut used = USED.lock().expect("no panic happens under this lock");
    used.push(name.to_owned());
    match used.iter().filter(|other| *other == name).count() {
        1 => name.to_owned(),
        times => format!("{name}-{times}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_result_is_found_wherever_progress_comes_between() {
        let result = ["{", r#"  "unanswered": 0,"#, r#"  "total": {"#, r#"    "sent": 9"#, "  }", "}"];
        for at in 0..=result.len() {
            let mut lines = result.to_vec();
            lines.insert(at, "   32 s  sent       0/s  acked       5/s");
            assert_eq!(summary(&lines.join("\n")), Some(json!({ "unanswered": 0, "total": { "sent": 9 } })), "{at}");
        }
        assert_eq!(summary(&result[..4].join("\n")), None);
    }
}
