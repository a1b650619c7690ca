//! A full disk, on a small tmpfs, and a stalled disk, on a frozen file system. The tests need root
//! to mount it.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use crate::support::{Cluster, Process, eventually, get, quorate, run};

/// A mounted tmpfs, unmounted when dropped.
pub(crate) struct Small<'a>(&'a Path);

impl<'a> Small<'a> {
    pub(crate) fn mount(at: &'a Path, size: &str) -> Option<Self> {
        std::fs::create_dir_all(at).unwrap();
        let mounted = Command::new("mount")
            .args(["-t", "tmpfs", "-o", &format!("size={size}"), "tmpfs"])
            .arg(at)
            .output();
        mounted
            .is_ok_and(|mounted| mounted.status.success())
            .then_some(Self(at))
    }
}

impl Drop for Small<'_> {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(self.0).status();
    }
}

#[test]
fn a_full_disk_stops_that_server_with_a_hint_and_loses_nothing() {
    let mut cluster = Cluster::prepare();
    let place = cluster.directory().join("small");
    let Some(_mounted) = Small::mount(&place, "256m") else {
        eprintln!("SKIPPED: mounting a tmpfs needs root; the full disk was not tested");
        return;
    };
    cluster.place(0, &place.join("s1"));
    for n in 0..3 {
        cluster.start_server(n);
    }
    cluster.wait_ready();
    cluster.run(&["group", "create", "before"]).ok();

    // Fill the disk completely.
    let filler = place.join("filler");
    let mut file = std::fs::File::create(&filler).unwrap();
    let block = vec![0; 64 * 1024];
    while std::io::Write::write_all(&mut file, &block).is_ok() {}
    drop(file);

    // The others accept large changes, until the full server has used up the space it had reserved.
    let label = format!("k={}", "v".repeat(60_000));
    let mut full = cluster.take_server(0);
    let mut n = 0;
    let status = eventually("the full server stops", || {
        n += 1;
        cluster
            .run(&[
                "group",
                "create",
                &format!("big/{n:04}"),
                "--require",
                &label,
            ])
            .ok();
        full.0.try_wait().unwrap()
    });
    assert_eq!(status.code(), Some(1), "{status}");
    let log = std::fs::read_to_string(cluster.log_path(0)).unwrap();
    assert!(
        log.contains("no space left") && log.contains("hint: free space"),
        "{log}"
    );

    // With space again, the server comes back, and has everything that was acknowledged.
    std::fs::remove_file(&filler).unwrap();
    cluster.start_server(0);
    let endpoint = cluster.endpoint(0);
    let list = || {
        run(quorate().args([
            "--endpoints",
            &endpoint,
            "--timeout",
            "20s",
            "group",
            "list",
            "-o",
            "json",
        ]))
    };
    let groups: serde_json::Value = serde_json::from_str(&list().ok()).unwrap();
    assert_eq!(
        groups.as_array().unwrap().len(),
        n + 1,
        "everything acknowledged, on the server that was full"
    );
}

/// A file system on a loop device that can be frozen. Thawed and unmounted when dropped.
pub(crate) struct Freezable<'a>(&'a Path);

fn works(program: &str, arguments: &[&str], at: &Path) -> bool {
    let ran = Command::new(program).args(arguments).arg(at).output();
    ran.is_ok_and(|ran| ran.status.success())
}

impl<'a> Freezable<'a> {
    pub(crate) fn mount(image: &Path, at: &'a Path) -> Option<Self> {
        std::fs::create_dir_all(at).unwrap();
        std::fs::File::create(image)
            .unwrap()
            .set_len(512 << 20)
            .unwrap();
        let image = image.to_str().expect("a plain path");
        let made = works("mkfs.ext4", &["-q", "-F"], Path::new(image))
            && works("mount", &["-o", "loop", image], at);
        let mounted = made.then_some(Self(at))?;
        // Some systems can mount, but not freeze.
        (mounted.freeze() && mounted.thaw()).then_some(mounted)
    }

    /// Mounts over it what a power cut would leave: a copy of its image, without its cache.
    pub(crate) fn cut_power(&self, image: &Path) -> Self {
        let copy = image.with_extension("cut");
        assert!(works(
            "cp",
            &["--sparse=always", image.to_str().unwrap()],
            &copy
        ));
        assert!(works(
            "mount",
            &["-o", "loop", copy.to_str().unwrap()],
            self.0
        ));
        Self(self.0)
    }

    pub(crate) fn freeze(&self) -> bool {
        works("fsfreeze", &["-f"], self.0)
    }

    fn thaw(&self) -> bool {
        works("fsfreeze", &["-u"], self.0)
    }
}

impl Drop for Freezable<'_> {
    fn drop(&mut self) {
        self.thaw();
        let _ = Command::new("umount").arg("-l").arg(self.0).status();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_whose_disk_stands_still_hands_over_and_says_so() {
    let mut cluster = Cluster::prepare().timed();
    let (place, image) = (
        cluster.directory().join("frozen"),
        cluster.directory().join("image"),
    );
    let Some(disk) = Freezable::mount(&image, &place) else {
        eprintln!(
            "SKIPPED: freezing a file system needs root, loop devices and mkfs.ext4; the stalled disk was not tested"
        );
        return;
    };
    cluster.place(0, &place.join("s1"));
    for n in 0..3 {
        cluster.start_server(n);
    }
    tokio::task::block_in_place(|| cluster.wait_ready());
    tokio::task::block_in_place(|| {
        eventually("the first server leads", || {
            let led = || {
                cluster
                    .run(&["status", "-o", "json", "--timeout", "5s"])
                    .out
            };
            let moved = cluster.run(&["transfer-leader", "--to", "s1", "--timeout", "5s"]);
            (moved.code == 0 && led().contains("\"leader\"")).then_some(())
        });
    });
    while cluster.leader().await != 0 {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }

    assert!(disk.freeze(), "it froze before");
    let frozen = Instant::now();
    let create = |name: &str| {
        cluster
            .run(&["group", "create", name, "--timeout", "20s"])
            .ok()
    };
    // A stall shows only while there is something to write.
    tokio::task::block_in_place(|| create("while-frozen"));
    let others = cluster.endpoint(1);
    let handed_over = tokio::task::block_in_place(|| {
        eventually("another server leads", || {
            let metrics = get(&cluster.endpoint(0), "/metrics");
            let leads = metrics.contains("\nquorate_backbone_is_leader 1\n");
            (!leads).then(|| frozen.elapsed())
        })
    });
    println!("handed over {handed_over:?} after its disk stood still");
    let (verbose, metrics) = (
        get(&cluster.endpoint(0), "/readyz?verbose"),
        get(&cluster.endpoint(0), "/metrics"),
    );
    assert!(
        verbose.contains("[-] disk failed: it has finished no write for"),
        "{verbose}"
    );
    assert!(metrics.contains("\nquorate_disk_stalled 1\n"), "{metrics}");
    tokio::task::block_in_place(|| create("on-another-leader"));
    let status = cluster.run(&["status", "--timeout", "5s"]).out;
    assert!(status.contains("has finished no write for"), "{status}");
    assert!(get(&others, "/readyz").starts_with("HTTP/1.1 200"));
    for other in [1, 2] {
        eventually("each console shows it", || {
            let overview = get(&cluster.endpoint(other), "/api/v1/overview");
            overview.contains("disk_stalled").then_some(())
        });
    }

    assert!(disk.thaw(), "it thaws");
    tokio::task::block_in_place(|| {
        eventually("its disk works again", || {
            let ready = get(&cluster.endpoint(0), "/readyz?verbose");
            ready.contains("[+] disk ok").then_some(())
        });
    });
    tokio::task::block_in_place(|| create("after"));
    let log = std::fs::read_to_string(cluster.log_path(0)).unwrap();
    assert!(log.contains("the disk is stalled"), "{log}");
    assert!(log.contains("the disk is writing again"), "{log}");
    assert!(
        handed_over < Duration::from_secs(15),
        "handed over {handed_over:?} after its disk stood still"
    );
}

#[test]
#[ignore = "variant"]
fn a_server_that_lags_sends_agents_and_holders_of_new_leases_elsewhere() {
    let mut cluster = Cluster::prepare().timed();
    let [place, image, file] =
        ["frozen", "image", "agent.toml"].map(|it| cluster.directory().join(it));
    let Some(disk) = Freezable::mount(&image, &place) else {
        eprintln!("SKIPPED: freezing a file system needs root, loop devices and mkfs.ext4");
        return;
    };
    cluster.place(0, &place.join("s1"));
    (0..3).for_each(|at| cluster.start_server(at));
    std::fs::write(&file, "node = 'n1'\ncommands = {}\n").unwrap();
    let mut agent = quorate();
    agent.args([
        "--endpoints",
        &cluster.endpoint(0),
        "agent",
        "--ttl",
        "3s",
        "--config",
    ]);
    let _agent = Process::spawn(agent.arg(file).env("XDG_STATE_HOME", cluster.directory()));
    let others = cluster.endpoints()[1..].join(",");
    let ask = |arguments: &[&str]| run(quorate().args(["--endpoints", &others]).args(arguments));
    eventually("the agent is there", || {
        ask(&["op", "agents"]).out.contains("n1").then_some(())
    });
    assert!(disk.freeze(), "it froze before");
    // Once its window of appends is full, the leader sends it no more.
    eventually("the agent is away", || {
        ask(&["bench", "--time", "200ms", "--size", "10000", "put@1"]);
        let agents = ask(&["op", "agents"]);
        (agents.code == 0 && !agents.out.contains("n1")).then_some(())
    });

    ask(&["lease", "grant", "1h", "--id", "7"]).ok();
    let address = cluster.endpoint(0).replace("http://", "");
    let mut stream = TcpStream::connect(address).unwrap();
    let (patience, mut answer) = (Duration::from_secs(30), String::new());
    stream.set_read_timeout(Some(patience)).unwrap();
    let request = "POST /v3/lease/keepalive HTTP/1.0\r\nContent-Length: 8\r\n\r\n{\"ID\":7}";
    stream.write_all(request.as_bytes()).unwrap();
    stream.read_to_string(&mut answer).unwrap();
    // Clients go elsewhere on UNAVAILABLE. "No leader" would come only after a call's timeout.
    assert!(answer.contains(r#""grpc_code":14"#), "{answer}");
    assert!(answer.contains("waiting for the applied index"), "{answer}");
}

#[test]
#[ignore = "variant"]
fn a_standby_or_watch_at_a_server_whose_disk_hangs_does_not_wait_there() {
    let mut cluster = Cluster::prepare().timed();
    let [place, image, ran] = ["frozen", "image", "ran"].map(|it| cluster.directory().join(it));
    let Some(disk) = Freezable::mount(&image, &place) else {
        eprintln!("SKIPPED: freezing a file system needs root, loop devices and mkfs.ext4");
        return;
    };
    cluster.place(0, &place.join("s1"));
    (0..3).for_each(|at| cluster.start_server(at));
    cluster.wait_ready();
    let (frozen, others) = (cluster.endpoint(0), cluster.endpoints()[1..].join(","));
    let ask = |arguments: &[&str]| run(quorate().args(["--endpoints", &others]).args(arguments));
    let contend = |endpoints: &str, name: &str, command: &[&str]| {
        let mut contend = quorate();
        contend.args(["--endpoints", endpoints, "contend", "g", "--create"]);
        let node = Process::spawn(
            contend
                .args(["--name", name, "--ttl", "6s", "--"])
                .args(command),
        );
        eventually("it contends", || {
            ask(&["why", "g"]).out.contains(name).then_some(())
        });
        node
    };
    let mut holder = contend(&others, "n1", &["sleep", "600"]);
    let _standby = contend(&frozen, "n2", &["sleep", "600"]);
    let mut watch = TcpStream::connect(frozen.replace("http://", "")).unwrap();
    let body = r#"{"create_request":{"key":"YQ=="}}"#;
    write!(
        watch,
        "POST /v3/watch HTTP/1.0\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    )
    .unwrap();

    assert!(disk.freeze(), "it froze before");
    eventually("the server lags", || {
        ask(&["bench", "--time", "200ms", "--size", "10000", "put@1"]);
        get(&frozen, "/leader/g").contains("lags").then_some(())
    });
    holder.kill();
    eventually("the holder is gone", || {
        let why = ask(&["why", "g"]);
        (why.code == 0 && !why.out.contains("active, n1")).then_some(())
    });
    let _next = contend(
        &others,
        "n3",
        &[
            "sh",
            "-c",
            "touch \"$0\"; exec sleep 600",
            ran.to_str().unwrap(),
        ],
    );
    eventually("the next contender leads", || ran.exists().then_some(()));

    let mut answer = String::new();
    watch
        .set_read_timeout(Some(Duration::from_secs(60)))
        .unwrap();
    watch.read_to_string(&mut answer).unwrap();
    assert!(answer.contains("waiting for the applied index"), "{answer}");
    assert!(call_until_closed(&frozen).is_go_away());
}

/// Returns what has ended a connection that repeats a probe.
#[tokio::main]
async fn call_until_closed(endpoint: &str) -> h2::Error {
    let socket = tokio::net::TcpStream::connect(endpoint.replace("http://", "")).await;
    let (sender, connection) = h2::client::handshake(socket.unwrap()).await.unwrap();
    tokio::spawn(connection);
    let call = async || {
        let head = http::Request::get(format!("{endpoint}/livez"))
            .body(())
            .unwrap();
        sender
            .clone()
            .ready()
            .await?
            .send_request(head, true)?
            .0
            .await
    };
    let deadline = Instant::now() + Duration::from_secs(60);
    loop {
        if let Err(error) = call().await {
            return error;
        }
        assert!(Instant::now() < deadline, "the connection stays open");
    }
}
