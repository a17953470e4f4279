//! A platform team's weeks in some minutes: install, chat, failures, upgrades, other sizes, the end. One cluster for all of it.

mod chart;
mod deaths;
mod end;
mod install;
mod nodes;
mod refusals;
mod runbook;
mod secured;
mod sizes;
mod upgrade;
mod volumes;
mod watched;

use std::time::Duration;

use anyhow::Context;
use e2e_kube::{Cluster, until};
use tokio::time::Instant;

/// For what the operator does by itself.
const HEAL_LIMIT: Duration = Duration::from_secs(90);

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_looks_after_a_chat_cluster() -> Result<(), String> {
    // Without a backtrace, which would push the reason out of the end of a log.
    let in_a_line = |error: anyhow::Error| format!("{error:#}");
    let cluster = Cluster::up().await.map_err(in_a_line)?;
    let lived = Box::pin(live(&cluster)).await;
    if lived.is_err() {
        cluster.dump().await;
    }
    lived.map_err(in_a_line)
}

async fn live(cluster: &Cluster) -> anyhow::Result<()> {
    // For whoever works on one of them: SCENARIOS=upgrade,power_cut, by files or functions. The first day is always needed.
    let chosen = std::env::var("SCENARIOS").unwrap_or_default();
    let is_chosen = |name: &str| {
        chosen.is_empty()
            || name.starts_with("install")
            || chosen.split(',').any(|one| name == one || name.split("::").any(|part| part == one))
    };
    macro_rules! scenario {
        ($($path:tt)+) => {if is_chosen(stringify!($($path)+)) {
            println!("\n{}", stringify!($($path)+));
            let began = Instant::now();
            Box::pin($($path)+(cluster)).await.context(stringify!($($path)+))?;
            println!("{:>6.1} s  in all", began.elapsed().as_secs_f64());
        }};
    }
    scenario!(install::the_operator);
    scenario!(install::few_rights);
    scenario!(install::a_small_cluster);
    scenario!(watched::by_events);
    scenario!(watched::by_alerts);
    scenario!(watched::by_a_helper);
    scenario!(watched::while_nothing_happens);
    scenario!(refusals::by_every_rule);
    scenario!(deaths::of_the_leader);
    scenario!(deaths::of_the_operator);
    scenario!(deaths::of_a_volume);
    // While there is little to move: these programs are not optimised.
    scenario!(sizes::three_cells_and_second_thoughts);
    scenario!(sizes::another_cell_and_back);
    scenario!(upgrade::one_replica_at_a_time);
    scenario!(upgrade::of_the_chart);
    scenario!(nodes::drained);
    scenario!(nodes::power_cut);
    scenario!(nodes::partitioned);
    scenario!(nodes::lost);
    scenario!(nodes::without_an_api_server);
    scenario!(volumes::that_fill_up);
    scenario!(runbook::a_founder_is_gone);
    scenario!(runbook::a_field_of_a_later_version);
    scenario!(runbook::nobody_takes);
    scenario!(runbook::no_node_takes);
    scenario!(runbook::a_missing_secret);
    scenario!(runbook::what_is_kept_is_spoiled);
    scenario!(runbook::kubernetes_refuses);
    scenario!(runbook::most_volumes_are_gone);
    scenario!(runbook::most_volumes_are_lost);
    scenario!(sizes::five_replicas_and_three_again);
    scenario!(secured::by_tls_and_published_keys);
    scenario!(end::not_while_it_is_protected);
    scenario!(end::and_another_beginning);
    scenario!(end::of_everything);
    scenario!(end::and_a_fresh_install);
    Ok(())
}

/// Changes a part of the spec, given as JSON without spaces.
async fn wish(cluster: &Cluster, spec: &str) -> anyhow::Result<String> {
    wish_of(cluster, "demo", spec).await
}

async fn wish_of(cluster: &Cluster, chat: &str, spec: &str) -> anyhow::Result<String> {
    let patch = format!(r#"{{"spec":{spec}}}"#);
    cluster.kubectl(&format!("patch -n chat chatcluster {chat} --type=merge -p {patch}")).await
}

/// As wished, with nothing left to do.
async fn is_settled(cluster: &Cluster) -> anyhow::Result<bool> {
    let chat = cluster.get("-n chat chatcluster demo").await?;
    let status = &chat["status"];
    let is = |kind: &str, wanted: &str| {
        let conditions = status["conditions"].as_array();
        conditions.is_some_and(|all| all.iter().any(|one| one["type"] == *kind && one["status"] == *wanted))
    };
    Ok(status["observedGeneration"] == chat["metadata"]["generation"]
        && is("Ready", "True")
        && is("Progressing", "False"))
}

/// And every pod is ready: the next scenario may take one away.
async fn settles(cluster: &Cluster) -> anyhow::Result<Duration> {
    until("the cluster is as wished", HEAL_LIMIT, async || {
        let ready =
            "get -n chat pods -l chatcells.dev/cluster=demo -o jsonpath={.items[*].status.containerStatuses[0].ready}";
        Ok(is_settled(cluster).await? && !cluster.kubectl(ready).await?.contains("false"))
    })
    .await
}

/// The replica that leads c0, as a pod's name.
async fn leader(cluster: &Cluster) -> anyhow::Result<String> {
    let chat = cluster.get("-n chat chatcluster demo").await?;
    let leader = chat["status"]["members"][0]["leader"].as_str().unwrap_or_default().to_owned();
    anyhow::ensure!(!leader.is_empty(), "c0 has no leader: {}", chat["status"]);
    Ok(format!("demo-{leader}"))
}
