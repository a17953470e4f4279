//! Optional OpenTelemetry traces over OTLP/HTTP.
//!
//! A process calls [`start`] once. Unless the environment names a collector, that does nothing, and every constructor of
//! [`Span`] returns `None` after one atomic load. Otherwise a span is queued when it is dropped. The queue is bounded and never
//! waited for, and threads of its own empty it (`collector`).
//!
//! No trace context travels between processes. They derive the trace ID and the sampling decision from a key that both know.

mod collector;
mod settings;
mod span;
mod tracer;

pub use span::{Parent, Span};
pub use tracer::{ExportGuard, Service, start};
