//! Scratch data of one apply, which all subsystems add to.

use std::sync::Arc;

use quorate_record::{Change, Subject};
use quorate_text::Message;
use quorate_types::{Cause, DirectiveKind, GroupName, NodeName, OperationNumber};

use crate::event::Event;
use crate::groups::GroupId;
use crate::groups::set::GroupSet;
use crate::groups::shard_facts::GroupNotice;

/// What one apply collects.
pub(crate) struct Context<'a> {
    /// Its events.
    pub(crate) events: &'a mut Vec<Event>,
    /// Whether client-visible state changed since the last revision.
    pub(crate) changed: bool,
    /// Groups to settle.
    pub(crate) dirty: GroupSet,
    /// Groups that got an heir, to be settled first.
    pub(crate) heirs: Vec<GroupId>,
    /// Groups whose keys are to be written.
    pub(crate) moved: Vec<GroupId>,
    /// Groups whose keys are to be deleted.
    pub(crate) gone: Vec<GroupName>,
    /// What shards have yet to learn about their groups.
    pub(crate) notices: Vec<(GroupId, GroupNotice)>,
    /// Operations that have paused, which outdates the orders about them that wait for approvals.
    pub(crate) paused: Vec<OperationNumber>,
    /// Shards whose nodes are to get new assignments.
    pub(crate) reassigned: GroupSet,
    /// Whether operations changed, so that their next steps may begin.
    pub(crate) drives: bool,
    /// The kind of the last directive.
    directed: Option<Arc<DirectiveKind>>,
    /// For the record, beside the events.
    pub(crate) notes: Notes,
}

impl<'a> Context<'a> {
    pub(crate) fn new(events: &'a mut Vec<Event>) -> Self {
        Self {
            events,
            changed: false,
            dirty: GroupSet::default(),
            heirs: Vec::new(),
            moved: Vec::new(),
            gone: Vec::new(),
            notices: Vec::new(),
            paused: Vec::new(),
            reassigned: GroupSet::default(),
            drives: false,
            directed: None,
            notes: Notes::default(),
        }
    }

    /// Shares the kind of the last directive, if this is the same.
    pub(crate) fn share(&mut self, kind: DirectiveKind) -> Arc<DirectiveKind> {
        let last = self.directed.take().filter(|last| **last == kind);
        let shared = last.unwrap_or_else(|| Arc::new(kind));
        Arc::clone(self.directed.insert(shared))
    }

    pub(crate) fn emit(&mut self, event: Event) {
        self.changed = true;
        self.events.push(event);
    }
}

/// What an apply notes for the audit log, beside its events.
#[derive(Debug, Default)]
pub(crate) struct Notes {
    /// How many events there were before it.
    pub(crate) events_begun: usize,
    /// The revision of the key space before it.
    pub(crate) keys_begun: u64,
    /// Whether changes were recorded before it.
    pub(crate) was_on: bool,
    /// Nodes whose sessions ended.
    pub(crate) ended: Vec<(NodeName, Cause)>,
    /// The command, described before it changed the state.
    pub(crate) order: Option<(Message, Vec<Subject>)>,
    /// The change that the last missing approval made.
    pub(crate) made: Option<Change>,
    /// Steps of operations that ended, and operations.
    pub(crate) steps: Vec<Change>,
    /// What the servers have decided in an operator's place.
    pub(crate) decisions: Vec<Change>,
    /// The first event of the background work after the command, such as spreading leaders.
    pub(crate) background_from: Option<usize>,
}

impl Notes {
    pub(crate) fn add_step(
        &mut self,
        operation: OperationNumber,
        node: Option<NodeName>,
        what: Message,
    ) {
        self.steps.push(Change::Step {
            operation,
            node,
            what: what.into(),
        });
    }
}
