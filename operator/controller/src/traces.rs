//! A trace for each reconciliation, with a span for each step. With traces off, these functions only run their argument.

use std::fmt::Display;

use cell_traces::{ExportGuard, Parent, Service, Span};
use kube::ResourceExt;

tokio::task_local! {
    /// The span of the reconciliation that is running, if it is sampled.
    static RECONCILIATION: Parent;
}

/// Starts exporting if the environment names a collector.
pub(crate) fn start(pod: &str) -> Option<ExportGuard> {
    let attributes = vec![("service.instance.id", pod.to_owned())];
    cell_traces::start(Service { name: "chatcells-operator", attributes, sample_ratio: 1.0 })
}

/// Runs one reconciliation of `cluster`.
pub(crate) async fn reconciliation<T, E: Display>(
    cluster: &impl ResourceExt,
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    let Some(mut span) = Span::root("reconcile") else { return work.await };
    span.set("chatcells.cluster", cluster.name_any());
    span.set("k8s.namespace.name", cluster.namespace().unwrap_or_default());
    RECONCILIATION.scope(span.as_parent(), work).await.inspect_err(|error| span.fail(error))
}

/// Runs a step that waits.
pub(crate) async fn step<T>(name: &'static str, work: impl Future<Output = T>) -> T {
    let _span = begin(name);
    work.await
}

/// Runs a step without I/O.
pub(crate) fn compute<T>(name: &'static str, work: impl FnOnce() -> T) -> T {
    let _span = begin(name);
    work()
}

fn begin(name: &'static str) -> Option<Span> {
    Span::child(RECONCILIATION.try_with(|parent| *parent).ok()?, name)
}
