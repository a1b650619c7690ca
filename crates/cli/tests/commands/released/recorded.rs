//! The folders that `tests/released/record` has made of a server, an agent and a backup.

use std::fs;
use std::net::TcpStream;

use quorate_zookeeper::Client;
use quorate_zookeeper::wire::{Hello, ReadKind, Reply, Request};
use serde_json::Value;

use super::{Fixture, contents};
use crate::support::{Process, eventually, free_ports, quorate, run};

const RELEASES: [&str; 2] = ["61c5b23-server", "6513855-server"];

fn values(text: &str) -> Vec<Value> {
    let values = serde_json::Deserializer::from_str(text).into_iter();
    values.map(Result::unwrap).collect()
}

impl Fixture {
    /// Compares one member of a command's JSON with what the release printed.
    fn check_member(&self, words: &str, member: &str) {
        let file = format!("{}.json", words.split(' ').next().unwrap());
        let members = |text: String| -> Vec<Value> {
            let values = values(&text).into_iter();
            values.map(|value| value[member].clone()).collect()
        };
        let released = members(fs::read_to_string(self.path(&file)).unwrap());
        assert!(released.first().is_some_and(|first| !first.is_null()));
        let found = members(self.run(&format!("{words} -o json")).ok());
        assert_eq!(found, released, "{words}");
    }

    fn check_state(&self) {
        self.check_member("kv get config/ --prefix", "pairs");
        self.check_member("access list", "roles");
        assert!(
            self.run("group show jobs/2")
                .ok()
                .contains(r#""prefer":[["zone","a"]]"#)
        );
        assert!(self.run("shards list store").ok().contains("store/0003"));
        assert_eq!(self.json("op show 1")["status"], "done");
    }
}

#[test]
fn a_directory_and_an_agents_files_of_each_release_open() {
    for release in RELEASES {
        let fixture = Fixture::new(release, None);
        let journal = contents(&fixture.path("agent"));
        // The second start reads what this release has written.
        drop(fixture.serve());
        let _server = fixture.serve();
        fixture.check_state();
        fixture.check_member("audit key config/7", "at_ms");
        fixture.run("audit verify").ok();

        let _agent = Process::spawn(&mut fixture.command(None, "agent --config agent.toml"));
        fixture.run("op run rolling work --no-drain").ok();
        eventually("the agent has run the step", || {
            (fixture.json("op show 2")["status"] == "done").then_some(())
        });
        assert_eq!(fs::read_to_string(fixture.path("ran")).unwrap(), "2\n");
        let (entry, released) = (journal.iter())
            .find(|(path, _)| path.ends_with("1-0.json"))
            .unwrap();
        assert_eq!(fs::read(entry).unwrap(), *released);
    }
}

#[test]
fn a_backup_of_each_release_is_restored() {
    for release in RELEASES {
        let fixture = Fixture::new(release, None);
        fs::remove_dir_all(fixture.path("data")).unwrap();
        let mut restore = quorate();
        restore.args(["snapshot", "restore", "--epoch=1", "--ttl-longest", "1s"]);
        restore.arg(fixture.path("backup.snap"));
        let server = fixture.server();
        let flags = server.get_args().skip_while(|word| *word != "server");
        run(restore.args(flags.skip(1))).ok();
        let _server = fixture.serve();
        fixture.check_state();
    }
}

#[test]
fn a_released_tree_opens() {
    let fixture = Fixture::new("6513855-server", None);
    let address = format!("127.0.0.1:{}", free_ports(1)[0]);
    let _server = Process::spawn(fixture.server().args(["--zookeeper-listen", &address]));
    let mut session = eventually("the port opens a session", || {
        Client::connect(TcpStream::connect(&address).ok()?, &Hello::new(40_000)).ok()
    });
    for (path, data, version) in [
        ("/app", "changed", 1),
        ("/app/queue/item-0000000000", "first", 0),
    ] {
        let reply = session.call(&Request::read(ReadKind::Data, path)).unwrap();
        let Ok(Reply::Data(Some(found), stat)) = reply else {
            panic!("{path}: {reply:?}");
        };
        assert_eq!((&found[..], stat.version), (data.as_bytes(), version));
    }
}
