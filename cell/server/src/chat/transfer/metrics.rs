//! The metrics of uploads and downloads.

use std::fmt;
use std::sync::Arc;

use http::StatusCode;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::ConstGauge;
use tokio::sync::Semaphore;

use super::TRANSFERS_MAX;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    Upload,
    Download,
}

/// Clones share the metrics.
#[derive(Debug, Clone)]
pub(crate) struct Metrics {
    requests: Family<RequestLabels, Counter>,
    uploaded: Counter,
    downloaded: Counter,
    store_errors: Counter,
    slots: Arc<Semaphore>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RequestLabels {
    direction: &'static str,
    status: u16,
}

impl Metrics {
    pub(super) fn new(slots: Arc<Semaphore>) -> Self {
        let [uploaded, downloaded, store_errors] = [(); 3].map(|()| Counter::default());
        let this = Self { requests: Family::default(), uploaded, downloaded, store_errors, slots };
        // A family without members is not exported, and a rate needs a first sample.
        for direction in [Direction::Upload, Direction::Download] {
            this.requests(direction, StatusCode::OK);
        }
        this
    }

    pub(super) fn count_request(&self, direction: Direction, status: StatusCode) {
        self.requests(direction, status).inc();
    }

    pub(super) fn count_bytes(&self, direction: Direction, len: usize) {
        let counter = if direction == Direction::Upload { &self.uploaded } else { &self.downloaded };
        counter.inc_by(len as u64);
    }

    pub(super) fn count_store_error(&self) {
        self.store_errors.inc();
    }

    fn requests(&self, direction: Direction, status: StatusCode) -> Counter {
        let direction = if direction == Direction::Upload { "upload" } else { "download" };
        self.requests.get_or_create(&RequestLabels { direction, status: status.as_u16() }).clone()
    }
}

impl Collector for Metrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let help = "Requests to signed file URLs, by `direction` (`upload` or `download`) and `status`.";
        self.requests.encode(encoder.encode_descriptor("file_requests", help, None, MetricType::Counter)?)?;
        for (name, help, counter) in [
            ("file_uploaded_bytes", "Bytes of attachments that this process passed to the file store.", &self.uploaded),
            ("file_downloaded_bytes", "Bytes of attachments that this process sent to clients.", &self.downloaded),
            ("file_store_errors", "Requests to the file store that failed during a transfer.", &self.store_errors),
        ] {
            counter.encode(encoder.encode_descriptor(name, help, None, MetricType::Counter)?)?;
        }
        let help =
            "Number of running uploads and downloads. Beyond 256, requests wait for up to 10 s and then get 429.";
        let running = ConstGauge::new((TRANSFERS_MAX - self.slots.available_permits()) as i64);
        running.encode(encoder.encode_descriptor("file_transfers", help, None, MetricType::Gauge)?)
    }
}
