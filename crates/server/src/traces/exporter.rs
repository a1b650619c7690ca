//! Sends spans to the collector, on a thread that nothing waits for.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use opentelemetry::KeyValue;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::trace::{BatchSpanProcessor, SpanData, SpanExporter, SpanProcessor as _};
use tokio::runtime::Runtime;

/// The batching thread has no runtime, and the OTLP clients need one.
#[derive(Debug)]
struct Exporter {
    otlp: opentelemetry_otlp::SpanExporter,
    runtime: Runtime,
    is_failing: Arc<AtomicBool>,
}

impl SpanExporter for Exporter {
    async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
        let sent = self.runtime.block_on(self.otlp.export(batch));
        match (
            &sent,
            self.is_failing.swap(sent.is_err(), Ordering::Relaxed),
        ) {
            (Err(error), false) => tracing::warn!(%error, "cannot export traces: dropping spans"),
            (Ok(()), true) => tracing::info!("exporting traces again"),
            _ => {}
        }
        sent
    }

    fn set_resource(&mut self, resource: &Resource) {
        self.otlp.set_resource(resource);
    }
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name)
        .ok()
        .filter(|it| !it.is_empty())
        .map(|it| it.to_ascii_lowercase())
}

/// Rejects values that OpenTelemetry's SDK accepts silently. With them it would sample every call,
/// loop without a pause, drop every span, or send another encoding.
fn check_variables() -> Result<(), String> {
    let samplers = ["always_on", "always_off", "traceidratio"];
    if let Ok(name) = std::env::var("OTEL_TRACES_SAMPLER")
        && !name.is_empty()
        && !samplers.contains(&name.strip_prefix("parentbased_").unwrap_or(&name))
    {
        return Err(format!(
            "OTEL_TRACES_SAMPLER is {name:?}, not one of {samplers:?} with or without `parentbased_`"
        ));
    }
    let settings = [
        ("PROTOCOL", ["http/protobuf", "grpc"]),
        ("COMPRESSION", ["gzip", "none"]),
    ];
    for (setting, known) in settings {
        for name in ["", "TRACES_"].map(|it| format!("OTEL_EXPORTER_OTLP_{it}{setting}")) {
            if variable(&name).is_some_and(|it| !known.contains(&it.trim())) {
                return Err(format!("{name} must be one of {known:?}"));
            }
        }
    }
    for name in [
        "OTEL_BSP_SCHEDULE_DELAY",
        "OTEL_BSP_MAX_QUEUE_SIZE",
        "OTEL_BSP_MAX_EXPORT_BATCH_SIZE",
    ] {
        // The queue is allocated at once, with 350 bytes for each span.
        if variable(name).is_some_and(|it| !matches!(it.parse(), Ok(1..=65_536_u32))) {
            return Err(format!("{name} must be 1 to 65536"));
        }
    }
    Ok(())
}

fn resource(server: &str) -> Resource {
    let given = Resource::builder().build();
    let given = given
        .iter()
        .filter(|(_, it)| !it.as_str().starts_with("unknown_service"));
    Resource::builder_empty()
        .with_service_name("quorate")
        .with_attribute(KeyValue::new("service.version", crate::VERSION))
        .with_attribute(KeyValue::new("service.instance.id", server.to_owned()))
        .with_attributes(given.map(|(key, value)| KeyValue::new(key.clone(), value.clone())))
        .build()
}

/// `None` unless the environment asks for traces.
pub(super) fn start(
    server: &str,
    is_failing: &Arc<AtomicBool>,
) -> Result<Option<BatchSpanProcessor>, Box<dyn std::error::Error>> {
    let endpoint = variable("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT")
        .or_else(|| variable("OTEL_EXPORTER_OTLP_ENDPOINT"));
    let is_asked =
        variable("OTEL_TRACES_EXPORTER").map_or(endpoint.is_some(), |it| it.contains("otlp"));
    if !is_asked || variable("OTEL_SDK_DISABLED").is_some_and(|it| it == "true") {
        return Ok(None);
    }
    check_variables()?;
    if endpoint.is_some_and(|it| !it.starts_with("http://")) {
        return Err(
            "the endpoint must begin with http://; for TLS, run a collector on this host".into(),
        );
    }
    // The SDK would silently sample every call.
    let is_ratio = |text: String| text.parse().is_ok_and(|it: f64| (0.0..=1.0).contains(&it));
    if !variable("OTEL_TRACES_SAMPLER_ARG").is_none_or(is_ratio) {
        return Err("OTEL_TRACES_SAMPLER_ARG must be a number from 0 to 1, such as 0.01".into());
    }
    // Between exports, its thread notices when the collector closes the connection.
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()?;
    let built = {
        let _inside = runtime.enter();
        opentelemetry_otlp::SpanExporter::builder().build()
    };
    let otlp = match built {
        Ok(otlp) => otlp,
        Err(error) => {
            // Dropping it inside another runtime would panic.
            runtime.shutdown_background();
            return Err(error.into());
        }
    };
    let is_failing = Arc::clone(is_failing);
    let mut processor = BatchSpanProcessor::builder(Exporter {
        otlp,
        runtime,
        is_failing,
    })
    .build();
    processor.set_resource(&resource(server));
    Ok(Some(processor))
}
