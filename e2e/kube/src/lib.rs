//! A real Kubernetes cluster for tests, with `kubectl`, `helm`, node faults, and a load that checks every delivery
//! guarantee.

mod cluster;
mod external_metric;
mod images;
mod load;
mod output;
mod s3;
mod traefik;
mod wait;

pub use cluster::{Cluster, Forward, binaries, root};
pub use external_metric::ExternalMetric;
pub use load::{Load, Outcome};
pub use output::{report, report_time, scenario};
pub use s3::S3;
pub use traefik::Traefik;
pub use wait::until;
