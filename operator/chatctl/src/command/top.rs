//! `chatctl top`: shows the load of each cell. It refreshes every second on a terminal, and prints once to a pipe.

use std::io::{self, IsTerminal};
use std::process::ExitCode;
use std::time::Duration;

use operator_terminal::amount::{bar, bytes, counted, percent, share, thousandths};
use operator_terminal::screen::Screen;
use operator_terminal::table::align;
use operator_terminal::terminal::{KeyInput, width};
use planner::Observed;
use planner::manual_moves::{owned, unowned};
use tokio::io::AsyncReadExt;

use super::EXIT_NOT_RUNNING;
use crate::cli::DataArgs;
use crate::local::view::View;
use crate::show::moves;
use crate::signals::ExitSignals;

const PERIOD: Duration = Duration::from_secs(1);

const HEADERS: [&str; 7] = ["CELL", "LEADER", "RANGES", "MESSAGES/S", "SIZE", "SESSIONS", "SHARE"];

type Row = [String; HEADERS.len()];

/// Shown for a cell without a leader, because only the leader reports the load.
const UNKNOWN: &str = "unknown";

pub(crate) fn run(args: &DataArgs) -> anyhow::Result<ExitCode> {
    let runtime = super::runtime()?;
    let result =
        runtime.block_on(async { if io::stdout().is_terminal() { live(args).await } else { draw(args, None).await } });
    // A blocking read of the terminal cannot be cancelled, and must not keep the process alive.
    runtime.shutdown_background();
    result
}

/// Draws once, or repeatedly if `period` is set.
async fn draw(args: &DataArgs, period: Option<Duration>) -> anyhow::Result<ExitCode> {
    let mut screen = Screen::default();
    while let Some(view) = super::observe(args).await? {
        let (true, Some(period)) = (screen.draw(&sections(&view))?, period) else { return Ok(ExitCode::SUCCESS) };
        tokio::time::sleep(period).await;
    }
    super::print_not_running(args);
    Ok(ExitCode::from(EXIT_NOT_RUNNING))
}

async fn live(args: &DataArgs) -> anyhow::Result<ExitCode> {
    let mut signals = ExitSignals::listen(true)?;
    let keys = KeyInput::open()?;
    tokio::select! {
        result = draw(args, Some(PERIOD)) => return result,
        pressed = q_is_pressed(&keys) => pressed?,
        () = signals.next() => {}
    }
    Ok(ExitCode::SUCCESS)
}

async fn q_is_pressed(keys: &KeyInput) -> io::Result<()> {
    let mut key = [0];
    while keys.is_available() && tokio::io::stdin().read(&mut key).await? > 0 {
        if key == *b"q" {
            return Ok(());
        }
    }
    std::future::pending().await
}

fn sections(view: &View) -> [Vec<String>; 3] {
    let ready = if view.health.is_ready() { "ready" } else { "not ready" };
    let cells = counted(view.observed.cells.len(), "cell");
    let first = format!("cluster {}: {ready}, {cells}", view.cluster.cluster);
    let head = [first].into_iter().chain(view.drained()).chain([String::new()]).collect();
    let columns = if io::stdout().is_terminal() { width() } else { usize::MAX };
    [head, fit(&rows(&view.observed), columns), moves::lines(view).collect()]
}

/// Keeps only the load columns if the terminal is too narrow, because a table with wrapped lines is unreadable.
fn fit(rows: &[Row], columns: usize) -> Vec<String> {
    let full = align(rows);
    if full.iter().all(|line| line.chars().count() < columns) {
        return full;
    }
    align(&Vec::from_iter(rows.iter().cloned().map(|[cell, _, _, messages, _, _, share]| [cell, messages, share])))
}

/// The header and one row per cell. A cell's share is its fraction of the messages. If there are no messages, or a cell
/// does not report them, it is its fraction of the key space.
fn rows(observed: &Observed) -> Vec<Row> {
    let owned = owned(observed);
    let load = |cell| -> Load {
        let ranges = owned.iter().filter(|owned| owned.cell == cell);
        ranges.fold(Load::default(), |mut sum, owned| {
            let load = owned.load();
            sum.ranges += 1;
            sum.keys += owned.range.len();
            sum.millimessages += load.map_or(0, |load| load.millimessages_per_s);
            sum.bytes += load.map_or(0, |load| load.bytes);
            sum.sessions += load.map_or(0, |load| u64::from(load.sessions));
            sum
        })
    };
    let loads: Vec<Load> = observed.cells.keys().map(load).collect();
    let all: u128 = loads.iter().map(|load| u128::from(load.millimessages)).sum();
    let is_all_known = unowned(&owned).is_empty();
    let rows = observed.cells.values().zip(observed.cells.keys()).zip(&loads).map(|((observation, cell), load)| {
        let Some((leader, _)) = observation.leader() else {
            return [cell.as_str(), "-", UNKNOWN, UNKNOWN, UNKNOWN, UNKNOWN, UNKNOWN].map(str::to_owned);
        };
        let share =
            if all > 0 && is_all_known { share(load.millimessages.into(), all) } else { share(load.keys, 1 << 64) };
        [
            cell.to_string(),
            leader.to_string(),
            load.ranges.to_string(),
            thousandths(load.millimessages),
            bytes(load.bytes),
            load.sessions.to_string(),
            format!("{} {}", bar(share), percent(share)),
        ]
    });
    [HEADERS.map(str::to_owned)].into_iter().chain(rows).collect()
}

#[derive(Default)]
struct Load {
    ranges: usize,
    keys: u128,
    millimessages: u64,
    bytes: u64,
    sessions: u64,
}

#[cfg(test)]
mod tests {
    use cell_types::{Epoch, RangeLoad};

    use super::*;
    use crate::local::example::{observed, range, status};

    fn table(observed: &Observed) -> Vec<String> {
        fit(&rows(observed), 80)
    }

    #[test]
    fn a_narrow_terminal_has_one_line_for_each_cell() {
        let lines = fit(&rows(&observed(&[("c0", &["0-10000000000000000"])])), 40);
        assert_eq!(lines, ["CELL  MESSAGES/S  SHARE", "c0    0.0         [##########] 100 %"]);
    }

    #[test]
    fn the_share_is_by_messages_or_else_by_users() {
        let (low, high) = ("0-4000000000000000", "4000000000000000-10000000000000000");
        let mut observation = observed(&[("c0", &[low]), ("c1", &[high])]);
        let quiet = table(&observation);
        assert!(quiet[1].ends_with("[##........] 25 %") && quiet[2].ends_with("75 %"), "{quiet:#?}");
        for (name, text, millimessages_per_s) in [("c0", low, 9_000), ("c1", high, 1_000)] {
            let load = RangeLoad {
                range: range(text),
                epoch: Epoch::new(1),
                millimessages_per_s,
                peak_millimessages_per_s: 0,
                bytes: 1_500_000,
                sessions: 7,
                middle: None,
            };
            status(&mut observation, name).loads = vec![load];
        }
        let busy: Vec<Vec<String>> =
            table(&observation).iter().map(|line| line.split_whitespace().map(str::to_owned).collect()).collect();
        assert_eq!(busy[1], ["c0", "c0-0", "1", "9.0", "1.5", "MB", "7", "[#########.]", "90", "%"]);
        status(&mut observation, "c1").role = cell_types::Role::Follower;
        assert!(table(&observation)[1].ends_with(" 25 %"), "nobody knows of how many messages it has a share");
    }

    #[test]
    fn the_load_of_a_cell_without_a_leader_is_unknown() {
        let mut observation = observed(&[("c0", &["0-8"]), ("c1", &["8-10000000000000000"])]);
        status(&mut observation, "c1").role = cell_types::Role::Follower;
        let lines = table(&observation);
        let words: Vec<&str> = lines[2].split_whitespace().collect();
        assert_eq!(words, ["c1", "-", "unknown", "unknown", "unknown", "unknown", "unknown"]);
    }
}
