//! The trace of a sampled command: a span of the gateway, and below it those of the leader.
//!
//! Both derive the trace from the [`TraceId`] that every command carries, so the frames between replicas need no extra
//! field.

use cell_gateway::home::{HomeCommand, TraceId};
use cell_gateway::traces::{CommandSpan, Tracer};
use cell_protocol::{Answer, ErrorCode, Failure, Operation};
use cell_traces::{ExportGuard, Service, Span};
use cell_types::{CellName, ClusterId, ReplicaName};

/// At 10,000 commands per second, a cell then exports 300 spans per second.
const SAMPLE_RATIO_DEFAULT: f64 = 0.01;

const OUTCOME: &str = "chatcells.outcome";

/// Starts exporting if the environment names a collector.
pub(crate) fn start(cluster: &ClusterId, cell: &CellName, replica: &ReplicaName) -> Option<ExportGuard> {
    let attributes = vec![
        ("chatcells.cluster", cluster.to_string()),
        ("chatcells.cell", cell.to_string()),
        ("service.instance.id", format!("{cluster}-{replica}")),
    ];
    cell_traces::start(Service { name: "chatcells-cell", attributes, sample_ratio: SAMPLE_RATIO_DEFAULT })
}

#[derive(Debug)]
pub(crate) struct GatewayTracer;

impl Tracer for GatewayTracer {
    fn begin(&self, trace: TraceId, operation: Operation) -> Option<Box<dyn CommandSpan>> {
        let span = Span::request(key(trace), operation.name())?;
        Some(Box::new(GatewaySpan(Some(span))))
    }
}

/// `None` once the span has ended.
#[derive(Debug)]
struct GatewaySpan(Option<Span>);

impl CommandSpan for GatewaySpan {
    fn end(mut self: Box<Self>, error: Option<ErrorCode>) {
        end(self.0.take(), error);
    }
}

impl Drop for GatewaySpan {
    fn drop(&mut self) {
        if let Some(span) = &mut self.0 {
            span.set(OUTCOME, "unanswered");
            span.fail("the command was abandoned, or its connection closed, before the home cell answered");
        }
    }
}

/// The span from the arrival at the home cell to the answer. Requests that a gateway makes by itself have no trace.
pub(crate) fn home_span(trace: TraceId, command: &HomeCommand) -> Option<Span> {
    match command {
        HomeCommand::Acknowledge { .. } | HomeCommand::WatchAs { .. } | HomeCommand::Admit { .. } => None,
        _ => Span::forwarded(key(trace), "home"),
    }
}

/// Wraps `answer` so that it ends the span first.
pub(crate) fn end_on_answer(
    span: Option<Span>,
    answer: impl FnOnce(Result<Answer, Failure>),
) -> impl FnOnce(Result<Answer, Failure>) {
    move |result| {
        end(span, result.as_ref().err().map(|error| error.code));
        answer(result);
    }
}

/// Records only the code of an error, because its message may quote the command. A client's mistake does not count as a
/// failure.
fn end(span: Option<Span>, error: Option<ErrorCode>) {
    let Some(mut span) = span else { return };
    span.set(OUTCOME, error.map_or("ok", ErrorCode::name));
    if error == Some(ErrorCode::Unavailable) {
        span.fail("the home cell was unavailable");
    }
}

fn key(trace: TraceId) -> u128 {
    trace.as_mid().as_u128()
}
