//! What the record says of the servers (docs/guides/audit.md).

use std::collections::BTreeSet;

use quorate_consensus::{Configuration, Entry};
use quorate_coord::{Envelope, Event, State};
use quorate_text::Message;
use quorate_types::ReplicaId;

/// Applies an entry that changes the servers. Only the record notes it.
pub fn apply_configuration(
    state: &mut State,
    entry: &Entry<Envelope>,
    configuration: &Configuration,
    events: &mut Vec<Event>,
) {
    let members = describe(configuration);
    state.record_members(entry.index, entry.term, members, events);
}

/// The servers, by name.
fn describe(configuration: &Configuration) -> Message {
    let name = |id: &ReplicaId| {
        let member = configuration.members.get(id);
        let name = member.map(|member| member.name.as_str());
        let name = name.filter(|name| !name.is_empty());
        name.map_or_else(|| id.to_string(), str::to_owned)
    };
    let names = |ids: &BTreeSet<ReplicaId>| ids.iter().map(name).collect();
    Message::Members {
        voters: names(&configuration.incoming.voters),
        outgoing: configuration.outgoing.as_ref().map(|it| names(&it.voters)),
        learners: names(&configuration.learners),
        witnesses: names(&configuration.witnesses),
    }
}
