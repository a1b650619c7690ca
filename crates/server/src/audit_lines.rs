//! Items of the audit log in words, a line for each change: for `quorate audit` and the console.

mod facts;

use quorate_record::{Approvals, Change, Item, ItemError, Move, Moved, Subject};
use quorate_text::{Message, Text};
use quorate_types::Cause;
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
    pub(crate) by: String,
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

/// How a line shows messages and users' names.
#[derive(Clone, Copy)]
enum Style {
    ForPeople,
    /// Verifiers of every release compare exported lines with their item, so this never changes.
    Exported,
}

impl Style {
    fn message(self, text: &Text) -> String {
        match self {
            Self::ForPeople => text.render(),
            Self::Exported => text.as_stored().to_owned(),
        }
    }

    fn name(self, name: &str) -> String {
        match self {
            Self::ForPeople => quorate_text::word(name),
            Self::Exported => name.to_owned(),
        }
    }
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

fn moved(found: &Move, style: Style) -> String {
    let node = match &found.node {
        Some(node) => style.name(node.as_str()),
        None => "nobody".to_owned(),
    };
    let (group, tenure) = (style.name(found.group.as_str()), found.tenure);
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
fn allowed(approvals: &Approvals, style: Style) -> String {
    let Approvals {
        change,
        asked_by,
        approved_by,
        overridden,
    } = approvals;
    let approved = match approved_by.as_slice() {
        [] => "approved by nobody".to_owned(),
        users => format!(
            "approved by {}",
            names(users.iter().map(|it| style.name(it.as_str())))
        ),
    };
    let asked_by = style.name(asked_by.as_str());
    let asked = format!("change {change}, which {asked_by} asked for, {approved}");
    match overridden {
        Some(reason) => format!("OVERRIDDEN {asked}: {reason:?}"),
        None => asked,
    }
}

/// What one line is made of.
enum Part<'a> {
    Change(&'a Change),
    Move(Move),
}

/// The changes of an item. Each line is made when it is taken: those of a mass failover would need
/// 100 MB at once.
pub fn lines(
    number: u64,
    item: &Item,
) -> Result<impl DoubleEndedIterator<Item = Line> + ExactSizeIterator, ItemError> {
    let parts = parts(item)?.into_iter();
    Ok(parts.map(move |part| line(number, item, &part, Style::ForPeople)))
}

fn parts(item: &Item) -> Result<Vec<Part<'_>>, ItemError> {
    let mut parts = Vec::new();
    for change in &item.changes {
        if let Change::Tenures(moves) = change {
            let moves = moves.unpack(item.revision).ok_or(ItemError::Damaged)?;
            parts.extend(moves.into_iter().map(Part::Move));
        } else {
            parts.push(Part::Change(change));
        }
    }
    Ok(parts)
}

fn line(number: u64, item: &Item, part: &Part<'_>, style: Style) -> Line {
    let (facts, (what, on)) = match part {
        Part::Change(change) => (Facts::of(item, change), describe(item, change, style)),
        Part::Move(found) => {
            let group = Subject::Group(found.group.clone());
            let node = found.node.clone().map(Subject::Node);
            let on = [group].into_iter().chain(node).collect();
            (Facts::of_move(found), (moved(found, style), on))
        }
    };
    let trace = match &facts.change {
        Some(Message::Outage { outage }) => outage.trace,
        _ => item.trace,
    };
    Line {
        facts,
        number,
        at_ms: item.at.0,
        by: item.by.to_string(),
        what,
        on,
        is_abridged: false,
        trace: (trace.0 != 0).then(|| trace.to_string()),
    }
}

/// A change in words, and what it concerns.
fn describe(item: &Item, change: &Change, style: Style) -> (String, Vec<Subject>) {
    let show = |text| style.message(text);
    let of_servers = |what: String| (what, vec![Subject::Servers]);
    match change {
        Change::Ordered {
            what,
            on,
            approvals,
        } => match approvals {
            Some(approvals) => (
                format!("{}: {}", show(what), allowed(approvals, style)),
                on.clone(),
            ),
            None => (show(what), on.clone()),
        },
        Change::Elected { leader, votes } => {
            let voters = names(votes.iter().map(|(voter, _)| voter));
            let term = item.term;
            of_servers(format!(
                "server {leader} leads the servers in term {term}, by the votes of {voters}"
            ))
        }
        Change::Keys(keys) => {
            let members = names(keys.iter().map(|(member, _)| member));
            of_servers(format!("the keys of servers {members} are known"))
        }
        Change::Members(members) => of_servers(format!("the servers are {}", show(members))),
        Change::Step { node, what, .. } => (
            show(what),
            node.iter().cloned().map(Subject::Node).collect(),
        ),
        Change::SessionEnded { node, cause } => (
            format!(
                "the session of {} ended: {}",
                style.name(node.as_str()),
                why(*cause)
            ),
            vec![Subject::Node(node.clone())],
        ),
        Change::Key { key, is_deleted } => {
            let how = if *is_deleted { "deleted" } else { "put" };
            let shown = String::from_utf8_lossy(key);
            (
                format!("key {shown:?} was {how}"),
                vec![Subject::Key(key.clone())],
            )
        }
        Change::Tenures(_) => unreachable!("`parts` unpacks them"),
    }
}

/// The changes of an item for an exported file.
pub fn texts(number: u64, item: &Item) -> Result<Vec<String>, ItemError> {
    let text = |part: &Part<'_>| line(number, item, part, Style::Exported).text_in(Style::Exported);
    Ok(parts(item)?.iter().map(text).collect())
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
        self.text_in(Style::ForPeople)
    }

    fn text_in(&self, style: Style) -> String {
        let by = match self.by.as_str() {
            "quorate" => String::new(),
            by => format!("  (by {})", style.name(by)),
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
