//! Items of the audit log in words, a line for each change: for `quorate audit` and the console.

mod facts;

use quorate_record::{Approvals, Change, Item, ItemError, Move, Moved, Subject};
use quorate_text::Text;
use quorate_types::{Cause, Principal};
use serde::{Serialize, Serializer};
use serde_json::json;

pub use self::facts::Facts;

const SHOWN_SUBJECTS_MAX: usize = 100;
const SHOWN_BYTES_MAX: usize = 16 << 10;

/// One change.
#[derive(Debug, Serialize)]
pub struct Line {
    /// The number of its item.
    pub number: u64,
    /// When, in Unix milliseconds.
    pub at_ms: u64,
    /// Who ordered it.
    by: String,
    what: String,
    /// What it concerns.
    #[serde(serialize_with = "subjects")]
    on: Vec<Subject>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) trace: Option<String>,
    /// Whether [`abridge`](Self::abridge) has left something out.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_abridged: bool,
    /// The change as data.
    #[serde(flatten)]
    pub facts: Facts,
}

/// Each as an object such as `{"group": "orders/1"}`.
fn subjects<S: Serializer>(on: &[Subject], to: S) -> Result<S::Ok, S::Error> {
    to.collect_seq(on.iter().map(|subject| match subject {
        Subject::Group(name) => json!({ "group": name }),
        Subject::Node(name) => json!({ "node": name }),
        Subject::User(name) => json!({ "user": name }),
        Subject::Key(key) => json!({ "key": String::from_utf8_lossy(key) }),
        Subject::Servers => json!("servers"),
    }))
}

fn why(cause: Cause) -> &'static str {
    match cause {
        Cause::Released => "it released the group",
        Cause::Expired => "its session expired",
        Cause::Closed => "it closed its session",
        Cause::Ordered => "somebody ordered it",
        Cause::WaitedOut => "its lease was waited out after a revocation",
        Cause::Overdue => "it missed a deadline",
        Cause::Withdrawn => "it withdrew",
        Cause::Deleted => "the group was deleted",
        Cause::SessionRevoked => "its session was revoked",
        Cause::Deposed => "the other contenders reported it as faulty",
        Cause::Failed => "it failed",
        Cause::Elected | Cause::Polled | Cause::Ready | Cause::Aborted | Cause::Rebalanced => {
            "another one took over"
        }
    }
}

fn moved(found: &Move) -> String {
    let node = match &found.node {
        Some(node) => node.to_string(),
        None => "nobody".to_owned(),
    };
    let (group, tenure) = (&found.group, found.tenure);
    match found.moved {
        Moved::Began { token } => {
            format!("{node} leads {group} under tenure {tenure} with token {token}")
        }
        Moved::Ended { cause } => {
            let why = why(cause);
            format!("{node} no longer leads {group} (tenure {tenure}): {why}")
        }
    }
}

fn names<T: ToString>(names: impl Iterator<Item = T>) -> String {
    names
        .map(|name| name.to_string())
        .collect::<Vec<_>>()
        .join(", ")
}

/// Who allowed a change.
fn allowed(approvals: &Approvals) -> String {
    let Approvals {
        change,
        asked_by,
        approved_by,
        overridden,
    } = approvals;
    let approved = match approved_by.as_slice() {
        [] => "approved by nobody".to_owned(),
        users => format!("approved by {}", names(users.iter().map(Principal::as_str))),
    };
    let asked = format!("change {change}, which {asked_by} asked for, {approved}");
    match overridden {
        Some(reason) => format!("OVERRIDDEN {asked}: {reason:?}"),
        None => asked,
    }
}

/// The changes of an item.
pub fn lines(number: u64, item: &Item) -> Result<Vec<Line>, ItemError> {
    lines_with(number, item, Text::render)
}

fn lines_with(number: u64, item: &Item, show: fn(&Text) -> String) -> Result<Vec<Line>, ItemError> {
    let line_of = |facts: Facts, what: String| Line {
        facts,
        number,
        at_ms: item.at.0,
        by: item.by.to_string(),
        what,
        on: Vec::new(),
        is_abridged: false,
        trace: (item.trace.0 != 0).then(|| item.trace.to_string()),
    };
    let mut lines = Vec::new();
    for change in &item.changes {
        let line = |what: String| line_of(Facts::of(item, change), what);
        match change {
            Change::Ordered {
                what,
                on,
                approvals,
            } => lines.push(Line {
                on: on.clone(),
                ..line(match approvals {
                    Some(approvals) => format!("{}: {}", show(what), allowed(approvals)),
                    None => show(what),
                })
            }),
            Change::Elected { leader, votes } => {
                let voters = names(votes.iter().map(|(voter, _)| voter));
                let term = item.term;
                lines.push(Line {
                    on: vec![Subject::Servers],
                    ..line(format!(
                        "server {leader} leads the servers in term {term}, by the votes of {voters}"
                    ))
                });
            }
            Change::Keys(keys) => {
                let members = names(keys.iter().map(|(member, _)| member));
                lines.push(Line {
                    on: vec![Subject::Servers],
                    ..line(format!("the keys of servers {members} are known"))
                });
            }
            Change::Members(members) => lines.push(Line {
                on: vec![Subject::Servers],
                ..line(format!("the servers are {}", show(members)))
            }),
            Change::Step { node, what, .. } => lines.push(Line {
                on: node.iter().cloned().map(Subject::Node).collect(),
                ..line(show(what))
            }),
            Change::SessionEnded { node, cause } => lines.push(Line {
                on: vec![Subject::Node(node.clone())],
                ..line(format!("the session of {node} ended: {}", why(*cause)))
            }),
            Change::Key { key, is_deleted } => {
                let how = if *is_deleted { "deleted" } else { "put" };
                let shown = String::from_utf8_lossy(key);
                lines.push(Line {
                    on: vec![Subject::Key(key.clone())],
                    ..line(format!("key {shown:?} was {how}"))
                });
            }
            Change::Tenures(moves) => {
                let moves = moves.unpack(item.revision).ok_or(ItemError::Damaged)?;
                lines.extend(moves.iter().map(|found| {
                    let group = Subject::Group(found.group.clone());
                    let node = found.node.clone().map(Subject::Node);
                    Line {
                        on: [group].into_iter().chain(node).collect(),
                        ..line_of(Facts::of_move(found), moved(found))
                    }
                }));
            }
        }
    }
    Ok(lines)
}

/// The changes of an item for an exported file. Verifiers of every release compare these with the
/// item, so messages keep their stored form.
pub fn texts(number: u64, item: &Item) -> Result<Vec<String>, ItemError> {
    let lines = lines_with(number, item, |text| text.as_stored().to_owned())?;
    Ok(lines.iter().map(Line::text).collect())
}

impl Line {
    /// Cuts a line about thousands of groups down to what a page can show.
    pub(crate) fn abridge(mut self) -> Self {
        self.is_abridged = self.on.len() > SHOWN_SUBJECTS_MAX || self.what.len() > SHOWN_BYTES_MAX;
        if self.is_abridged {
            self.on.truncate(SHOWN_SUBJECTS_MAX);
            self.what
                .truncate(self.what.floor_char_boundary(SHOWN_BYTES_MAX));
            self.what += " (abridged: see `quorate audit all`)";
            self.facts.change = None;
        }
        self
    }

    /// Its time, its change, and who ordered that.
    #[must_use]
    pub fn text(&self) -> String {
        let by = match self.by.as_str() {
            "quorate" => String::new(),
            by => format!("  (by {by})"),
        };
        let at = match self.at_ms {
            0 => "at an unknown time".to_owned(),
            at_ms => quorate_times::format_timestamp(at_ms).unwrap_or_else(|| "-".to_owned()),
        };
        format!("{at}  {}{by}", self.what)
    }

    /// Whether it concerns a subject, or that user ordered it.
    #[must_use]
    pub fn is_about(&self, about: &Subject) -> bool {
        let is_by = matches!(about, Subject::User(user) if *user == self.by);
        is_by || self.on.contains(about)
    }
}
