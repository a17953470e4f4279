//! `cells`: how control traffic, moves and CPU per message grow with the number of cells.

use std::time::Duration;

use clap::{Args, value_parser};
use e2e_sim::machine::Seed;
use e2e_sim::many_cells::{CELLS_MAX, CELLS_MIN, Chat, Control, chat, control};
use e2e_sim::network::Traffic;

use super::time::{Stopwatch, thread_cpu};

/// Chat is measured up to this size. A larger cluster takes a long time, and has no target.
const CHAT_CELLS_MAX: u32 = 100;

/// Simulated chat time at the largest size. Smaller clusters chat for longer, to deliver as many messages.
const CHAT_DURATION: Duration = Duration::from_secs(5);

#[derive(Debug, Args)]
pub(super) struct Options {
    /// Cluster sizes to measure. The targets compare 10, 100 and 1000
    #[arg(long, value_delimiter = ',', default_value = "10,100,1000")]
    #[arg(value_parser = value_parser!(u32).range(i64::from(CELLS_MIN)..=i64::from(CELLS_MAX)))]
    cells: Vec<u32>,
    /// During the move, each process has sessions at this percentage of the cells
    #[arg(long, default_value_t = 5, value_parser = value_parser!(u32).range(1..=100))]
    linked_percent: u32,
    /// Seed of the simulation
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

/// Returns true if every target that can be computed from these sizes is met.
pub(super) fn run(options: &Options) -> anyhow::Result<bool> {
    let (mut controls, mut chats, seed) = (Vec::new(), Vec::new(), Seed(options.seed));
    for &cells in &options.cells {
        let began = Stopwatch::start();
        println!("{cells} cells");
        let measured = control(cells, options.linked_percent, seed)?;
        print_control(&measured);
        controls.push(measured);
        if cells <= CHAT_CELLS_MAX {
            let measured = chat(cells, CHAT_DURATION * CHAT_CELLS_MAX / cells, seed, thread_cpu)?;
            print_chat(&measured);
            chats.push(measured);
        }
        println!("  {} s of real time", began.elapsed().as_secs());
    }
    let control = |cells| controls.iter().find(|control| control.cells == cells);
    let idle = |cells| Some(control(cells)?.idle.rate(cells).total().bytes);
    let moved = |cells| Some(control(cells)?.caused_by_move().total().frames);
    let cpu = |cells| chats.iter().find(|chat| chat.cells == cells).map(micros_per_message);
    let verdicts = [
        compare("idle control bytes per process", idle, [1_000, 10], 3.0),
        compare("messages caused by one move", moved, [1_000, 100], 12.0),
        compare("CPU per delivered message", cpu, [100, 10], 1.5),
    ];
    Ok(!verdicts.contains(&false))
}

fn compare(what: &str, figure: impl Fn(u32) -> Option<f64>, [large, small]: [u32; 2], ratio_max: f64) -> bool {
    let Some(ratio) = figure(large).zip(figure(small)).map(|(large, small)| large / small) else { return true };
    let is_met = (0.0..=ratio_max).contains(&ratio);
    let verdict = if is_met { "met" } else { "MISSED" };
    println!("{what} at {large} cells, against {small}: {ratio:.2} x (target: at most {ratio_max} x, {verdict})");
    is_met
}

fn print_control(control: &Control) {
    let Control { cells, idle, links, linked, moving } = control;
    print_traffic("idle, per process and second", &idle.rate(*cells));
    print_traffic(&format!("idle with {links} session links, per process and second"), &linked.rate(*cells));
    print_traffic(&format!("one move, above idle for {} s", moving.length.as_secs()), &control.caused_by_move());
}

fn print_chat(chat: &Chat) {
    println!("  chat: {} messages delivered, {:.0} µs of CPU each", chat.delivered, micros_per_message(chat));
    print_traffic("chat, per process and second", &chat.traffic.rate(chat.cells));
    println!("  chat, open connections in the cluster: {:?}", chat.traffic.connections);
}

fn print_traffic(what: &str, traffic: &Traffic) {
    println!("  {what}");
    for (purpose, count) in traffic.0.iter().chain([(&"total", &traffic.total())]) {
        println!("    {purpose:<10}{:>12.1} messages{:>14.0} bytes", count.frames, count.bytes);
    }
}

fn micros_per_message(chat: &Chat) -> f64 {
    chat.cpu.as_secs_f64() * 1e6 / chat.delivered as f64
}
