//! Chatcells against NATS JetStream, or against another build: each round runs every workload on both, one after the other.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use serde_json::json;

use super::table::{Goal, Row, Table, rounded};
pub(crate) use super::workload::System;
use super::workload::{Chat, Figures, GROUP_RATE_PER_S};
use super::{in_turn, nats_cluster};

/// A row of the table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Measurement {
    /// Messages per second with 8 in flight per sender
    Throughput,
    /// Server CPU in the same runs
    Cpu,
    /// Messages per second with 1 in flight per sender
    Single,
    /// The same with many senders
    Many,
    /// As `throughput`, with a durable consumer for each recipient in NATS
    Durable,
    /// As `many`, with durable consumers; needs more than two cores, or a lower --many-senders
    DurableMany,
    /// Bytes written in the runs of `throughput`
    Disk,
    /// Time until the last member of a group has a message
    Group,
}

#[derive(Debug, Clone)]
pub(crate) struct Config {
    pub chatctl: PathBuf,
    pub other: System,
    pub rows: Vec<Measurement>,
    pub rounds: u32,
    pub measured: Duration,
    pub senders: u32,
    pub many_senders: u32,
    pub members: u32,
    /// Each run keeps its data in a temporary directory in this one.
    pub folder: PathBuf,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Workload {
    Pipelined,
    Single,
    Many,
    Durable,
    DurableMany,
    Group,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Side {
    Ours,
    Other,
}

/// The runs of one workload on one side.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Series {
    workload: Workload,
    side: Side,
}

/// How a row is computed.
struct Definition {
    name: &'static str,
    label: String,
    ours: Series,
    baseline: Series,
    figure: fn(&Figures) -> Option<f64>,
    /// The target, which applies only against NATS.
    goal: Goal,
}

/// Runs all rounds, and prints a line for each run to standard error.
pub(crate) async fn run(config: &Config) -> anyhow::Result<Table> {
    let other = match &config.other {
        System::Nats(program) => nats_cluster::name(program)?,
        System::Chatcells(_) => "Other build".to_owned(),
    };
    let columns = ["Chatcells".to_owned(), other];
    let definitions: Vec<_> = config.rows.iter().map(|row| config.define(*row)).collect();
    let wanted: BTreeSet<Series> = definitions.iter().flat_map(|row| [row.ours, row.baseline]).collect();
    let (mut results, mut runs) = (BTreeMap::<Series, Vec<Figures>>::new(), Vec::new());
    for round in 0..config.rounds {
        for workload in [
            Workload::Pipelined,
            Workload::Single,
            Workload::Many,
            Workload::Durable,
            Workload::DurableMany,
            Workload::Group,
        ] {
            let pair = in_turn(round, [Side::Ours, Side::Other]).map(|side| Series { workload, side });
            for series in pair.into_iter().filter(|series| wanted.contains(series)) {
                let (system, workload) = (&columns[series.side as usize], format!("{workload:?}").to_lowercase());
                let title = format!("round {}, {workload}, {system}", round + 1);
                let figures = Box::pin(config.measure(series)).await.with_context(|| title.clone())?;
                eprintln!("{title}: {figures}");
                runs.push(json!({"round": round + 1, "workload": workload, "system": system, "figures": figures}));
                results.entry(series).or_default().push(figures);
            }
        }
    }
    let rows = definitions.into_iter().map(|Definition { name, label, ours, baseline, figure, goal }| {
        let values = |series| results[&series].iter().filter_map(figure).collect::<Vec<_>>();
        let row = Row::new(name, label, &values(ours), &values(baseline))?;
        Ok(Row {
            goal: config.is_against_nats().then_some(goal),
            is_against_itself: baseline.side == Side::Ours,
            ..row
        })
    });
    Ok(Table { columns, rows: rows.collect::<anyhow::Result<_>>()?, runs })
}

impl Config {
    fn is_against_nats(&self) -> bool {
        matches!(self.other, System::Nats(_))
    }

    fn define(&self, row: Measurement) -> Definition {
        let [senders, many, members] = [self.senders, self.many_senders, self.members].map(|count| match count {
            0..1000 => count.to_string(),
            _ => rounded(count.into()),
        });
        let rate = |name, label, workload, goal| Definition {
            name,
            label,
            ours: Series { workload, side: Side::Ours },
            baseline: Series { workload, side: Side::Other },
            figure: |figures| figures.messages_per_s,
            goal,
        };
        match row {
            Measurement::Throughput => {
                let label = format!("Messages/s, {senders} senders, 8 in flight each");
                rate("throughput", label, Workload::Pipelined, Goal::AtLeast(2.0))
            }
            Measurement::Cpu => {
                let label = "Server CPU-seconds per 1,000 messages, 8 in flight".to_owned();
                let row = rate("cpu", label, Workload::Pipelined, Goal::AtMost(0.45));
                Definition { figure: |figures| figures.cpu_s_per_1000, ..row }
            }
            Measurement::Single => {
                let label = format!("Messages/s, {senders} senders, 1 in flight each");
                rate("single", label, Workload::Single, Goal::AtLeast(2.0))
            }
            Measurement::Many => {
                let label = format!("Messages/s, {many} senders, 1 in flight each");
                let row = rate("many", label, Workload::Many, Goal::AtLeast(0.6));
                if !self.is_against_nats() {
                    return row;
                }
                let label = format!("{}, against our own first row", row.label);
                Definition { label, baseline: Series { workload: Workload::Pipelined, side: Side::Ours }, ..row }
            }
            Measurement::Durable => {
                let label = format!("Messages/s, {senders} durable recipients, 8 in flight each");
                rate("durable", label, Workload::Durable, Goal::AtLeast(2.0))
            }
            Measurement::DurableMany => {
                let label = format!("Messages/s, {many} durable recipients, 1 in flight each");
                rate("durable-many", label, Workload::DurableMany, Goal::AtLeast(2.0))
            }
            Measurement::Disk => {
                let label = "KB written to disk per message, all replicas, 8 in flight".to_owned();
                let row = rate("disk", label, Workload::Pipelined, Goal::AtMost(1.5));
                Definition { figure: |figures| figures.written_kb_per_message, ..row }
            }
            Measurement::Group => {
                let label = format!("Group of {members} at {GROUP_RATE_PER_S} messages/s: p99 to the last member, ms");
                let row = rate("group", label, Workload::Group, Goal::AtMost(2.5));
                Definition { figure: |figures| figures.last_member_p99_ms, ..row }
            }
        }
    }

    async fn measure(&self, Series { workload, side }: Series) -> anyhow::Result<Figures> {
        let system = match side {
            Side::Ours => &System::Chatcells(self.chatctl.clone()),
            Side::Other => &self.other,
        };
        let folder = super::temporary_folder(&self.folder)?;
        let (senders, inflight) = match workload {
            Workload::Pipelined | Workload::Durable => (self.senders, 8),
            Workload::Single => (self.senders, 1),
            Workload::Many | Workload::DurableMany => (self.many_senders, 1),
            Workload::Group => return system.group(folder.path(), self.members, self.measured).await,
        };
        let is_durable = matches!(workload, Workload::Durable | Workload::DurableMany);
        system.chat(folder.path(), Chat { senders, inflight, is_durable, measured: self.measured }).await
    }
}
