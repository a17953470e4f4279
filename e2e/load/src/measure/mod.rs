//! Measurements: latencies, gaps between acks, stalls of the machine, and the CPU time and memory of processes.

pub mod cpu_recovery;
pub mod gaps;
pub mod histogram;
pub mod process;
mod stalls;
pub mod usage;
mod waits;

pub use cpu_recovery::{CpuRecovery, LoadCurve};
pub use gaps::{Gap, GapFinder, common_gaps};
pub use histogram::{Histogram, Quantiles};
pub use process::{ProcessSample, own_cpu_ms};
pub use stalls::{StallProbe, longest_without_stalls, stalled_ms};
pub use waits::Waits;
