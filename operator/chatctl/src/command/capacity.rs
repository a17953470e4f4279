//! `chatctl capacity`: the cells, gateways and disk for a planned workload. It needs no cluster.

use std::process::ExitCode;

use cell_backup::Location;
use cell_types::ReplicaCount;
use clap::Args;
use crds::quantity::thousandths;
use operator_terminal::amount::bytes;
use operator_terminal::output::print_sections;
use operator_terminal::table::align;
use planner::capacity::estimate::{Cold, Count, Estimate, Servers, Workload, estimate};
use planner::capacity::{Resource, costs};
use planner::desired::CELLS_MAX;

use crate::cli::{Output, replica_count};

#[derive(Debug, Args)]
#[command(allow_negative_numbers = true)]
pub(crate) struct CapacityArgs {
    /// Daily active users, up to 100G; numbers take the suffixes k, M, G and T, and Ki, Mi, Gi and Ti
    #[arg(long, value_name = "N", value_parser = |text: &str| number(text, "1", "100G"))]
    users: f64,
    /// Connections at the peak, relative to the users: 20% or 0.2; up to 1000% for several devices
    #[arg(long, value_name = "SHARE", default_value = "20%", value_parser = |text: &str| share(text, 0.0, 1_000.0))]
    online: f64,
    /// Direct messages sent per day, up to 1T
    #[arg(long, value_name = "N", value_parser = |text: &str| number(text, "0", "1T"))]
    messages_per_day: f64,
    /// Mean size of a message body in bytes, up to 64Ki
    #[arg(long, value_name = "N", default_value = "100", value_parser = |text: &str| number(text, "0", "64Ki"))]
    bytes: f64,
    /// Years of history, up to 100
    #[arg(long, value_name = "N", default_value = "5", value_parser = |text: &str| number(text, "0", "100"))]
    years: f64,
    /// Message rate at the peak, as a multiple of the daily mean, from 1 to 1k
    #[arg(long, value_name = "N", default_value = "2", value_parser = |text: &str| number(text, "1", "1k"))]
    peak: f64,
    /// Seal old history into a `bucket` or a store's URL, or into pieces on the `cells` [default: none]
    #[arg(long, value_name = "STORE", value_parser = cold_store)]
    cold_storage: Option<Location>,
    /// Age in days at which messages are sealed, from 1 to 36500
    #[arg(long, value_name = "N", default_value = "35", value_parser = |text: &str| number(text, "1", "36500"))]
    after_days: f64,
    /// Replicas per cell
    #[arg(long, value_name = "1|3|5", default_value = "3", value_parser = replica_count)]
    replicas: ReplicaCount,
    /// Memory limit of each replica and gateway, from 256Mi to 1Ti
    #[arg(long, value_name = "SIZE", default_value = "4Gi", value_parser = |text: &str| number(text, "256Mi", "1Ti"))]
    memory: f64,
    /// Most data in one cell, from 1Mi to 1P [default: 500G, the largest supported size]
    #[arg(long, value_name = "SIZE", value_parser = |text: &str| number(text, "1Mi", "1P"))]
    cell_size: Option<f64>,
    /// Share of its capacity that a server may use
    #[arg(long, value_name = "SHARE", default_value = "80%", value_parser = |text: &str| share(text, 1.0, 100.0))]
    target: f64,
    /// Output format
    #[arg(long, short, value_enum, default_value = "table")]
    output: Output,
}

pub(crate) fn run(args: &CapacityArgs) -> anyhow::Result<ExitCode> {
    let &CapacityArgs { users, online, messages_per_day, peak, years, replicas, target, .. } = args;
    let cell_bytes = args.cell_size.unwrap_or(costs::CELL_BYTES as f64);
    let in_store = |store: &Location| Cold { after_days: args.after_days, is_in_cells: *store == Location::Cells };
    let cold = args.cold_storage.as_ref().filter(|store| **store != Location::None).map(in_store);
    let workload = Workload { users, online, messages_per_day, peak, body_bytes: args.bytes, years, cold };
    let servers = Servers { replicas, memory_bytes: args.memory, cell_bytes, target };
    let needed = estimate(&workload, &servers);
    let with_bucket = estimate(
        &Workload { cold: Some(Cold { after_days: args.after_days, is_in_cells: false }), ..workload },
        &servers,
    );
    anyhow::ensure!(needed.disk.volume_bytes < u64::MAX, "the volumes would exceed 18 EB; check the units");
    print_sections(&match args.output {
        Output::Json => vec![vec![serde_json::to_string(&needed)?]],
        Output::Table => [table(&needed, args), cold_lines(&needed, &with_bucket)].concat(),
    })?;
    if needed.cells.count > CELLS_MAX.into() {
        eprintln!(
            "warning: a cluster has at most {CELLS_MAX} cells; shorten the history, or split the users over clusters"
        );
    }
    if cell_bytes > costs::CELL_BYTES as f64 {
        eprintln!("warning: cells larger than {} are not supported", bytes(costs::CELL_BYTES));
    }
    Ok(ExitCode::SUCCESS)
}

/// The cold store's bytes, or what one would save.
fn cold_lines(needed: &Estimate, with_bucket: &Estimate) -> Vec<Vec<String>> {
    let sizes = |Estimate { disk, cells, .. }: &Estimate| {
        let (hot, cold) = (bytes(disk.data_bytes / cells.count), bytes(disk.cold_bytes / cells.count));
        format!(
            "{} in the cold store and {} in all; each cell has {hot} hot and {cold} sealed",
            bytes(disk.cold_bytes),
            bytes(disk.total_bytes)
        )
    };
    if needed.disk.cold_bytes > 0 {
        vec![vec![format!("cold storage: {}", sizes(needed))]]
    } else if with_bucket.cells.count < needed.cells.count {
        vec![vec![format!("with --cold-storage bucket: {} cells, {}", with_bucket.cells.count, sizes(with_bucket))]]
    } else {
        Vec::new()
    }
}

fn cold_store(text: &str) -> Result<Location, cell_backup::location::Error> {
    if text == "bucket" { "s3://bucket" } else { text }.parse()
}

fn table(Estimate { cells, gateways, disk }: &Estimate, args: &CapacityArgs) -> Vec<Vec<String>> {
    let (data, files, volumes) = (bytes(disk.data_bytes), bytes(disk.bytes), bytes(disk.volume_bytes));
    let summary = vec![
        format!("cells:     {}, bound by {}", cells.count, cells.bound_by),
        format!("gateways:  {}, bound by {}", gateways.count, gateways.bound_by),
        format!("disk:      {files}, bound by history ({data} of data, {volumes} of volumes)"),
    ];
    let headers = ["SERVER", "RESOURCE", "TOTAL", "LIMIT OF ONE", "NEEDED"].map(str::to_owned);
    let rows: Vec<_> = [headers].into_iter().chain(rows("cell", cells)).chain(rows("gateway", gateways)).collect();
    let (replicas, percent) = (args.replicas.get(), args.target * 100.0);
    let assumed = format!(
        "Assumed: {replicas} replicas per cell, a peak of {} times the mean rate, and at most {percent:.0}% used.",
        args.peak
    );
    vec![summary, align(&rows), vec![assumed]]
}

fn rows(server: &str, count: &Count) -> impl Iterator<Item = [String; 5]> {
    count.needs.iter().map(move |need| {
        let shown = |amount: u64| match need.resource {
            Resource::Messages => format!("{amount}/s"),
            Resource::Connections => amount.to_string(),
            Resource::Memory | Resource::Disk => bytes(amount),
        };
        [server.to_owned(), need.resource.to_string(), shown(need.used), shown(need.limit), need.count.to_string()]
    })
}

/// A plain number, or a quantity as in Kubernetes. `K` is accepted for `k`, but not `m`, which is a typo for `M` here.
fn amount(text: &str) -> Option<f64> {
    let text = text.strip_suffix('K').map_or_else(|| text.to_owned(), |digits| format!("{digits}k"));
    let quantity = || thousandths(&text).filter(|_| !text.ends_with(['m', 'u', 'n'])).map(|all| all as f64 / 1_000.0);
    text.parse().ok().or_else(quantity)
}

fn number(text: &str, min: &str, max: &str) -> Result<f64, String> {
    let [low, high] = [min, max].map(|bound| amount(bound).expect("a bound is a number"));
    let number = amount(text).filter(|number| (low..=high).contains(number));
    number.ok_or_else(|| format!("expected a number from {min} to {max}, with an optional suffix such as k, M or G"))
}

/// Without a percent sign it is a fraction of at most 1, so that `20` is not taken for 2000%.
fn share(text: &str, min_percent: f64, max_percent: f64) -> Result<f64, String> {
    let percent = match text.strip_suffix('%') {
        Some(percent) => percent.parse::<f64>().ok(),
        None => text.parse::<f64>().ok().filter(|fraction| *fraction <= 1.0).map(|fraction| fraction * 100.0),
    };
    let percent = percent.filter(|percent| (min_percent..=max_percent).contains(percent));
    let expected =
        || format!("expected a percentage from {min_percent}% to {max_percent}%, or a fraction of at most 1");
    percent.map(|percent| percent / 100.0).ok_or_else(expected)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_take_suffixes_within_their_bounds() {
        let users = |text| number(text, "0", "100G").ok();
        assert_eq!(
            ["500M", "1.5k", "2K", "1Ki", "0.0001"].map(users),
            [5e8, 1_500.0, 2_000.0, 1_024.0, 1e-4].map(Some)
        );
        assert_eq!(["", "-1", "500m", "101G", "NaN", "inf", "5 M", "1e999"].map(users), [None; 8]);
    }

    #[test]
    fn a_share_is_a_percentage_or_a_fraction() {
        let online = |text| share(text, 0.0, 1_000.0).ok();
        assert_eq!(["20%", "0.2", "150%"].map(online), [0.2, 0.2, 1.5].map(Some));
        assert_eq!(["20", "-1%", "1001%", "%", "NaN%"].map(online), [None; 5]);
    }
}
