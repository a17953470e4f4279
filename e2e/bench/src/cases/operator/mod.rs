//! Measures the real operator's resource use, latency and API traffic with many `ChatCluster`s, or with one cluster of
//! many cells.
//!
//! The API server, its controllers and the fake cells (`e2e/operator`) run in this process. All traffic uses the
//! loopback interface.

mod process;
mod replicas;
mod server;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use clap::Args;
use e2e_operator::api::has_condition;
use serde_json::json;
use tokio::net::TcpListener;
use tokio::time::{Instant, sleep};

use process::Operator;
use replicas::Replicas;
use server::Server;

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Number of ChatClusters.
    #[arg(long, default_value_t = 500)]
    clusters: u32,
    /// Cells per cluster.
    #[arg(long, default_value_t = 1)]
    cells: u32,
    /// Seconds for which the idle operator is measured.
    #[arg(long, default_value_t = 60)]
    quiet: u64,
    /// Fail if the clusters are not all ready after this many seconds.
    #[arg(long, default_value_t = 540)]
    within: u64,
    /// The operator's binary. Default: `operator` in this binary's directory.
    #[arg(long)]
    operator: Option<PathBuf>,
}

/// The interval between ticks of the controllers, nodes and cells.
const TICK_INTERVAL: Duration = Duration::from_millis(250);

/// The number of spec changes whose latency is measured.
const CHANGES: u32 = 200;

/// Reconciling ten thousand cells takes half a minute when everything runs on two cores.
const RECONCILED_WITHIN: Duration = Duration::from_secs(180);

/// The time limit for those changes. Fewer samples suffice when each takes long.
const CHANGES_WITHIN: Duration = Duration::from_secs(30);

pub(super) async fn run(cli: Arguments) -> Result<()> {
    let server = Server::new();
    let replicas = Replicas::new(server.clone());
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let port = listener.local_addr()?.port();
    // Each runs in its own task, so that all cores are used.
    let serving = tokio::spawn(server::serve(listener, server.clone()));
    let answering = tokio::spawn(replicas.clone().serve());
    let time = tokio::spawn(async move {
        loop {
            let began = Instant::now();
            replicas.tick().await;
            // With thousands of cells a tick takes a while, so this leaves time for the operator.
            sleep(TICK_INTERVAL.max(3 * began.elapsed())).await;
        }
    });
    tokio::select! {
        ended = serving => bail!("the API server has ended: {ended:?}"),
        ended = answering => bail!("the cells have ended: {ended:?}"),
        Err(ended) = time => bail!("time stands still: {ended}"),
        measured = measure(&cli, &server, port) => measured,
    }
}

async fn measure(cli: &Arguments, server: &Server, port: u16) -> Result<()> {
    for number in 0..cli.clusters {
        let spec = json!({ "cells": cli.cells });
        let object = json!({ "apiVersion": "chatcells.dev/v1alpha1", "kind": "ChatCluster", "spec": spec });
        server.with(|api| api.put("chatclusters", &name(number), object));
    }
    let default_binary = std::env::current_exe()?.with_file_name("operator");
    let operator = Operator::start(cli.operator.as_ref().unwrap_or(&default_binary), port)?;
    let began = Instant::now();
    loop {
        sleep(Duration::from_secs(1)).await;
        let ready = server.with(|api| {
            api.named("chatclusters", "").filter(|(_, cluster)| has_condition(cluster, "Ready", "True")).count()
        });
        if ready == cli.clusters as usize {
            break;
        }
        let waited = began.elapsed().as_secs();
        ensure!(waited < cli.within, "only {ready} of {} clusters are ready after {waited} s", cli.clusters);
    }
    println!("{} clusters of {} cells are ready after {:.0?}", cli.clusters, cli.cells, began.elapsed());
    println!("memory: {} MiB, at most {} MiB until now", operator.memory()?.0, operator.memory()?.1);
    let (size, largest) = server.with(|api| {
        let sizes =
            api.objects.iter().map(|((kind, name), object)| (object.to_string().len(), format!("{kind}/{name}")));
        sizes.max().unwrap_or_default()
    });
    println!("the largest object is {largest}: {} KiB", size / 1024);
    // Waits for the remaining work to finish.
    sleep(Duration::from_secs(15)).await;

    let (calls, cpu) = (server.calls(), operator.cpu_time()?);
    sleep(Duration::from_secs(cli.quiet)).await;
    let cpu = (operator.cpu_time()? - cpu).as_secs_f64() / cli.quiet as f64;
    println!("quiet for {} s: {:.1} % of a core, {} MiB", cli.quiet, cpu * 100.0, operator.memory()?.0);
    print_call_rates(&calls, &server.calls(), cli.quiet);

    let (mut waits, began) = (Vec::new(), Instant::now());
    for change in (0..CHANGES).take_while(|_| began.elapsed() < CHANGES_WITHIN) {
        waits.push(change_one(server, &name(change * 7 % cli.clusters), change).await?);
    }
    waits.sort();
    let at = |permille: usize| waits[(waits.len() - 1) * permille / 1000];
    println!("from a change to the look at it: p50 {:.1?}, p99 {:.1?}, at most {:.1?}", at(500), at(990), at(1000));
    println!("memory: {} MiB, at most {} MiB", operator.memory()?.0, operator.memory()?.1);
    Ok(())
}

fn name(number: u32) -> String {
    format!("chat{number}")
}

/// Prints the rates of API calls in a period, with the most frequent first.
fn print_call_rates(before: &BTreeMap<String, u64>, after: &BTreeMap<String, u64>, seconds: u64) {
    let mut new: Vec<(u64, &String)> =
        after.iter().map(|(what, count)| (count - before.get(what).copied().unwrap_or_default(), what)).collect();
    new.sort_by(|one, other| other.cmp(one));
    let all: u64 = new.iter().map(|(count, _)| count).sum();
    println!("calls to the API server: {:.1} a second", all as f64 / seconds as f64);
    for (count, what) in new.iter().filter(|(count, _)| *count > 0) {
        println!("  {:8.1}  {what}", *count as f64 / seconds as f64);
    }
}

/// Changes a cluster's spec. Returns the time until the operator begins to reconcile it.
async fn change_one(server: &Server, cluster: &str, change: u32) -> Result<Duration> {
    let changed = Instant::now();
    server.with(|api| {
        api.change("chatclusters", cluster, |object| {
            object["spec"]["gateway"] = json!({ "annotations": { "change": change.to_string() } })
        })
    });
    let deadline = changed + RECONCILED_WITHIN;
    loop {
        if let Some(read_at) = server.last_read(cluster).filter(|read_at| *read_at > changed) {
            return Ok(read_at - changed);
        }
        ensure!(Instant::now() < deadline, "nobody looks after {cluster}");
        sleep(Duration::from_millis(2)).await;
    }
}
