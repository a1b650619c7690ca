//! Limits of rates and of sizes.

use std::io::{Read, Write};
use std::time::{Duration, Instant};

use quorate_client::{Client, ClientOptions, SessionOptions};

use crate::support::Cluster;

#[tokio::test]
async fn a_limited_user_gets_its_rate_and_the_sdk_waits_for_it() {
    let cluster = Cluster::start();
    cluster.run(&["overload", "limit", "anonymous", "5"]).ok();
    let client = Client::lazy([cluster.endpoint(0)], ClientOptions::default()).unwrap();
    client.overload().await.unwrap();
    let (kv, began) = (client.kv(), Instant::now());
    for _ in 0..15 {
        kv.put("a", "b").await.unwrap();
    }
    assert!(began.elapsed() >= Duration::from_secs(2), "five are free");
    let began = Instant::now();
    for _ in 0..10 {
        let opened = client.open_session(SessionOptions::default()).await;
        let (session, _events) = opened.unwrap();
        session.close().await.unwrap();
    }
    assert!(began.elapsed() >= Duration::from_millis(800));
    let said = cluster.run(&["overload", "unlimit", "anonymous"]).ok();
    assert_eq!(said, "the mode is normal\n");
    let again = cluster.run(&["overload", "unlimit", "anonymous"]);
    assert!(again.code == 0 && again.err.contains("has no limit"));
}

#[test]
fn json_takes_a_few_times_its_size_whatever_its_shape() {
    let mut cluster = Cluster::single();
    let status = format!("/proc/{}/status", cluster.server(0).id());
    let peak_mib = || {
        let status = std::fs::read_to_string(&status).unwrap();
        let mut words = status.split_whitespace().skip_while(|it| *it != "VmHWM:");
        words.nth(1).unwrap().parse::<usize>().unwrap() >> 10
    };
    let before = peak_mib();
    let item = format!("{}0{},", r#"{"":"#.repeat(100), "}".repeat(100));
    let list = format!("[{}0]", item.repeat(5_500));
    let operations = r#"{"request_put":{}},"#.repeat(200_000);
    for (path, body) in [
        ("range", format!(r#"{{"key":"YQ==","unknown":{list}}}"#)),
        ("range", format!(r#"{{"key":{list}}}"#)),
        ("range", format!(r#"{{"limit":{list:?}}}"#)),
        ("txn", format!(r#"{{"success":[{operations}{{}}]}}"#)),
    ] {
        let endpoint = cluster.endpoint(0);
        let mut stream = std::net::TcpStream::connect(&endpoint["http://".len()..]).unwrap();
        let (length, mut answer) = (body.len(), String::new());
        let head = format!("POST /v3/kv/{path} HTTP/1.0\r\nContent-Length: {length}\r\n\r\n");
        stream.write_all((head + &body).as_bytes()).unwrap();
        stream.read_to_string(&mut answer).unwrap();
        assert!(!answer.contains("too large"), "{answer}");
        let grown = peak_mib() - before;
        assert!(grown < 100, "{grown} MiB after {answer}");
    }
}
