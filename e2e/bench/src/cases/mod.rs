//! Benchmarks of one feature each. They start their own servers, with the `chatctl` beside this program or in `$CHATCTL`.

mod api;
mod attachments;
mod backup;
mod cold;
mod connections;
mod disk;
mod elections;
mod moving;
mod operator;
mod scaling;
mod search;
mod soak;
mod sparse;
mod tls;

use clap::Subcommand;
use tokio::runtime::Builder;

#[derive(Debug, Subcommand)]
pub(crate) enum Case {
    /// What the server API, webhooks, the hook and imports cost.
    Api(api::Arguments),
    /// Uploads and downloads, against `curl` straight to the same S3 server.
    Attachments(attachments::Arguments),
    /// What backups and restores cost.
    Backup(backup::Arguments),
    /// What sealed history costs, against hot history.
    Cold(cold::Arguments),
    /// Many idle sessions on gateways; kills a gateway and the leader.
    Connections(connections::Arguments),
    /// What a message takes on one replica's disk.
    Disk(disk::Arguments),
    /// Kill the leader repeatedly; reports the time to the next ack.
    Elections(elections::Arguments),
    /// What the move of a large range costs.
    Moving(moving::Arguments),
    /// The operator with many clusters or cells, on an in-memory Kubernetes.
    Operator(operator::Arguments),
    /// What senders see while one cell scales to four and then to two.
    Scaling(scaling::Arguments),
    /// What a search costs, against `grep`.
    Search(search::Arguments),
    /// Kill the leader and a follower in turn, under load.
    Soak(soak::Arguments),
    /// What a message costs with many users, cold rows and several cells. Needs root.
    Sparse(sparse::Arguments),
    /// What mutual TLS costs.
    Tls(tls::Arguments),
}

impl Case {
    pub(crate) fn run(self) -> anyhow::Result<()> {
        let mut runtime = match self {
            // The servers need the other core.
            Self::Moving(_) | Self::Scaling(_) | Self::Sparse(_) => Builder::new_current_thread(),
            _ => Builder::new_multi_thread(),
        };
        if matches!(self, Self::Operator(_)) {
            // More than there are cores, because a thread that serializes a long list would block the others.
            runtime.worker_threads(8);
        }
        let runtime = runtime.enable_all().build()?;
        match self {
            Self::Api(arguments) => runtime.block_on(api::run(arguments)),
            Self::Attachments(arguments) => runtime.block_on(attachments::run(arguments)),
            Self::Backup(arguments) => runtime.block_on(backup::run(arguments)),
            Self::Cold(arguments) => runtime.block_on(cold::run(arguments)),
            Self::Connections(arguments) => runtime.block_on(connections::run(arguments)),
            Self::Disk(arguments) => disk::run(arguments),
            Self::Elections(arguments) => runtime.block_on(elections::run(arguments)),
            Self::Moving(arguments) => runtime.block_on(moving::run(arguments)),
            Self::Operator(arguments) => runtime.block_on(operator::run(arguments)),
            Self::Scaling(arguments) => runtime.block_on(scaling::run(arguments)),
            Self::Search(arguments) => runtime.block_on(search::run(arguments)),
            Self::Soak(arguments) => runtime.block_on(soak::run(arguments)),
            Self::Sparse(arguments) => runtime.block_on(sparse::run(arguments)),
            Self::Tls(arguments) => runtime.block_on(tls::run(arguments)),
        }
    }
}
