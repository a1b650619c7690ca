//! Real servers send their spans to a collector that is built on OpenTelemetry's protobuf package.

use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use opentelemetry_proto::tonic::collector::trace::v1::trace_service_server::{
    TraceService, TraceServiceServer,
};
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTraceServiceRequest, ExportTraceServiceResponse,
};
use opentelemetry_proto::tonic::trace::v1::Span;
use prost::Message as _;
use serde_json::Value;

use crate::support::{Cluster, Process, eventually};

const PARENT: &str = "00f067aa0ba902b7";

#[derive(Clone, Default)]
struct Collector(Arc<Mutex<Vec<Span>>>);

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

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|it| format!("{it:02x}")).collect()
}

impl Collector {
    fn find(&self, is_it: impl Fn(&Span) -> bool) -> Span {
        eventually("a span", || {
            self.0.lock().unwrap().iter().find(|it| is_it(it)).cloned()
        })
    }

    fn children(&self, parent: &Span) -> String {
        let mut all = self.0.lock().unwrap().clone();
        all.retain(|it| it.trace_id == parent.trace_id && it.parent_span_id == parent.span_id);
        all.sort_by_key(|it| it.start_time_unix_nano);
        Vec::from_iter(all.into_iter().map(|it| it.name)).join(" ")
    }
}

fn start(collector: &TcpListener, protocol: &str) -> (Cluster, Vec<Process>) {
    let cluster = Cluster::prepare();
    let start = |n| {
        let mut server = cluster.server_command(n);
        server
            .arg("--log-json")
            .stderr(std::fs::File::create(cluster.log_path(n)).unwrap())
            .envs([
                (
                    "OTEL_EXPORTER_OTLP_ENDPOINT",
                    &*format!("http://{}", collector.local_addr().unwrap()),
                ),
                ("OTEL_EXPORTER_OTLP_PROTOCOL", protocol),
                ("OTEL_EXPORTER_OTLP_TIMEOUT", "2000"),
                ("OTEL_TRACES_SAMPLER", "parentbased_always_off"),
                ("OTEL_BSP_SCHEDULE_DELAY", "50"),
            ]);
        Process::spawn(&mut server)
    };
    let servers = (0..3).map(start).collect();
    cluster.wait_ready();
    (cluster, servers)
}

fn put(cluster: &Cluster, n: usize, trace: &str, flags: &str) {
    let body = r#"{"key":"aw=="}"#;
    let head = format!(
        "traceparent: 00-{trace}-{PARENT}-{flags}\r\ncontent-length: {}",
        body.len()
    );
    let mut stream = TcpStream::connect(cluster.endpoint(n).trim_start_matches("http://")).unwrap();
    write!(stream, "POST /v3/kv/put HTTP/1.0\r\n{head}\r\n\r\n{body}").unwrap();
    let answer = std::io::read_to_string(stream).unwrap();
    assert!(answer.contains("200 OK"), "{answer}");
}

#[test]
fn a_call_and_a_failover_are_each_one_trace_that_the_logs_name() {
    let (listener, collector) = (
        TcpListener::bind("127.0.0.1:0").unwrap(),
        Collector::default(),
    );
    let (cluster, _servers) = start(&listener, "grpc");
    let (runtime, service) = (
        tokio::runtime::Runtime::new().unwrap(),
        TraceServiceServer::new(collector.clone()),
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
    cluster.run(&["audit", "on"]).ok();
    cluster.run(&["audit", "record-keys", "k"]).ok();
    let unsampled = "ab".repeat(16);
    put(&cluster, 0, &unsampled, "00");
    let mut stages = [0, 1, 2].map(|n| {
        let trace = format!("{:032x}", n + 1);
        put(&cluster, n, &trace, "01");
        collector.find(|it| hex(&it.trace_id) == trace && it.name == "apply");
        collector.children(
            &collector.find(|it| hex(&it.trace_id) == trace && hex(&it.parent_span_id) == PARENT),
        )
    });
    stages.sort();
    assert_eq!(
        stages,
        [
            "queue commit apply",
            "queue forward commit apply",
            "queue forward commit apply"
        ]
    );
    assert!(
        collector
            .0
            .lock()
            .unwrap()
            .iter()
            .all(|it| hex(&it.trace_id) != unsampled)
    );
    assert!(
        cluster
            .run(&["audit", "key", "k", "-o", "json"])
            .ok()
            .contains(&unsampled)
    );

    cluster.run(&["group", "create", "g", "--readiness"]).ok();
    let contend = |name: &str, shown: &str| {
        let node = Process::spawn(&mut cluster.quorate(&[
            "contend", "g", "--name", name, "--ttl", "2s", "--", "sleep", "600",
        ]));
        eventually(shown, || {
            cluster.run(&["why", "g"]).out.contains(shown).then_some(())
        });
        node
    };
    let (mut leader, mut seen) = (contend("n1", "active, n1"), Vec::new());
    // A starved server can get the successor's report before it has noticed the failover. The
    // report then has a trace of its own, and the next failover is tried.
    let trace = ["n2", "n3", "n4"].into_iter().find_map(|name| {
        std::mem::replace(&mut leader, contend(name, name)).kill();
        let failover = collector.find(|it| it.name == "failover" && !seen.contains(&it.trace_id));
        assert_eq!(collector.children(&failover), "expiry vacant preparing");
        let trace = hex(&failover.trace_id);
        seen.push(failover.trace_id);
        let items = cluster.run(&["audit", "group", "g", "-o", "json"]).ok();
        (items.matches(&trace).count() == 2).then_some(trace)
    });
    let trace = trace.expect("the expiry and the report share a trace");
    eventually("the log names the trace", || {
        let logs: String = (0..3)
            .map(|n| std::fs::read_to_string(cluster.log_path(n)).unwrap())
            .collect();
        logs.lines()
            .flat_map(str::parse::<Value>)
            .find(|it| it["trace_id"] == trace)
    });
}

#[test]
fn a_collector_that_never_answers_stops_no_call_and_shows_in_the_status() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (cluster, mut servers) = start(&listener, "http/protobuf");
    put(&cluster, 0, &"cd".repeat(16), "01");
    listener.set_nonblocking(true).unwrap();
    let (mut stream, _) = eventually("an export", || listener.accept().ok());
    let mut request = vec![0; 1 << 16];
    let length = stream.read(&mut request).unwrap();
    let body = request.windows(4).position(|it| it == b"\r\n\r\n").unwrap() + 4;
    assert!(request.starts_with(b"POST /v1/traces "));
    assert!(ExportTraceServiceRequest::decode(&request[body..length]).is_ok());
    eventually("a warning", || {
        put(&cluster, 0, &"cd".repeat(16), "01");
        let status = cluster.run(&["status"]);
        (status.out + &status.err)
            .contains("cannot export traces")
            .then_some(())
    });
    servers[0].signal(rustix::process::Signal::TERM);
    assert_eq!(servers[0].wait(), 0);
}
