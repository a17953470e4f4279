//! Benchmarks of one feature each. They start their own servers, with the `chatctl` beside this program or in `$CHATCTL`.

mod cold;
mod connections;
mod disk;
mod elections;
mod scaling;
mod sparse;

use clap::Subcommand;
use tokio::runtime::Builder;

#[derive(Debug, Subcommand)]
pub(crate) enum Case {
    /// What sealed history costs, against hot history.
    Cold(cold::Arguments),
    /// Many idle sessions on gateways; kills a gateway and the leader.
    Connections(connections::Arguments),
    /// What a message takes on one replica's disk.
    Disk(disk::Arguments),
    /// Kill the leader repeatedly; reports the time to the next ack.
    Elections(elections::Arguments),
    /// What senders see while one cell scales to four and then to two.
    Scaling(scaling::Arguments),
    /// What a message costs with many users, cold rows and several cells. Needs root.
    Sparse(sparse::Arguments),
}

impl Case {
    pub(crate) fn run(self) -> anyhow::Result<()> {
        let mut runtime = match self {
            // The servers need the other core.
            Self::Scaling(_) | Self::Sparse(_) => Builder::new_current_thread(),
            _ => Builder::new_multi_thread(),
        };
        let runtime = runtime.enable_all().build()?;
        match self {
            Self::Cold(arguments) => runtime.block_on(cold::run(arguments)),
            Self::Connections(arguments) => runtime.block_on(connections::run(arguments)),
            Self::Disk(arguments) => disk::run(arguments),
            Self::Elections(arguments) => runtime.block_on(elections::run(arguments)),
            Self::Scaling(arguments) => runtime.block_on(scaling::run(arguments)),
            Self::Sparse(arguments) => runtime.block_on(sparse::run(arguments)),
        }
    }
}
