//! A receiver of OTLP over HTTP. It decodes with the types that are generated from the official protobuf definitions.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::body::Bytes;
use axum::http::{HeaderMap, StatusCode, header};
use axum::routing::post;
use axum::serve::Listener;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::KeyValue;
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use prost::Message;
use tokio::task::JoinHandle;

/// Stops when it is dropped.
#[derive(Debug)]
pub struct Collector {
    requests: Arc<Mutex<Vec<(HeaderMap, ExportTraceServiceRequest)>>>,
    server: JoinHandle<std::io::Result<()>>,
}

#[derive(Debug, Clone)]
pub struct Span {
    pub name: String,
    /// The attributes of the span and of its resource.
    pub attributes: BTreeMap<String, String>,
    /// Unix nanoseconds.
    pub time: RangeInclusive<u64>,
    /// The child spans received so far.
    pub children: Vec<Span>,
}

impl Span {
    pub fn child(&self, name: &str) -> Option<&Span> {
        self.children.iter().find(|child| child.name == name)
    }

    /// Empty if it has no such attribute.
    pub fn get(&self, key: &str) -> &str {
        self.attributes.get(key).map_or("", String::as_str)
    }
}

impl Collector {
    pub fn start(listener: impl Listener<Addr: Debug>) -> Self {
        let requests = Arc::new(Mutex::new(Vec::new()));
        let received = requests.clone();
        let receive = move |headers: HeaderMap, body: Bytes| async move {
            if headers.get(header::CONTENT_TYPE).is_none_or(|kind| kind != "application/x-protobuf") {
                return StatusCode::UNSUPPORTED_MEDIA_TYPE;
            }
            let Ok(request) = ExportTraceServiceRequest::decode(body) else { return StatusCode::BAD_REQUEST };
            received.lock().expect("no panic happens under this lock").push((headers, request));
            StatusCode::OK
        };
        let router = Router::new().route("/v1/traces", post(receive));
        Self { requests, server: tokio::spawn(axum::serve(listener, router).into_future()) }
    }

    /// Every request so far with its headers, as text.
    pub fn dump(&self) -> String {
        format!("{:?}", self.requests.lock().expect("no panic happens under this lock"))
    }

    /// The root spans so far.
    pub fn traces(&self) -> Vec<Span> {
        let mut by_parent = ByParent::new();
        let requests = self.requests.lock().expect("no panic happens under this lock");
        for process_spans in requests.iter().flat_map(|(_, request)| &request.resource_spans) {
            let resource = || process_spans.resource.iter().flat_map(|resource| &resource.attributes);
            for span in process_spans.scope_spans.iter().flat_map(|scope| &scope.spans) {
                let decoded = Span {
                    name: span.name.clone(),
                    attributes: resource().chain(&span.attributes).filter_map(text).collect(),
                    time: span.start_time_unix_nano..=span.end_time_unix_nano,
                    children: Vec::new(),
                };
                let is_root = span.parent_span_id.is_empty();
                let parent = if is_root { Vec::new() } else { [&span.trace_id[..], &span.parent_span_id].concat() };
                by_parent.entry(parent).or_default().push(([&span.trace_id[..], &span.span_id].concat(), decoded));
            }
        }
        take_children(&mut by_parent, &[])
    }
}

impl Drop for Collector {
    fn drop(&mut self) {
        self.server.abort();
    }
}

/// Spans with their IDs, by the ID of their parent. An ID here is the trace ID and the span ID, and roots have an empty parent.
type ByParent = BTreeMap<Vec<u8>, Vec<(Vec<u8>, Span)>>;

fn take_children(by_parent: &mut ByParent, parent: &[u8]) -> Vec<Span> {
    let children = by_parent.remove(parent).unwrap_or_default();
    children.into_iter().map(|(id, span)| Span { children: take_children(by_parent, &id), ..span }).collect()
}

fn text(attribute: &KeyValue) -> Option<(String, String)> {
    match attribute.value.as_ref()?.value.as_ref()? {
        Value::StringValue(value) => Some((attribute.key.clone(), value.clone())),
        _ => None,
    }
}
