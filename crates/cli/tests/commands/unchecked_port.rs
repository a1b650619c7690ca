//! TLS without an authority checks no caller, so no route serves another host.

use std::process::Command;

use crate::support::{Process, eventually, quorate, run};

const POLICY: &str = include_str!("../../../server/tests/golden/policy.txt");
const ELSEWHERE: &str = "https://10.0.0.1:2379";
const REFUSAL: &str = "checks no caller";

#[test]
fn tls_without_an_authority_serves_only_loopback() {
    let script = "ip link set lo up && ip address add 10.0.0.1/32 dev lo && exec \"$@\"";
    let mut server = Command::new("unshare");
    server.args(["-n", "sh", "-c", script, "sh"]);
    if !server.status().is_ok_and(|it| it.success()) {
        eprintln!("SKIPPED: cannot make a network namespace");
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let certs = "certs create --dir . --server s1=10.0.0.1,127.0.0.1".split(' ');
    run(quorate().current_dir(&directory).args(certs)).ok();
    let options = "server --name s1 --data-dir data --client-listen 0.0.0.0:2379 \
        --peer-listen 127.0.0.1:2380 --initial-cluster s1=127.0.0.1:2380/10.0.0.1:2379 \
        --client-tls-cert s1.pem --client-tls-key s1.key";
    server.current_dir(&directory).arg(quorate().get_program());
    let server = Process::spawn(server.args(options.split(' ')));
    let inside = |words: &str| {
        let mut command = Command::new("nsenter");
        command.args(["-n", "-t", &server.id().to_string()]);
        run(command.current_dir(&directory).args(words.split(' ')))
    };
    eventually("the server has its namespace", || {
        directory.path().join("data").exists().then_some(())
    });
    let program = quorate().get_program().to_str().unwrap().to_owned();
    let client = |at, words| {
        inside(&format!(
            "{program} --cacert ca.pem --endpoints {at} {words}"
        ))
    };
    for words in ["kv put a 1", "group list"] {
        eventually("loopback is served", || {
            (client("https://127.0.0.1:2379", words).code == 0).then_some(())
        });
        let said = client(ELSEWHERE, words);
        assert!(said.err.contains(REFUSAL), "{said:?}");
    }

    let mut tried = 0;
    for line in POLICY.lines() {
        let body = match line.split_whitespace().collect::<Vec<_>>()[..] {
            [
                ..,
                "/etcdserverpb.Auth/Authenticate" | "/etcdserverpb.Auth/AuthStatus",
            ] => continue,
            [.., "->", _] => " --data {}",
            [path, "Role(View)", ..] if !path.contains('.') && !path.contains("/api/v2") => "",
            _ => continue,
        };
        let path = line.split(' ').next().unwrap();
        let said = inside(&format!(
            "curl -sm 5 --cacert ca.pem{body} {ELSEWHERE}{path}"
        ));
        let is_refusal = said.out.contains(REFUSAL) || said.out.contains("not found");
        assert!(is_refusal, "{path}: {said:?}");
        tried += 1;
    }
    assert!(tried > 40, "{tried}");
}
