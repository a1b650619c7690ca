//! `replica.jsonl`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use quorate_client::replica::{ReplicaCore, ReplicaLog};
use quorate_sim::cores::ReplicaInput;
use quorate_types::{
    Assignment, ContenderSpec, DataId, DataPosition, DirectiveSeq, FencingToken, NodeName,
    ReplicaDirective, ReplicaReport, Revision, SessionId, SessionKey, Slots, Time,
};
use quorate_wire::api::{ReportReplicas, SessionDown};
use serde_json::{Value, json};

use super::Replay;
use super::hindrance::Hindrance;
use super::json::*;
use super::select::Trace;

const NODE_DOWN: &str = "quorate.v1.NodeDown";
/// Later lines of a trace are left out.
const LINES_MAX: usize = 700;
/// For how many calls a split or merge that gets no further is of interest.
const REPEATS_MAX: usize = 12;

/// A log without contents.
#[derive(Debug)]
struct Log {
    data: DataId,
    position: DataPosition,
    confirmed: Revision,
    /// Its position after `take_slots`.
    filled: DataPosition,
}

impl ReplicaLog for Log {
    fn data_id(&self) -> DataId {
        self.data
    }

    fn position(&self) -> DataPosition {
        self.position
    }

    fn begin(&mut self, token: FencingToken) -> io::Result<()> {
        let offset = self.position.offset + 1;
        self.position = DataPosition { token, offset };
        Ok(())
    }

    fn take_slots(&mut self, _: Slots, _: &Self) -> io::Result<()> {
        self.position = self.filled;
        Ok(())
    }

    fn confirmed(&self) -> Revision {
        self.confirmed
    }

    fn store_confirmed(&mut self, version: Revision) -> io::Result<()> {
        self.confirmed = version;
        Ok(())
    }
}

/// Each copy by its number, with its last written state.
#[derive(Default)]
pub(super) struct Copies(BTreeMap<u64, (ReplicaCore<Log>, Value)>);

fn of_assignment(assignment: Box<Assignment>) -> Value {
    let down = SessionDown::Replica(DirectiveSeq(1), ReplicaDirective::Host(assignment));
    of_message(NODE_DOWN, down)["replicaDirective"]["order"]["host"].take()
}

fn to_assignment(value: &Value) -> Assignment {
    let down = json!({"replicaDirective": {"order": {"host": value}}});
    match to_message(NODE_DOWN, &down) {
        SessionDown::Replica(_, ReplicaDirective::Host(assignment)) => *assignment,
        other => panic!("{other:?}"),
    }
}

fn of_report(report: Option<ReplicaReport>) -> Value {
    let (id, created) = (SessionId(1), Revision(1));
    let request = ReportReplicas::new(SessionKey { id, created }, Vec::from_iter(report));
    of_message("quorate.v1.ReportReplicasRequest", request)["reports"][0].clone()
}

fn state_of(core: &ReplicaCore<Log>) -> Value {
    let served = (0..16).filter(|bit| core.serves(4_096 * bit));
    json!({
        "position": of_position(core.log().position),
        "confirmed": core.log().confirmed.0,
        "token": core.token().map(|token| token.0),
        "source": core.source().map(|leader| leader.token.0),
        "acknowledged": core.acknowledged().map(of_position),
        "serves": served.map(|bit| 1 << bit).sum::<u32>(),
        "is_drained": core.is_drained(),
        "receiver": core.receiver().map(|shard| shard.name.as_str()),
    })
}

fn open(line: &Value) -> ReplicaCore<Log> {
    let member = to_member(&line["member"]);
    let log = Log {
        data: member.data,
        position: to_position(&line["position"]),
        confirmed: Revision(number(&line["confirmed"])),
        filled: DataPosition::default(),
    };
    ReplicaCore::new(member.node, log)
}

/// Makes a call that concerns one copy, and returns its result.
fn call(core: &mut ReplicaCore<Log>, line: &Value) -> io::Result<Value> {
    let token = FencingToken(number(&line["token"]));
    let store = |log: &mut Log| {
        log.position = to_position(&line["stored"]);
        Ok(())
    };
    match line["op"].as_str().unwrap() {
        "open" | "give" => {}
        "assign" => core.assign(to_assignment(&line["assignment"]))?,
        "unassign" => core.unassign(),
        "resume" => core.resume(),
        "stop" => core.stop(token),
        "drain" => {
            let successor = line["successor"].as_str();
            core.drain(token, successor.map(|name| NodeName::new(name).unwrap()));
        }
        "note_follower" => {
            core.note_follower(&to_member(&line["member"]), to_position(&line["position"]));
        }
        "poll" => {
            let answer = core.poll(token);
            return Ok(json!({
                "position": of_position(answer.position),
                "data": answer.data.0.to_string(),
                "confirmed": answer.confirmed.0.to_string(),
            }));
        }
        "follow" => return Ok(json!(core.follow(token, number(&line["end"]), store)?)),
        "write" => {
            let slot = u32::try_from(number(&line["slot"])).unwrap();
            return Ok(json!(core.write(slot, store)?.is_some()));
        }
        "remove_garbage" => return Ok(json!(core.remove_garbage(|log, _| store(log))?)),
        "next_report" => {
            return Ok(of_report(
                core.next_report(Some(&ContenderSpec::default()))?,
            ));
        }
        "check_followers" => return Ok(of_report(core.check_followers())),
        "take_progress" => return Ok(of_report(core.take_progress())),
        other => panic!("unknown op {other}"),
    }
    Ok(Value::Null)
}

impl Replay for Copies {
    const RESULTS: &[&str] = &["result", "state", "receiver_state"];

    fn step(&mut self, line: &mut Value) {
        if line["op"] == "new" {
            return self.0.clear();
        }
        let copy = number(&line["copy"]);
        let known = self.0.remove(&copy);
        let (mut core, mut state) = known.unwrap_or_else(|| (open(line), Value::Null));
        if line["op"] == "give" {
            let (receiver, state) = self.0.get_mut(&number(&line["receiver"])).unwrap();
            receiver.log_mut().filled = to_position(&line["stored"]);
            core.give(receiver, Time(number(&line["now"]))).unwrap();
            set_state(line, "receiver_state", state, state_of(receiver));
        }
        let result = call(&mut core, line).unwrap();
        set(line, "result", result);
        set_state(line, "state", &mut state, state_of(&core));
        self.0.insert(copy, (core, state));
    }
}

fn line_of(copy: usize, input: ReplicaInput) -> Value {
    use ReplicaInput as I;
    let mut line = match input {
        I::New(member, position, confirmed) => json!({
            "op": "open",
            "member": of_member(&member),
            "position": of_position(position),
            "confirmed": confirmed.0,
        }),
        I::Assign(assignment) => json!({"op": "assign", "assignment": of_assignment(assignment)}),
        I::Unassign => json!({"op": "unassign"}),
        I::Poll(token) => json!({"op": "poll", "token": token.0}),
        I::Follow(token, end, stored) => {
            json!({"op": "follow", "token": token.0, "end": end, "stored": of_position(stored)})
        }
        I::Write(slot, stored) => {
            json!({"op": "write", "slot": slot, "stored": of_position(stored)})
        }
        I::RemoveGarbage(stored) => json!({"op": "remove_garbage", "stored": of_position(stored)}),
        I::NoteFollower(member, position) => json!({
            "op": "note_follower",
            "member": of_member(&member),
            "position": of_position(position),
        }),
        I::Drain(token, successor) => {
            json!({"op": "drain", "token": token.0, "successor": successor})
        }
        I::Resume => json!({"op": "resume"}),
        I::Stop(token) => json!({"op": "stop", "token": token.0}),
        I::Give(receiver, now, stored) => json!({
            "op": "give",
            "receiver": receiver + 1,
            "now": now.0,
            "stored": of_position(stored),
        }),
        I::NextReport => json!({"op": "next_report"}),
        I::CheckFollowers => json!({"op": "check_followers"}),
    };
    line["copy"] = json!(copy + 1);
    compact(line)
}

/// What happens in a line, without names and numbers.
fn situation(line: &Value, before: &Value, (core, after): &(ReplicaCore<Log>, Value)) -> String {
    let assignment = core.assignment().map(|it| {
        let change = it.change.as_ref().map(std::mem::discriminant);
        (it.role, it.is_forming, change, it.set.acks)
    });
    let report = line["result"].as_object().and_then(|it| it.iter().next());
    let fields = report.and_then(|(_, body)| Some(Vec::from_iter(body.as_object()?.keys())));
    format!(
        "{} {} {:?} {fields:?} {assignment:?} {} {:?}",
        line["op"],
        line["result"].is_null(),
        report.map(|(kind, _)| kind),
        core.token().is_some(),
        changed_fields(before, after),
    )
}

/// How far a split or merge is, as the lines show it.
#[derive(Default)]
struct Giving {
    /// The last position of each follower, by its leader's copy and its node.
    followers: BTreeMap<(u64, String), DataPosition>,
    facts: String,
    /// For how many gives the facts have been the same.
    repeats: usize,
}

impl Giving {
    fn note(&mut self, line: &Value, copies: &Copies) {
        let copy = number(&line["copy"]);
        if line["op"] == "note_follower" {
            let follower = (copy, line["member"]["node"].to_string());
            self.followers
                .insert(follower, to_position(&line["position"]));
        } else if line["op"] == "give" {
            let to = number(&line["receiver"]);
            let (giver, receiver) = (&copies.0[&copy].0, &copies.0[&to].0);
            let is_safe =
                |core: &ReplicaCore<Log>| core.acknowledged() == Some(core.log().position);
            let end = receiver.log().position;
            let followers = self.followers.iter().filter(|((of, _), _)| *of == to);
            let joined = Vec::from_iter(followers.filter(|(_, at)| at.token == end.token));
            let facts = format!(
                "{:?} {} {} {} {}",
                receiver.assignment().map(|it| it.set.members.len()),
                is_safe(giver),
                is_safe(receiver),
                joined.len(),
                joined.iter().filter(|(_, at)| **at >= end).count(),
            );
            self.repeats = (self.repeats + 1).min(REPEATS_MAX) * usize::from(facts == self.facts);
            self.facts = facts;
        }
    }
}

/// Leaves out lines that change nothing, except the first of each op since the last change.
fn trace(name: &str, lines: Vec<Value>, hindrance: Hindrance) -> Trace {
    let name = format!("{name}, hindrance: {hindrance:?}");
    let (mut copies, mut trace) = (Copies::default(), Trace::default());
    trace.push(&json!({"op": "new", "name": name}), String::new());
    let (mut idle, mut count, mut giving) = (BTreeSet::new(), 0, Giving::default());
    for mut line in hindrance.apply(lines) {
        let copy = number(&line["copy"]);
        let show = |copies: &Copies| copies.0.get(&copy).map(|(core, _)| format!("{core:?}"));
        let before = copies.0.get(&copy).map(|(_, state)| state.clone());
        let inside = show(&copies);
        copies.step(&mut line);
        let is_idle = inside == show(&copies);
        let mut situation = situation(&line, &before.unwrap_or_default(), &copies.0[&copy]);
        // A hindrance shows in what does not happen.
        let own = copies.0[&copy].0.member().node.as_str();
        giving.note(&line, &copies);
        if line["op"] == "give"
            || line["op"] == "next_report" && copies.0[&copy].0.receiver().is_some()
        {
            situation += &format!(
                " {:?} {} {}",
                hindrance == Hindrance::ReceiverIsSlow,
                giving.facts,
                giving.repeats
            );
        } else if line["assignment"]["leader"]["node"] == own
            && Hindrance::OF_ANY_COPY.contains(&hindrance)
        {
            situation += &format!(" {hindrance:?} as the leader");
        }
        // Reports follow from changes of members and slots, so each step of those counts.
        let is_changing = copies.0[&copy]
            .0
            .assignment()
            .is_some_and(|it| it.change.is_some());
        if is_idle && !idle.insert(situation.clone()) {
            continue;
        }
        if !is_idle && (is_changing || line["op"] == "assign") {
            idle.clear();
        }
        trace.push(&line, situation);
        count += 1;
        if count == LINES_MAX {
            break;
        }
    }
    trace
}

/// For each copy, its lines together with those of the copies to which it gives slots.
pub(super) fn traces(run: &str, inputs: &[(usize, ReplicaInput)]) -> Vec<Trace> {
    let mut receivers: BTreeMap<usize, BTreeSet<usize>> = BTreeMap::new();
    for (copy, input) in inputs {
        let copies = receivers.entry(*copy).or_insert([*copy].into());
        if let ReplicaInput::Give(receiver, ..) = input {
            copies.insert(*receiver);
        }
    }
    let of_copies = |(number, copies): (usize, &BTreeSet<usize>)| {
        let inputs = inputs.iter().filter(|(copy, input)| match input {
            ReplicaInput::Give(receiver, ..) => copies.contains(copy) && copies.contains(receiver),
            _ => copies.contains(copy),
        });
        let lines = inputs.flat_map(|(copy, input)| {
            // Simulated nodes report no progress.
            let progress = matches!(input, ReplicaInput::CheckFollowers)
                .then(|| json!({"op": "take_progress", "copy": copy + 1}));
            [Some(line_of(*copy, input.clone())), progress]
        });
        let (name, lines) = (
            format!("{run}, copy {number}"),
            Vec::from_iter(lines.flatten()),
        );
        let hindrances = match copies.len() {
            1 => Hindrance::OF_ANY_COPY,
            _ => Hindrance::OF_GIVERS,
        };
        (hindrances.iter()).map(move |hindrance| trace(&name, lines.clone(), *hindrance))
    };
    receivers.values().enumerate().flat_map(of_copies).collect()
}
