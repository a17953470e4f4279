//! Limits the number of cells on one machine, because each replica is a process with its own log, fsyncs and elections.

use cell_types::ReplicaCount;
use operator_terminal::amount::counted;

/// An idle replica uses a hundredth of a core. At this density, elections still finish in time under load.
const REPLICAS_PER_CORE_MAX: u32 = 24;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{cells} cells of {} exceed the capacity of this machine ({}); use at most {}",
    counted(replicas.get(), "replica"),
    counted(*cores, "core"),
    counted(*cells_max, "cell")
)]
pub(crate) struct TooManyCells {
    cells: u32,
    replicas: ReplicaCount,
    cores: u32,
    cells_max: u32,
}

/// The number of cores of this machine.
pub(crate) fn cores() -> u32 {
    std::thread::available_parallelism().map_or(1, |cores| u32::try_from(cores.get()).unwrap_or(u32::MAX))
}

pub(crate) fn check(cells: u32, replicas: ReplicaCount, cores: u32) -> Result<(), TooManyCells> {
    let cells_max = cores.saturating_mul(REPLICAS_PER_CORE_MAX) / replicas.get();
    if cells <= cells_max { Ok(()) } else { Err(TooManyCells { cells, replicas, cores, cells_max }) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_of_cells_is_limited_by_the_cores() {
        assert_eq!(check(16, ReplicaCount::Three, 2), Ok(()));
        let error = check(17, ReplicaCount::Three, 2).unwrap_err().to_string();
        assert!(error.contains("17 cells") && error.contains("at most 16 cells"), "{error}");
        assert_eq!(check(48, ReplicaCount::One, 2), Ok(()));
    }
}
