//! Sends the exporter's requests to the collector, on a thread that serves no chat traffic.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use cell_outbound::{Client, Limits};
use http::{Request, Response};
use opentelemetry_http::{HttpClient, HttpError};
use tokio::runtime::{Builder, Runtime};

/// A response holds at most a count of rejected spans and a message.
const RESPONSE_LEN_MAX: usize = 64 << 10;

#[derive(Debug)]
pub(crate) struct Collector {
    client: Client,
    limits: Limits,
    /// The SDK's thread has no runtime. The worker of this one also notices when an idle connection closes.
    runtime: Runtime,
    is_failing: AtomicBool,
}

impl Collector {
    pub(crate) fn new(timeout: Duration) -> io::Result<Self> {
        Ok(Self {
            client: Client::new("the trace collector"),
            limits: Limits { timeout, response_len_max: RESPONSE_LEN_MAX },
            runtime: Builder::new_multi_thread().worker_threads(1).thread_name("traces").enable_all().build()?,
            is_failing: AtomicBool::new(false),
        })
    }

    /// Logs the beginning and the end of an outage, instead of every request.
    fn report(&self, failure: Option<String>) {
        match (self.is_failing.swap(failure.is_some(), Ordering::Relaxed), failure) {
            (false, Some(error)) => {
                tracing::warn!(%error, "failed to export traces; spans are dropped until the collector accepts them");
            }
            (true, None) => tracing::info!("the collector accepts traces again"),
            (false, None) | (true, Some(_)) => {}
        }
    }
}

#[async_trait]
impl HttpClient for Collector {
    async fn send_bytes(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let (client, limits) = (self.client.clone(), self.limits);
        let response = self.runtime.spawn(async move { client.send_truncating(request, limits).await }).await?;
        self.report(match &response {
            Ok(response) if response.status().is_success() => None,
            Ok(response) => Some(format!("the collector answered {}", response.status())),
            Err(error) => Some(error.to_string()),
        });
        Ok(response?)
    }
}
