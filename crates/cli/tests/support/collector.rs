//! A collector of spans, built on OpenTelemetry's protobuf package.

use std::net::TcpListener;
use std::sync::{Arc, Mutex};

use opentelemetry_proto::tonic::collector::trace::v1::trace_service_server::{
    TraceService, TraceServiceServer,
};
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTraceServiceRequest, ExportTraceServiceResponse,
};
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::trace::v1::Span;
use tokio::runtime::Runtime;

use super::eventually;

#[derive(Clone, Default)]
pub(crate) struct Collector(pub(crate) Arc<Mutex<Vec<Span>>>);

#[tonic::async_trait]
impl TraceService for Collector {
    async fn export(
        &self,
        request: tonic::Request<ExportTraceServiceRequest>,
    ) -> tonic::Result<tonic::Response<ExportTraceServiceResponse>> {
        let scopes = request
            .into_inner()
            .resource_spans
            .into_iter()
            .flat_map(|it| it.scope_spans);
        self.0
            .lock()
            .unwrap()
            .extend(scopes.flat_map(|it| it.spans));
        Ok(tonic::Response::new(Default::default()))
    }
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|it| format!("{it:02x}")).collect()
}

impl Collector {
    /// Takes spans by gRPC until the result is dropped.
    pub(crate) fn serve(&self, listener: TcpListener) -> Runtime {
        let (runtime, service) = (
            Runtime::new().unwrap(),
            TraceServiceServer::new(self.clone()),
        );
        runtime.spawn(async {
            listener.set_nonblocking(true).unwrap();
            let incoming = tonic::transport::server::TcpIncoming::from(
                tokio::net::TcpListener::from_std(listener).unwrap(),
            );
            tonic::transport::Server::builder()
                .serve_with_incoming(service, incoming)
                .await
        });
        runtime
    }

    pub(crate) fn find(&self, is_it: impl Fn(&Span) -> bool) -> Span {
        eventually("a span", || {
            self.0.lock().unwrap().iter().find(|it| is_it(it)).cloned()
        })
    }

    pub(crate) fn children(&self, parent: &Span) -> String {
        let mut all = self.0.lock().unwrap().clone();
        all.retain(|it| it.trace_id == parent.trace_id && it.parent_span_id == parent.span_id);
        all.sort_by_key(|it| it.start_time_unix_nano);
        Vec::from_iter(all.into_iter().map(|it| it.name)).join(" ")
    }
}

/// The variables by which a server sends its spans there.
pub(crate) fn environment(collector: &TcpListener, protocol: &str) -> Vec<(&'static str, String)> {
    let endpoint = format!("http://{}", collector.local_addr().unwrap());
    vec![
        ("OTEL_EXPORTER_OTLP_ENDPOINT", endpoint),
        ("OTEL_EXPORTER_OTLP_PROTOCOL", protocol.into()),
        ("OTEL_EXPORTER_OTLP_TIMEOUT", "2000".into()),
        ("OTEL_TRACES_SAMPLER", "parentbased_always_off".into()),
        ("OTEL_BSP_SCHEDULE_DELAY", "50".into()),
    ]
}

/// An attribute that is a text or a number.
pub(crate) fn attribute(span: &Span, key: &str) -> Option<String> {
    let found = span
        .attributes
        .iter()
        .find(|attribute| attribute.key == key)?;
    match found.value.as_ref()?.value.as_ref()? {
        Value::StringValue(text) => Some(text.clone()),
        Value::IntValue(number) => Some(number.to_string()),
        _ => None,
    }
}
