//! Starts and stops the one tracer of a process.

use std::io;
use std::sync::OnceLock;
use std::time::Duration;

use opentelemetry::KeyValue;
use opentelemetry_otlp::{ExporterBuildError, SpanExporter, WithHttpConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::resource::{EnvResourceDetector, TelemetryResourceDetector};
use opentelemetry_sdk::trace::{BatchSpanProcessor, SpanProcessor};

use crate::collector::Collector;
use crate::settings::{self, Settings};

/// How long a dead collector can delay the exit of the process.
const FLUSH_TIMEOUT: Duration = Duration::from_millis(500);

pub(crate) static TRACER: OnceLock<Tracer> = OnceLock::new();

#[derive(Debug)]
pub(crate) struct Tracer {
    pub(crate) settings: Settings,
    /// Holds `OTEL_BSP_MAX_QUEUE_SIZE` spans, by default 2,048, and drops further ones.
    pub(crate) queue: BatchSpanProcessor,
}

/// Describes the process. The environment overrides every field.
#[derive(Debug, Clone)]
pub struct Service {
    pub name: &'static str,
    /// Further resource attributes.
    pub attributes: Vec<(&'static str, String)>,
    /// The share of traces that is recorded, from 0 to 1.
    pub sample_ratio: f64,
}

/// Exports the queued spans when it is dropped.
#[derive(Debug)]
pub struct ExportGuard(&'static Tracer);

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    Settings(#[from] settings::Error),
    #[error("failed to start the exporter's thread: {0}")]
    Thread(#[from] io::Error),
    #[error("failed to create the exporter: {0}")]
    Exporter(#[from] ExporterBuildError),
}

/// Starts exporting if the environment names a collector. Call it once, after logging has started and outside an async runtime.
///
/// An unusable variable is logged and turns traces off. It does not stop the process, because platforms inject these variables.
#[must_use]
pub fn start(service: Service) -> Option<ExportGuard> {
    let tracer = tracer(service).inspect_err(|error| tracing::error!(%error, "traces are off")).ok()??;
    tracing::info!("exporting traces over OTLP");
    Some(ExportGuard(TRACER.get_or_init(|| tracer)))
}

fn tracer(service: Service) -> Result<Option<Tracer>, Error> {
    let Some(settings) = Settings::read(|name| std::env::var(name).ok(), service.sample_ratio)? else {
        return Ok(None);
    };
    let exporter = SpanExporter::builder().with_http().with_http_client(Collector::new(settings.timeout)?).build()?;
    let mut queue = BatchSpanProcessor::builder(exporter).build();
    queue.set_resource(&resource(service));
    Ok(Some(Tracer { settings, queue }))
}

/// Later attributes replace earlier ones.
fn resource(Service { name, attributes, .. }: Service) -> Resource {
    let renamed = std::env::var("OTEL_SERVICE_NAME").ok().filter(|name| !name.is_empty());
    Resource::builder_empty()
        .with_service_name(name)
        .with_attribute(KeyValue::new("service.version", env!("CARGO_PKG_VERSION")))
        .with_attributes(attributes.into_iter().map(|(key, value)| KeyValue::new(key, value)))
        .with_detector(Box::new(TelemetryResourceDetector))
        .with_detector(Box::new(EnvResourceDetector::new()))
        .with_attributes(renamed.map(|name| KeyValue::new("service.name", name)))
        .build()
}

impl Drop for ExportGuard {
    fn drop(&mut self) {
        if let Err(error) = self.0.queue.shutdown_with_timeout(FLUSH_TIMEOUT) {
            tracing::warn!(%error, "failed to export the last traces");
        }
    }
}
