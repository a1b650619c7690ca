//! Users' text stays text: control characters and markup in any field, through any output.

use std::fs::{self, File};

use serde_json::{Value, json};

use crate::support::{Process, Said, run};
use crate::teams::Teams;

const PIECES: [&str; 14] = [
    "\n",
    "\r",
    "\r\n",
    "\x1b[2K",
    "\x1b]0;x\x07",
    "\x08",
    "\x7f",
    "\u{85}",
    "\u{9b}A",
    "\u{2028}",
    "\u{202e}",
    "<b>",
    "\"'`",
    "\\",
];

/// `@` stands for the text. Refusing it is right too.
const WRITES: [&str; 19] = [
    "group create @",
    "group create jobs/2 --require @=@ --prefer @=@",
    "group update jobs/1 --require zone=@",
    "group rebalance @",
    "shards create sets --count 1 --spread @",
    "kv put @ @",
    "kv get @",
    "access grant @ viewer",
    "access grant ann viewer @",
    "access check ann view @",
    "access remove-user @",
    "overload limit @ 5",
    "node drain @",
    "member update s2 --region @",
    "audit user @",
    "audit verify @",
    "op run plan plan.json",
    "approvals override 1 --reason @",
    "op run rolling fail @",
];
const READS: [&str; 22] = [
    "status",
    "group list",
    "group show jobs/1",
    "group show jobs/2",
    "why jobs/1",
    "node list",
    "member list",
    "shards list",
    "shards list sets",
    "kv get --prefix T",
    "access list",
    "approvals list",
    "approvals show 2",
    "overload",
    "op list",
    "op show 1",
    "op watch 1",
    "op agents",
    "audit all",
    "audit status",
    "audit export export.jsonl",
    "audit verify export.jsonl",
];

#[track_caller]
fn check(source: &str, text: &str) {
    let acts = |it: char| it != '\n' && it.is_control() || ['\u{2028}', '\u{202e}'].contains(&it);
    assert!(
        !text.contains(acts) && !text.contains("\nFORGED"),
        "{source}: {text:?}"
    );
}

fn checked(words: &str, said: Said) -> String {
    assert!(!said.err.contains("Usage:"), "{words}: {said:?}");
    check(words, &said.out);
    check(words, &said.err);
    said.out
}

#[test]
fn no_field_forges_a_line_or_acts_on_the_terminal() {
    let mut pieces = PIECES;
    fastrand::shuffle(&mut pieces);
    let text = format!("T{}FORGED", pieces.join("FORGED"));
    let teams = Teams::start();
    let path = |name: &str| teams.0.directory().join(name);
    let command = |words: &str| {
        let mut command = teams.command("ada", "--timeout 10s");
        command.args(words.split(' ').map(|it| it.replace('@', &text)));
        command
    };
    for words in [
        "access enable",
        "access require operate --approvals 1",
        "audit record-keys @",
    ] {
        checked(words, run(&mut command(words)));
    }
    let fail = json!({ "run": ["sh", "-c", "printf %s \"$0\" | tee /dev/stderr; false", text] });
    let agent = json!({ "node": "n1", "labels": { &text: text }, "commands": { "fail": fail } });
    fs::write(path("agent.toml"), toml::to_string(&agent).unwrap()).unwrap();
    let steps = json!([{ "on": { "node": "n1" }, "run": "fail", "arguments": [text] }]);
    let plan = json!({ "title": text, "stages": [{ "name": text, "steps": steps }], "limits": { "tries": 1 } });
    fs::write(path("plan.json"), plan.to_string()).unwrap();
    let log = File::options()
        .append(true)
        .create(true)
        .open(path("streams"))
        .unwrap();
    let streams = [
        "agent --config agent.toml",
        "group watch",
        "group watch -o json",
        "kv watch --prefix T",
        "contend jobs/1 --name n2 --label @=@ --publish @ -- sleep 600",
    ];
    let _streams = streams.map(|it| {
        Process::spawn(
            command(it)
                .stdout(log.try_clone().unwrap())
                .stderr(log.try_clone().unwrap()),
        )
    });
    teams.shows("op agents", "n1");
    teams.shows("why jobs/1", "active, n2");
    for words in WRITES {
        checked(words, run(&mut command(words)));
    }
    teams.shows("op list", "paused");
    for words in READS {
        assert_ne!(checked(words, teams.run("ada", words)), "", "{words}");
        let json = checked(words, teams.run("ada", &format!("{words} -o json")));
        assert!(
            serde_json::Deserializer::from_str(&json)
                .into_iter::<Value>()
                .all(|it| it.is_ok()),
            "{json}"
        );
    }
    let changes: Value =
        serde_json::from_str(&teams.run("ada", "approvals list -o json").ok()).unwrap();
    assert_eq!(changes["overrides"][0]["reason"], text);
    for file in ["streams", "export.jsonl", "s1.log", "s2.log", "s3.log"] {
        check(file, &fs::read_to_string(path(file)).unwrap());
    }
}
