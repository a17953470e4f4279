//! The binary `cell`: one replica of one cell.

use clap::Parser;

/// Rows are made by the thread that applies and freed by the one that writes checkpoints: with glibc's allocator they wait for each other.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// One replica of a Chatcells cell.
#[derive(Debug, Parser)]
#[command(name = "cell", version)]
struct Cli {
    #[command(flatten)]
    options: cell_server::Options,
}

fn main() -> anyhow::Result<()> {
    cell_server::run(Cli::parse().options)
}
