//! Real servers send their spans to a collector.

use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};

use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use prost::Message as _;
use serde_json::Value;

use crate::support::collector::{Collector, environment, hex};
use crate::support::{Cluster, Process, eventually};

const PARENT: &str = "00f067aa0ba902b7";

fn start(collector: &TcpListener, protocol: &str) -> (Cluster, Vec<Process>) {
    let cluster = Cluster::prepare();
    let start = |n| {
        let mut server = cluster.server_command(n);
        server
            .arg("--log-json")
            .stderr(std::fs::File::create(cluster.log_path(n)).unwrap())
            .envs(environment(collector, protocol));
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
    let _runtime = collector.serve(listener);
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
        let tenures = items
            .lines()
            .filter(|line| line.contains("\"kind\":\"tenure_"));
        (tenures.filter(|line| line.contains(&trace)).count() == 2).then_some(trace)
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
