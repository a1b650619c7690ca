//! The one list of the cluster's problems (docs/reference/problems.md). `quorate status`, `redis
//! status`, the console and the metric `quorate_problems` all show it, so they cannot disagree.
//!
//! `services` has the problems of groups, sets and nodes, and `cluster` those of the cluster
//! itself. A server's own are in `crate::warnings`.

mod cluster;
mod reports;
mod services;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;

use quorate_coord::State;
use quorate_types::{Action, GroupName, NodeName, OperationNumber, Principal};
use quorate_wire::api::Warning;

pub(crate) use self::cluster::overload_reasons;
use self::reports::DatabaseReports;
pub(crate) use self::services::{NodeCondition, lacks_leader};
use crate::history::History;
use crate::publish::Version;
use crate::replica::ReplicaHandle;

/// How many problems of one kind are named. The others are only counted.
const NAMED_MAX: u64 = 10;

/// What the list is made of, beside the state.
pub(crate) struct Problems {
    pub(crate) replica: Arc<ReplicaHandle>,
    pub(crate) history: Arc<History>,
    pub(crate) reports: DatabaseReports,
}

/// What a problem is about. That decides who may see it, and who owns it.
#[derive(Clone, Copy)]
enum Subject<'a> {
    Cluster,
    Group(&'a GroupName),
    Set(&'a GroupName),
    Node(&'a NodeName),
    Operation(OperationNumber),
}

#[derive(Default)]
pub(crate) struct List {
    /// The most urgent kinds come first.
    pub(crate) warnings: Vec<Warning>,
    /// How many there are of each code, named or not.
    pub(crate) counts: BTreeMap<&'static str, u64>,
}

impl List {
    pub(crate) fn count(&self, codes: &[&str]) -> u64 {
        codes.iter().filter_map(|code| self.counts.get(code)).sum()
    }
}

/// Makes the list for one reader.
struct Lister<'a> {
    sources: &'a Problems,
    version: &'a Version,
    /// `None` for the metrics, which count everything.
    caller: Option<&'a Principal>,
    list: List,
    /// How many lines each code has asked for.
    lines: BTreeMap<&'static str, u64>,
}

/// Whether a caller may read what is wrong with a node: it is of the caller's team.
pub(crate) fn may_inspect(state: &State, caller: &Principal, node: &NodeName) -> bool {
    let session = state.node(node).and_then(|node| node.session);
    let mut groups = (session.into_iter()).flat_map(|id| state.groups().contended_by(id));
    state.nodes().is_visible_to(caller, node)
        || groups.any(|group| may_view(state, caller, group.key.name.as_str()))
}

fn may_view(state: &State, caller: &Principal, prefix: &str) -> bool {
    (state.roles().allow(caller, Action::View, Some(prefix))).is_ok()
}

impl<'a> Lister<'a> {
    fn state(&self) -> &'a State {
        &self.version.state
    }

    fn may_see(&self, subject: Subject<'_>) -> bool {
        let state = self.state();
        self.caller.is_none_or(|caller| match subject {
            Subject::Cluster => true,
            Subject::Group(name) => may_view(state, caller, name.as_str()),
            Subject::Set(name) => may_view(state, caller, &format!("{name}/")),
            Subject::Node(name) => may_inspect(state, caller, name),
            Subject::Operation(number) => state.operation_reader().is_visible_to(caller, number),
        })
    }

    /// The team with the longest prefix that covers a name.
    fn team_of(&self, name: &str) -> String {
        let prefixes = self.state().roles().grants().map(|(_, grant)| grant.prefix);
        let covering = prefixes.filter(|prefix| !prefix.is_empty() && name.starts_with(prefix));
        match covering.max_by_key(String::len) {
            Some(prefix) => format!("the team of {prefix}"),
            None => "the service's team".into(),
        }
    }

    /// The subject in words, and its owner.
    fn describe(&self, subject: Subject<'_>) -> (String, String) {
        match subject {
            Subject::Cluster => ("cluster".into(), Warning::CLUSTER_OWNER.into()),
            Subject::Group(name) => (format!("group {name}"), self.team_of(name.as_str())),
            Subject::Set(name) => (format!("set {name}"), self.team_of(&format!("{name}/"))),
            Subject::Node(name) => {
                let scope = self.state().nodes().drain_scope(name);
                let prefix = scope.first().copied().unwrap_or_default();
                (format!("node {name}"), self.team_of(prefix))
            }
            Subject::Operation(number) => {
                let mut all = self.state().operations().iter();
                let by = all.find(|(other, _)| *other == number);
                let by = by.map_or("", |(_, operation)| operation.by.as_str());
                (format!("operation {number}"), format!("user {by}"))
            }
        }
    }

    fn add(
        &mut self,
        code: &'static str,
        on: Subject<'_>,
        what: impl Display,
        remedy: impl Display,
    ) {
        self.add_several(code, 1, on, what, remedy);
    }

    /// Adds one line that stands for `count` problems, such as the shards of a set.
    fn add_several(
        &mut self,
        code: &'static str,
        count: u64,
        on: Subject<'_>,
        what: impl Display,
        remedy: impl Display,
    ) {
        if count == 0 || !self.may_see(on) {
            return;
        }
        *self.list.counts.entry(code).or_default() += count;
        let lines = self.lines.entry(code).or_default();
        let mut warning = match std::mem::replace(lines, *lines + 1).cmp(&NAMED_MAX) {
            std::cmp::Ordering::Less => Warning::new(code, format!("{what}; {remedy}")),
            std::cmp::Ordering::Equal => {
                let more = format!("there are more problems of the kind `{code}`; see the console");
                let mut warning = Warning::new(code, more);
                (warning.subject, warning.owner) = self.describe(Subject::Cluster);
                return self.list.warnings.push(warning);
            }
            std::cmp::Ordering::Greater => return,
        };
        (warning.subject, warning.owner) = self.describe(on);
        // Users' text in `what` may have a semicolon too.
        warning.remedy = remedy.to_string();
        self.list.warnings.push(warning);
    }
}

impl Problems {
    /// The problems that a caller may see. It may look at every group, so call it on a thread that
    /// may block.
    pub(crate) fn list(&self, version: &Version, caller: Option<&Principal>) -> List {
        let mut lister = Lister {
            sources: self,
            version,
            caller,
            list: List::default(),
            lines: BTreeMap::new(),
        };
        lister.add_stops();
        lister.add_sets();
        lister.add_groups();
        lister.add_nodes();
        lister.add_divergences();
        lister.add_operations();
        lister.add_conditions();
        lister.list
    }
}
