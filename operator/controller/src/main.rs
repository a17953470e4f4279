//! The `operator` binary, which manages every `ChatCluster` of one namespace, or of all.

use clap::Parser;

/// The Chatcells Kubernetes operator: reconciles ChatCluster, ChatCell and RangeMove resources.
#[derive(Debug, Parser)]
#[command(name = "operator", version)]
struct Cli {
    #[command(flatten)]
    options: operator_controller::Options,
}

fn main() -> anyhow::Result<()> {
    operator_controller::run(Cli::parse().options)
}
