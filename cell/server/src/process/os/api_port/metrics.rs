//! The metrics of the server API. A replica that does not serve the API describes them too, and has no samples.

use std::fmt;
use std::sync::{Arc, OnceLock};

use cell_api::{Api, Served};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::metrics::histogram::Histogram;

use super::connections::Connections;

/// Upper bounds in seconds: from a read at the leader to the time limit of a request.
const DURATION_BUCKETS: [f64; 11] = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1.0, 5.0, 15.0];

/// Clones share the metrics.
#[derive(Clone)]
pub(crate) struct ApiMetrics {
    requests: Family<RequestLabels, Counter>,
    durations: Family<RouteLabels, Histogram>,
    port: Arc<OnceLock<(Arc<Api>, Arc<Connections>)>>,
}

#[derive(Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RequestLabels {
    method: &'static str,
    route: &'static str,
    status: u16,
}

#[derive(Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RouteLabels {
    method: &'static str,
    route: &'static str,
}

impl Default for ApiMetrics {
    fn default() -> Self {
        let durations = Family::<RouteLabels, Histogram>::new_with_constructor(|| Histogram::new(DURATION_BUCKETS));
        Self { requests: Family::default(), durations, port: Arc::default() }
    }
}

impl ApiMetrics {
    pub(super) fn attach(&self, api: Arc<Api>, connections: Arc<Connections>) {
        self.port.get_or_init(|| (api, connections));
    }

    pub(super) fn observe(&self, Served { method, route, status, duration }: Served) {
        self.requests.get_or_create(&RequestLabels { method, route, status }).inc();
        self.durations.get_or_create(&RouteLabels { method, route }).observe(duration.as_secs_f64());
    }
}

impl fmt::Debug for ApiMetrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ApiMetrics")
    }
}

impl Collector for ApiMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let help = "Server API requests, by `method`, `route` (the path template) and `status`. The status 499 means that \
            the caller disconnected before the response.";
        self.requests.encode(encoder.encode_descriptor("api_requests", help, None, MetricType::Counter)?)?;
        let help = "Time in seconds until the response to a server API request began, by `method` and `route`. It \
            includes the wait of a pull.";
        let name = "api_request_duration_seconds";
        self.durations.encode(encoder.encode_descriptor(name, help, None, MetricType::Histogram)?)?;

        let port = self.port.get();
        let gauges = [
            (
                "api_requests_in_flight",
                "Number of running server API requests. Beyond 1,024, requests are refused with 429.",
                port.map(|(api, _)| api.in_flight()),
            ),
            (
                "api_connections",
                "Number of open connections to the server API's port.",
                port.map(|(_, connections)| connections.open()),
            ),
        ];
        for (name, help, value) in gauges {
            let metric = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            if let Some(value) = value {
                ConstGauge::new(i64::try_from(value).unwrap_or(i64::MAX)).encode(metric)?;
            }
        }
        Ok(())
    }
}
