//! The life cycle of a deployment, on a single Kubernetes cluster: installation, chat, failures, upgrades, scaling and
//! deletion.

mod backend;
mod chart;
mod custom_pods;
mod deaths;
mod end;
mod first_message;
mod gateways;
mod hpa;
mod install;
mod keeping;
mod mutual_tls;
mod network;
mod nodes;
mod previous_release;
mod refusals;
mod restore;
mod rotation;
mod runbook;
mod secured;
mod settings;
mod sizes;
mod traces;
mod truth;
mod upgrade;
mod volumes;
mod watched;

use std::pin::Pin;
use std::time::Duration;

use e2e_kube::{Cluster, scenario, until};

/// The timeout for anything that the operator does automatically.
const HEAL_LIMIT: Duration = Duration::from_secs(90);

/// A scenario's name and function.
type Scenario = (&'static str, for<'a> fn(&'a Cluster) -> Pin<Box<dyn Future<Output = anyhow::Result<()>> + 'a>>);

macro_rules! scenarios {
    ($($file:ident::$name:ident),+ $(,)?) => {
        &[$((concat!(stringify!($file), "::", stringify!($name)), |cluster| Box::pin($file::$name(cluster)))),+]
    };
}

const FIRST_DAY: &[Scenario] = scenarios![install::the_operator, install::few_rights, install::a_small_cluster];

/// These measure interruptions, so nothing runs concurrently with them.
const TIMED: &[Scenario] = scenarios![
    deaths::of_the_leader,
    deaths::of_the_operator,
    upgrade::one_replica_at_a_time,
    sizes::five_replicas_and_three_again,
];

/// These stay within their namespace, so [`SECOND_NAMESPACE`] runs concurrently in another. A third namespace would
/// overload two cores.
const AT_HOME: &[Scenario] = scenarios![
    watched::by_events,
    watched::by_alerts,
    watched::by_a_helper,
    watched::while_nothing_happens,
    first_message::through_the_plugin,
    refusals::by_every_rule,
    settings::of_the_samples,
    deaths::of_a_volume,
    sizes::three_cells_and_second_thoughts,
];

/// `fill_up_and_grow` also disables volume expansion in the StorageClass for a while, so nothing in [`FIRST_NAMESPACE`]
/// may need it.
const NEXT_DOOR: &[Scenario] =
    scenarios![sizes::another_cell_and_back, volumes::that_fill_up, secured::by_tls_and_published_keys];

/// These affect nodes and CRDs, which all namespaces share. A recovery can leave two replicas on one node, so the node
/// scenarios come first.
const ALONE: &[Scenario] = scenarios![
    upgrade::by_way_of_a_canary,
    sizes::one_replica_and_three_again,
    settings::of_every_kind,
    backend::through_the_server_api,
    upgrade::of_the_chart,
    nodes::drained,
    nodes::power_cut,
    nodes::partitioned,
    nodes::lost,
    traces::of_a_release_with_the_usual_values,
    rotation::of_both_keys_under_load,
    rotation::of_a_key_in_an_existing_secret,
    network::service_settings,
    network::policy_settings,
    network::through_traefik,
    network::by_dns_name,
    gateways::behind_the_service,
    hpa::adds_and_removes_a_cell,
    custom_pods::by_a_template,
    truth::a_stale_status_is_noticed,
    truth::a_refused_pod_is_reported_and_no_replica_is_evicted_for_it,
    truth::a_rolling_update_is_labelled_logged_and_no_warning,
    truth::available_stays_current_while_blocked,
    keeping::when_all_pvcs_are_deleted,
    keeping::when_the_namespace_is_deleted,
    keeping::while_hibernated,
    mutual_tls::switched_and_rotated,
    mutual_tls::from_a_secret,
    runbook::a_founder_is_gone,
    runbook::a_field_of_a_later_version,
    runbook::nobody_takes,
    runbook::no_node_takes,
    runbook::a_missing_secret,
    runbook::what_is_kept_is_spoiled,
    runbook::kubernetes_refuses,
    runbook::one_of_two_cells_is_lost,
    runbook::a_cell_is_given_up,
    runbook::most_volumes_are_gone,
    runbook::most_volumes_are_lost,
    restore::of_a_cell_from_the_other_cells,
    restore::of_a_cluster_from_s3,
    restore::of_a_deleted_namespace,
    end::not_while_it_is_protected,
    end::and_another_beginning,
    end::of_everything,
];

/// These need `OLD_BINARIES`. They run after `from_previous_release`, or by the name of their function.
const WITH_OLD_IMAGES: &[Scenario] = scenarios![mutual_tls::with_the_previous_image];

/// Needs a Kubernetes without the CRDs.
const QUICK_START: &[Scenario] = scenarios![first_message::by_the_quick_start];

/// The scenarios from the lists above that run only with `./test --long`, or by name.
const LONG: &[Scenario] = scenarios![
    upgrade::by_way_of_a_canary,
    sizes::one_replica_and_three_again,
    sizes::five_replicas_and_three_again,
    sizes::three_cells_and_second_thoughts,
    volumes::that_fill_up,
    secured::by_tls_and_published_keys,
    upgrade::of_the_chart,
    nodes::partitioned,
    nodes::lost,
    runbook::a_founder_is_gone,
    runbook::no_node_takes,
    runbook::a_missing_secret,
    runbook::one_of_two_cells_is_lost,
    runbook::a_cell_is_given_up,
    runbook::most_volumes_are_gone,
    runbook::most_volumes_are_lost,
    traces::of_a_release_with_the_usual_values,
    rotation::of_both_keys_under_load,
    network::through_traefik,
    network::by_dns_name,
    gateways::behind_the_service,
    hpa::adds_and_removes_a_cell,
    custom_pods::by_a_template,
    truth::a_refused_pod_is_reported_and_no_replica_is_evicted_for_it,
    truth::a_rolling_update_is_labelled_logged_and_no_warning,
    mutual_tls::switched_and_rotated,
    keeping::while_hibernated,
    keeping::when_all_pvcs_are_deleted,
    keeping::when_the_namespace_is_deleted,
    mutual_tls::from_a_secret,
    restore::of_a_cluster_from_s3,
    restore::of_a_deleted_namespace,
];

/// These run in a new namespace, both or neither. The outage comes last, because kubelets then back off for up to a
/// minute.
const LAST_DAY: &[Scenario] = scenarios![end::and_a_fresh_install, nodes::without_an_api_server];

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_looks_after_a_chat_cluster() -> Result<(), String> {
    // Formats the error without a backtrace, which would push the reason out of the log's tail.
    live().await.map_err(|error| format!("{error:#}"))
}

async fn live() -> anyhow::Result<()> {
    // It starts from an empty Kubernetes and needs the old binaries, so `all` does not include it.
    if wanted().iter().any(|one| one == "from_previous_release") {
        anyhow::ensure!(
            wanted().len() == 1,
            "SCENARIOS: `from_previous_release` cannot be combined with other scenarios"
        );
        let cluster = Cluster::up("chat").await?;
        run(&cluster, scenarios![previous_release::from_previous_release]).await?;
        return run(&cluster, WITH_OLD_IMAGES).await;
    }
    let known = [FIRST_DAY, TIMED, AT_HOME, NEXT_DOOR, WITH_OLD_IMAGES, ALONE, QUICK_START, LAST_DAY].concat();
    for one in wanted() {
        anyhow::ensure!(known.iter().any(|(name, _)| means(&one, name)), "SCENARIOS: there is no scenario `{one}`");
    }
    let cluster = Cluster::up("chat").await?;
    run(&cluster, FIRST_DAY).await?;
    run(&cluster, &chosen(TIMED)).await?;
    let (at_home, next_door) = (chosen(AT_HOME), chosen(NEXT_DOOR));
    tokio::try_join!(run(&cluster, &at_home), run_as_another_team(&cluster, &next_door))?;
    let is_named = |(name, _): &Scenario| wanted().iter().any(|one| name.rsplit("::").next() == Some(one));
    run(&cluster, &WITH_OLD_IMAGES.iter().copied().filter(is_named).collect::<Vec<_>>()).await?;
    run(&cluster, &chosen(ALONE)).await?;
    run(&cluster, &chosen(QUICK_START)).await?;
    if chosen(LAST_DAY).is_empty() { Ok(()) } else { run(&cluster.within("fresh").await?, LAST_DAY).await }
}

/// Selects scenarios by file or function name, as in `SCENARIOS=upgrade,power_cut`. A scenario runs as often as it is
/// named.
fn chosen(scenarios: &[Scenario]) -> Vec<Scenario> {
    let wanted = wanted();
    let is_long = |name: &str| [LONG, LAST_DAY].concat().iter().any(|(long, _)| *long == name);
    let times = |name: &str| match wanted.is_empty() {
        true => usize::from(!is_long(name) || std::env::var_os("LONG").is_some()),
        false => wanted.iter().filter(|one| means(one, name)).count(),
    };
    scenarios.iter().flat_map(|scenario| vec![*scenario; times(scenario.0)]).collect()
}

fn wanted() -> Vec<String> {
    let names = std::env::var("SCENARIOS").unwrap_or_default();
    names.split(',').filter(|one| !one.is_empty()).map(str::to_owned).collect()
}

fn means(wanted: &str, scenario: &str) -> bool {
    wanted == "all" || scenario == wanted || scenario.split("::").any(|part| part == wanted)
}

async fn run(cluster: &Cluster, scenarios: &[Scenario]) -> anyhow::Result<()> {
    for (name, steps) in scenarios {
        if let Err(error) = scenario(name, steps(cluster)).await {
            cluster.dump().await;
            return Err(error);
        }
    }
    Ok(())
}

async fn run_as_another_team(cluster: &Cluster, scenarios: &[Scenario]) -> anyhow::Result<()> {
    if scenarios.is_empty() {
        return Ok(());
    }
    let cluster = cluster.within("next-door").await?;
    run(&cluster, scenarios![install::for_another_team]).await?;
    run(&cluster, scenarios).await?;
    run(&cluster, scenarios![end::of_another_team]).await
}

/// Merges `spec`, which is JSON without spaces, into the spec of `demo`. Returns the new generation.
async fn wish(cluster: &Cluster, spec: &str) -> anyhow::Result<String> {
    wish_of(cluster, "demo", spec).await
}

async fn wish_of(cluster: &Cluster, chat: &str, spec: &str) -> anyhow::Result<String> {
    let patch = format!(r#"{{"spec":{spec}}}"#);
    cluster
        .kubectl(&format!("patch chatcluster {chat} --type=merge -p {patch} -o jsonpath={{.metadata.generation}}"))
        .await
}

/// Whether the cluster matches its spec, and no operation is in progress.
async fn is_settled(cluster: &Cluster) -> anyhow::Result<bool> {
    let chat = cluster.get("chatcluster demo").await?;
    let status = &chat["status"];
    let is = |kind: &str, wanted: &str| {
        let conditions = status["conditions"].as_array();
        conditions.is_some_and(|all| all.iter().any(|one| one["type"] == *kind && one["status"] == *wanted))
    };
    Ok(status["observedGeneration"] == chat["metadata"]["generation"]
        && is("Ready", "True")
        && is("Progressing", "False"))
}

/// Waits until the cluster has settled and every pod is ready, because the next scenario may remove one.
async fn settles(cluster: &Cluster) -> anyhow::Result<Duration> {
    until("the cluster is as wished", HEAL_LIMIT, async || {
        let ready = "get pods -l chatcells.dev/cluster=demo -o jsonpath={.items[*].status.containerStatuses[0].ready}";
        Ok(is_settled(cluster).await? && !cluster.kubectl(ready).await?.contains("false"))
    })
    .await
}

/// The replica that leads c0, as a pod's name.
async fn leader(cluster: &Cluster) -> anyhow::Result<String> {
    let chat = cluster.get("chatcluster demo").await?;
    let leader = chat["status"]["members"][0]["leader"].as_str().unwrap_or_default().to_owned();
    anyhow::ensure!(!leader.is_empty(), "c0 has no leader: {}", chat["status"]);
    Ok(format!("demo-{leader}"))
}
