//! Sends spans to an OpenTelemetry collector, with OTLP over HTTP.
//!
//! Invariants: one request is in flight at a time, and a failed batch is discarded, so that a slow or missing collector
//! costs only spans.

use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use opentelemetry::KeyValue;
use opentelemetry_otlp::{Protocol, RetryPolicy, SpanExporter, WithExportConfig as _, WithHttpConfig as _};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::SpanExporter as _;
use ordain_config::TracesConfig;
use ordain_runtime::health::Condition;
use ordain_runtime::telemetry::traces::SpanQueue;
use tokio_util::sync::CancellationToken;

use ordain_net::http::{HttpClient, HttpRequest};

const EXPORT_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_BATCH_SIZE: usize = 512;
/// Pause after a batch that was not full, so that the next one holds more spans.
const BATCH_DELAY: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub struct Exporter(SpanExporter);

impl Exporter {
    /// Returns `None` if no collector is configured. `host` identifies the process in its spans.
    pub fn new(config: &TracesConfig, host: &str) -> Result<Option<Self>, String> {
        let Some(endpoint) = &config.endpoint else { return Ok(None) };
        let client =
            HttpClient::new(config.ca_file.as_deref(), EXPORT_TIMEOUT).map_err(|error| error.to_string())?;
        let mut exporter = SpanExporter::builder()
            .with_http()
            .with_protocol(Protocol::HttpBinary)
            .with_endpoint(endpoint)
            .with_timeout(EXPORT_TIMEOUT)
            .with_retry_policy(RetryPolicy::disabled())
            .with_http_client(Collector { client, condition: Condition::alone("trace collector") })
            .build()
            .map_err(|error| error.to_string())?;
        let process = [
            KeyValue::new("service.name", "ordain"),
            KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
            KeyValue::new("host.name", host.to_owned()),
            KeyValue::new("process.pid", i64::from(std::process::id())),
        ];
        exporter.set_resource(&Resource::builder_empty().with_attributes(process).build());
        Ok(Some(Self(exporter)))
    }

    /// Exports spans until `stop` is cancelled, and then those that are still queued.
    pub async fn run(self, mut queue: SpanQueue, stop: CancellationToken) {
        loop {
            let mut batch = Vec::new();
            tokio::select! {
                biased;
                () = stop.cancelled() => {
                    queue.spans.close();
                    queue.spans.recv_many(&mut batch, MAX_BATCH_SIZE).await
                }
                count = queue.spans.recv_many(&mut batch, MAX_BATCH_SIZE) => count,
            };
            let count = batch.len();
            if count == 0 {
                return;
            }
            let is_exported = self.0.export(batch).await.is_ok();
            let counter = if is_exported { &queue.counts.exported } else { &queue.counts.failed };
            counter.fetch_add(count as u64, Ordering::Relaxed);
            if !is_exported && stop.is_cancelled() {
                return;
            }
            if count < MAX_BATCH_SIZE || !is_exported {
                stop.run_until_cancelled(tokio::time::sleep(BATCH_DELAY)).await;
            }
        }
    }
}

/// Makes the exporter's requests, and logs when they start and stop failing.
#[derive(Debug)]
struct Collector {
    client: HttpClient,
    condition: Condition,
}

#[async_trait::async_trait]
impl opentelemetry_http::HttpClient for Collector {
    async fn send_bytes(
        &self,
        request: hyper::Request<Bytes>,
    ) -> Result<hyper::Response<Bytes>, opentelemetry_http::HttpError> {
        let (head, body) = request.into_parts();
        let mut headers: Vec<_> =
            head.headers.iter().map(|(name, value)| (name.clone(), value.clone())).collect();
        headers
            .push((hyper::header::ACCEPT, hyper::header::HeaderValue::from_static("application/x-protobuf")));
        let request =
            HttpRequest { method: head.method, url: head.uri.to_string(), headers, body: Some(body) };
        let response = self
            .client
            .send(request)
            .await
            .inspect_err(|error| self.condition.set_unhealthy(error.to_string()))?;
        if response.status.is_success() {
            self.condition.set_healthy();
        } else {
            self.condition.set_unhealthy(format!("the collector answered {}", response.status));
        }
        Ok(hyper::Response::builder().status(response.status).body(response.body)?)
    }
}
