//! The mistakes that a reader explains, on a small file of its own.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::*;

#[derive(Debug, Default, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct File {
    name: String,
    count: u8,
    mode: Option<Mode>,
    labels: BTreeMap<String, String>,
    tls: Option<Tls>,
    commands: BTreeMap<String, Command>,
    step: Vec<toml::Spanned<Command>>,
}

#[derive(Debug, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Mode {
    Majority,
    All,
}

#[derive(Debug, Default, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Tls {
    password: String,
    strict: bool,
}

#[derive(Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
struct Command {
    run: Vec<String>,
    timeout: Option<String>,
}

fn read(text: &str) -> Result<Parsed<File>, Mistake> {
    Reader::of::<File>().read(text)
}

#[test]
fn a_mistake_names_its_line_its_key_and_the_way_out() {
    for (text, line, cause) in [
        ("\r\nnmae = 'a'", 2, "key `nmae`; did you mean `name`?"),
        ("Name = 'a'", 1, "did you mean `name`?"),
        ("[tls]\nzzz = 1", 2, "write one of `password`, `strict`"),
        ("[tls]\ncount = 1", 2, "it belongs at the top"),
        ("strict = true", 1, "it belongs in [tls]"),
        ("[strict]", 1, "write one of `name`"),
        ("retry_count = 1", 1, "did you mean `count`?"),
        ("tls-strict = true", 1, "write `strict` in [tls]"),
        ("[labels]\ncount = 1", 2, "no effect below [labels]"),
        ("[commands]\nname = 'a'", 2, "it belongs at the top"),
        ("mode = 'majorty'", 1, "did you mean `majority`?"),
        ("count = 'many'", 1, "`count`: `many` is not a whole"),
        ("\ncount = 300", 2, "`count`: invalid value"),
        ("tls.strict = 'yes'", 1, "`tls.strict`: write true or"),
        ("[commands.a]\nrun = 'a b'", 2, "write a list"),
        ("[[step]]\nrun = []\ntimeout = 300", 3, "write \"300s\""),
        ("[step]\nrun = []", 1, "[[double brackets]]"),
        ("\n[commands.a]", 2, "missing field `run`"),
        ("name = “a”", 1, "typographic quotes"),
        ("name =\u{a0}'a'", 1, "non-breaking"),
        ("name = a", 1, "`name`: string values must be quoted"),
    ] {
        let mistake = read(text).unwrap_err();
        assert!(mistake.cause.contains(cause), "{text}: {mistake}");
        assert_eq!(mistake.line, line, "{text}: {mistake}");
    }
}

#[test]
fn a_mistake_does_not_show_a_password() {
    for value in ["1234", "'1234", "“1234”", "x1234", "['1234']"] {
        let mistake = read(&format!("tls.password = {value}")).unwrap_err();
        assert!(!mistake.cause.contains("1234"), "{mistake}");
    }
}

#[test]
fn a_number_may_stand_in_quotes() {
    let parsed = read("\u{feff}count = '7' # seven\r\nname = '8'\r\n").unwrap();
    assert_eq!((parsed.value.count, &*parsed.value.name), (7, "8"));
    assert!(parsed.slips.is_empty());
}

#[test]
fn a_setting_among_labels_is_a_slip_unless_it_is_also_set() {
    let slips = |text| read(text).unwrap().slips;
    assert_eq!(slips("[labels]\nzone = 'a'\nname = 'b'")[0].line, 3);
    assert!(slips("name = 'a'\n[labels]\nname = 'b'\ntls = 'on'").is_empty());
    assert!(slips("[commands.name]\nrun = []").is_empty());
}

#[test]
fn keys_are_found_by_their_dotted_names() {
    let text = "name = 'a'\n[tls]\nstrict = true";
    let lines = ["tls", "tls.strict", "count"].map(|name| line_of(text, name));
    assert_eq!(lines, [Some(2), Some(3), None]);
}

#[test]
fn addresses_are_judged_in_each_notation() {
    for address in ["127.0.0.2:1", "::1", "[::1]:1", "https://localhost:1"] {
        assert_eq!(Reach::of(address), Reach::Loopback, "{address}");
    }
    assert_eq!(Reach::of("[::]:1"), Reach::Unspecified);
    assert_eq!(Reach::of("db-1:6379"), Reach::Network);
}
