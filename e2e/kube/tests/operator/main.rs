//! The life cycle of a deployment, on a single Kubernetes cluster: installation, chat, failures, upgrades, scaling and
//! deletion.

mod backend;
mod chart;
mod cold_storage;
mod custom_pods;
mod data_protection;
mod deletion;
mod failures;
mod first_message;
mod gateways;
mod hpa;
mod install;
mod monitoring;
mod mutual_tls;
mod network;
mod nodes;
mod previous_release;
mod refusals;
mod restore;
mod rotation;
mod runbook;
mod scaling;
mod settings;
mod status_accuracy;
mod tls_and_keys;
mod traces;
mod upgrade;
mod volumes;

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

const INSTALL: &[Scenario] = scenarios![install::the_operator, install::least_privilege, install::a_small_cluster];

/// These measure interruptions, so nothing runs concurrently with them.
const TIMED: &[Scenario] = scenarios![
    failures::leader_killed,
    failures::operator_killed,
    upgrade::one_replica_at_a_time,
    scaling::five_replicas_and_three_again,
];

/// These stay within their namespace, so [`SECOND_NAMESPACE`] runs concurrently in another. A third namespace would
/// overload two cores.
const FIRST_NAMESPACE: &[Scenario] = scenarios![
    monitoring::events_report_conditions,
    monitoring::alerts_use_existing_metrics,
    monitoring::top_and_support_bundle,
    monitoring::an_idle_operator_is_quiet,
    first_message::through_the_plugin,
    refusals::every_validation_rule,
    settings::samples_are_valid,
    failures::volume_lost,
    scaling::three_cells_with_reversals,
];

/// `fill_up_and_grow` also disables volume expansion in the StorageClass for a while, so nothing in [`FIRST_NAMESPACE`]
/// may need it.
const SECOND_NAMESPACE: &[Scenario] =
    scenarios![scaling::another_cell_and_back, volumes::fill_up_and_grow, tls_and_keys::custom_certificate_and_jwks];

/// These affect nodes and CRDs, which all namespaces share. A recovery can leave two replicas on one node, so the node
/// scenarios come first.
const EXCLUSIVE: &[Scenario] = scenarios![
    upgrade::canary,
    scaling::one_replica_and_three_again,
    settings::remaining_settings,
    backend::through_the_server_api,
    upgrade::chart_rollback_and_upgrade,
    nodes::drained,
    nodes::power_cut,
    nodes::partitioned,
    nodes::lost,
    traces::release_with_custom_values,
    rotation::both_keys_under_load,
    rotation::key_in_an_existing_secret,
    network::service_settings,
    network::policy_settings,
    network::through_traefik,
    network::by_dns_name,
    gateways::behind_the_service,
    hpa::adds_and_removes_a_cell,
    custom_pods::pod_template,
    status_accuracy::a_stale_status_is_noticed,
    status_accuracy::a_refused_pod_is_reported_and_no_replica_is_evicted_for_it,
    status_accuracy::a_rolling_update_is_labelled_logged_and_no_warning,
    status_accuracy::a_wrong_image_is_named,
    status_accuracy::available_stays_current_while_blocked,
    data_protection::when_all_pvcs_are_deleted,
    data_protection::when_the_namespace_is_deleted,
    data_protection::while_hibernated,
    data_protection::with_a_copied_volume,
    mutual_tls::switched_and_rotated,
    mutual_tls::from_a_secret,
    runbook::an_initial_member_is_lost,
    runbook::a_field_of_a_later_version,
    runbook::all_cells_are_offline,
    runbook::replicas_are_unschedulable,
    runbook::a_missing_secret,
    runbook::operator_state_is_corrupt,
    runbook::kubernetes_refuses,
    runbook::one_of_two_cells_is_lost,
    runbook::a_lost_cell_restarts_empty,
    runbook::most_pvcs_are_deleted,
    runbook::most_volumes_are_lost,
    cold_storage::on_other_cells,
    cold_storage::with_lost_volumes,
    cold_storage::in_s3,
    restore::cell_from_other_cells,
    restore::cluster_from_s3,
    restore::deleted_namespace,
    deletion::refused_while_protected,
    deletion::recreate_on_retained_volumes,
    deletion::delete_everything,
];

/// These need `OLD_BINARIES`. They run after `from_previous_release`, or by the name of their function.
const WITH_OLD_IMAGES: &[Scenario] = scenarios![mutual_tls::with_the_previous_image];

/// Needs a Kubernetes without the CRDs.
const QUICK_START: &[Scenario] = scenarios![first_message::quick_start];

/// The scenarios from the lists above that follow [`INSTALL`] by default. The others run only with `./test --long`, or by name.
const DEFAULT: &[Scenario] = scenarios![
    failures::leader_killed,
    upgrade::one_replica_at_a_time,
    first_message::through_the_plugin,
    settings::samples_are_valid,
    scaling::another_cell_and_back,
    restore::cell_from_other_cells,
    first_message::quick_start,
];

/// These run in a new namespace, both or neither. The outage comes last, because kubelets then back off for up to a
/// minute.
const FRESH_INSTALL: &[Scenario] = scenarios![deletion::fresh_install, nodes::without_an_api_server];

#[tokio::test(flavor = "multi_thread")]
async fn the_operator_manages_a_chat_cluster() -> Result<(), String> {
    // Formats the error without a backtrace, which would push the reason out of the log's tail.
    run_all().await.map_err(|error| format!("{error:#}"))
}

async fn run_all() -> anyhow::Result<()> {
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
    let known =
        [INSTALL, TIMED, FIRST_NAMESPACE, SECOND_NAMESPACE, WITH_OLD_IMAGES, EXCLUSIVE, QUICK_START, FRESH_INSTALL]
            .concat();
    for one in wanted() {
        anyhow::ensure!(
            known.iter().any(|(name, _)| is_selected_by(&one, name)),
            "SCENARIOS: there is no scenario `{one}`"
        );
    }
    let cluster = Cluster::up("chat").await?;
    run(&cluster, INSTALL).await?;
    run(&cluster, &chosen(TIMED)).await?;
    let (first, second) = (chosen(FIRST_NAMESPACE), chosen(SECOND_NAMESPACE));
    tokio::try_join!(run(&cluster, &first), run_as_another_team(&cluster, &second))?;
    let is_named = |(name, _): &Scenario| wanted().iter().any(|one| name.rsplit("::").next() == Some(one));
    run(&cluster, &WITH_OLD_IMAGES.iter().copied().filter(is_named).collect::<Vec<_>>()).await?;
    run(&cluster, &chosen(EXCLUSIVE)).await?;
    run(&cluster, &chosen(QUICK_START)).await?;
    if chosen(FRESH_INSTALL).is_empty() {
        Ok(())
    } else {
        run(&cluster.in_namespace("fresh").await?, FRESH_INSTALL).await
    }
}

/// Selects scenarios by file or function name, as in `SCENARIOS=upgrade,power_cut`. A scenario runs as often as it is
/// named.
fn chosen(scenarios: &[Scenario]) -> Vec<Scenario> {
    let wanted = wanted();
    let is_default = |name: &str| DEFAULT.iter().any(|(default, _)| *default == name);
    let times = |name: &str| match wanted.is_empty() {
        true => usize::from(is_default(name) || std::env::var_os("LONG").is_some()),
        false => wanted.iter().filter(|one| is_selected_by(one, name)).count(),
    };
    scenarios.iter().flat_map(|scenario| vec![*scenario; times(scenario.0)]).collect()
}

fn wanted() -> Vec<String> {
    let names = std::env::var("SCENARIOS").unwrap_or_default();
    names.split(',').filter(|one| !one.is_empty()).map(str::to_owned).collect()
}

fn is_selected_by(wanted: &str, scenario: &str) -> bool {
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
    let cluster = cluster.in_namespace("next-door").await?;
    run(&cluster, scenarios![install::for_another_team]).await?;
    run(&cluster, scenarios).await?;
    run(&cluster, scenarios![deletion::remove_team]).await
}

/// Merges `spec`, which is JSON without spaces, into the spec of `demo`. Returns the new generation.
async fn patch_spec(cluster: &Cluster, spec: &str) -> anyhow::Result<String> {
    patch_spec_of(cluster, "demo", spec).await
}

async fn patch_spec_of(cluster: &Cluster, chat: &str, spec: &str) -> anyhow::Result<String> {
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
async fn wait_settled(cluster: &Cluster) -> anyhow::Result<Duration> {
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
