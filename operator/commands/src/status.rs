//! `status`: prints a report once or every second. Each program makes the report from its own view of the cluster.

pub mod summary;

use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, ValueEnum};
use operator_terminal::output::print_sections;
use operator_terminal::screen::Screen;
use tokio::signal::unix::{SignalKind, signal};

/// The exit code if the cluster exists but is not ready.
const EXIT_NOT_READY: u8 = 3;
const WATCH_PERIOD: Duration = Duration::from_secs(1);

#[derive(Debug, Args)]
pub struct StatusArgs {
    /// Output format
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    pub output: Output,
    /// Refresh every second
    #[arg(long, short)]
    pub watch: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Output {
    Table,
    Json,
}

/// What one refresh prints.
#[derive(Debug)]
pub struct Report {
    pub sections: Vec<Vec<String>>,
    pub exit_code: ExitCode,
}

impl From<summary::Summary> for Report {
    fn from(summary: summary::Summary) -> Self {
        let is_ready = summary.is_ready();
        Self::new(summary.sections(), is_ready)
    }
}

impl Report {
    pub fn new(sections: Vec<Vec<String>>, is_ready: bool) -> Self {
        Self { sections, exit_code: if is_ready { ExitCode::SUCCESS } else { ExitCode::from(EXIT_NOT_READY) } }
    }
}

/// With `--watch`, it ends at Ctrl-C or when its output is closed.
///
/// # Errors
/// If a report cannot be made or printed.
pub async fn run(args: &StatusArgs, report: impl AsyncFn() -> anyhow::Result<Report>) -> anyhow::Result<ExitCode> {
    if !args.watch {
        let Report { sections, exit_code } = report().await?;
        return Ok(print_sections(&sections).map(|_| exit_code)?);
    }
    // One listener for all refreshes, so that no Ctrl-C is lost.
    let (mut screen, mut interrupt) = (Screen::default(), signal(SignalKind::interrupt())?);
    let watch = async {
        loop {
            let sections = report().await?.sections;
            let is_open = match args.output {
                Output::Json => print_sections(&sections)?,
                Output::Table => screen.draw(&sections)?,
            };
            if !is_open {
                return Ok(ExitCode::SUCCESS);
            }
            tokio::time::sleep(WATCH_PERIOD).await;
        }
    };
    tokio::select! {
        _ = interrupt.recv() => Ok(ExitCode::SUCCESS),
        ended = watch => ended,
    }
}
