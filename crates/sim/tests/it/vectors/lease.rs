//! `lease.jsonl`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fastrand::Rng;
use quorate_client::lease::{LeaseCore, LeaseEvent, TenureId};
use quorate_sim::cores::LeaseInput;
use quorate_types::{
    DriftBound, GroupName, ReplicaDirective, Revision, ShardId, ShardKey, TenureNumber, Time,
};
use quorate_wire::api::{Directive, NodeDown, SessionDown};
use serde_json::{Value, json};

use super::Replay;
use super::json::{changed_fields, compact, number, of_message, set, set_state, to_message};
use super::select::Trace;

const NODE_DOWN: &str = "quorate.v1.NodeDown";
/// Later inputs of a session are left out.
const INPUTS_MAX: usize = 600;

pub(super) struct Session {
    core: LeaseCore,
    state: Value,
}

impl Default for Session {
    fn default() -> Self {
        let (core, state) = (LeaseCore::new(DriftBound::default()), json!({}));
        Self { core, state }
    }
}

fn key(tenure: &TenureId) -> String {
    let (incarnation, number) = (tenure.incarnation.0, tenure.number.0);
    format!("{}#{incarnation}#{number}", tenure.group)
}

fn of_event(event: &LeaseEvent) -> Value {
    use LeaseEvent as E;
    let (kind, tenure) = match event {
        E::Poll { tenure, .. } => ("poll", Some(tenure)),
        E::Elected { tenure, .. } => ("elected", Some(tenure)),
        E::Activated { tenure, .. } => ("activated", Some(tenure)),
        E::CatchUp { tenure } => ("catch_up", Some(tenure)),
        E::StandBy { tenure } => ("stand_by", Some(tenure)),
        E::Draining { tenure, .. } => ("draining", Some(tenure)),
        E::Continue { tenure } => ("continue", Some(tenure)),
        E::Unconfirmed { tenure } => ("unconfirmed", Some(tenure)),
        E::Confirmed { tenure } => ("confirmed", Some(tenure)),
        E::Revoked { tenure } => ("revoked", Some(tenure)),
        E::Lost { tenure, .. } => ("lost", Some(tenure)),
        E::NeedResync { .. } => ("need_resync", None),
        E::SessionLost { .. } => ("session_lost", None),
    };
    let mut value = json!({"kind": kind, "tenure": tenure.map(key)});
    match event {
        E::Poll { token, .. } | E::Elected { token, .. } | E::Activated { token, .. } => {
            value["token"] = json!(token.0);
        }
        E::Draining { successor, .. } => value["successor"] = json!(successor),
        _ => {}
    }
    compact(value)
}

impl Session {
    /// Returns whether to act on a directive about a shard.
    fn receive(&mut self, down: SessionDown) -> bool {
        if let SessionDown::Replica(seq, _) = down {
            return self.core.on_other_directive(seq);
        }
        match down.into_plain().unwrap() {
            NodeDown::KeptAlive {
                seq,
                ttl_ms,
                directive_seq,
            } => (self.core).keep_alive_answered(seq, Duration::from_millis(ttl_ms), directive_seq),
            NodeDown::Directive(Directive { seq, tenure, kind }) => {
                self.core.on_directive(seq, tenure, kind);
            }
            NodeDown::Standing {
                directive_seq,
                tenures,
            } => self.core.on_standing(directive_seq, tenures),
            NodeDown::SessionGone => self.core.session_gone(),
            other => panic!("{other:?} does not concern the lease"),
        }
        false
    }

    fn state(&self) -> Value {
        let led = self
            .core
            .tenures()
            .filter(|(tenure, _)| self.core.leads(tenure));
        let leads: BTreeMap<_, _> = led
            .map(|(tenure, _)| (key(tenure), self.core.token(tenure).unwrap().0))
            .collect();
        let valid_until = self.core.valid_until().map(|until| until.0);
        json!({"valid_until": valid_until, "processed": self.core.processed().0, "leads": leads})
    }
}

impl Replay for Session {
    const RESULTS: &[&str] = &["seq", "accepted", "believed", "events", "state"];

    fn step(&mut self, line: &mut Value) {
        let now = Time(number(&line["now"]));
        let ppm = u32::try_from(number(&line["drift_ppm"])).unwrap();
        match line["op"].as_str().unwrap() {
            "new" => (self.core, self.state) = (LeaseCore::new(DriftBound { ppm }), json!({})),
            "widen_drift" => self.core.widen_drift(DriftBound { ppm }),
            "keep_alive_sent" => line["seq"] = json!(self.core.keep_alive_sent(now)),
            "receive" => {
                let accepted = self.receive(to_message(NODE_DOWN, &line["message"]));
                set(line, "accepted", json!(accepted));
            }
            "release" => self.core.begin_release(&TenureId {
                group: GroupName::new(line["tenure"]["group"].as_str().unwrap()).unwrap(),
                incarnation: Revision(number(&line["tenure"]["incarnation"])),
                number: TenureNumber(number(&line["tenure"]["number"])),
            }),
            "close" => self.core.close(),
            "check" => {
                let tenures = self.core.tenures().map(|(tenure, _)| tenure);
                let believed = tenures.filter(|tenure| self.core.check(now, tenure));
                set(
                    line,
                    "believed",
                    json!(believed.map(key).collect::<BTreeSet<_>>()),
                );
            }
            "poll" => {
                let mut events: Vec<_> = self.core.poll(now).iter().map(of_event).collect();
                events.sort_by(|a, b| a["tenure"].as_str().cmp(&b["tenure"].as_str()));
                set(line, "events", json!(events));
            }
            other => panic!("unknown op {other}"),
        }
        let state = self.state();
        set_state(line, "state", &mut self.state, state);
    }
}

fn line_of(name: &str, input: LeaseInput) -> Value {
    let receive = |down| json!({"op": "receive", "message": of_message(NODE_DOWN, down)});
    let plain = |down| receive(SessionDown::Plain(down));
    match input {
        LeaseInput::New(drift) => json!({"op": "new", "name": name, "drift_ppm": drift.ppm}),
        LeaseInput::KeepAliveSent(now) => json!({"op": "keep_alive_sent", "now": now.0}),
        LeaseInput::KeepAliveAnswered(seq, ttl, directive_seq) => plain(NodeDown::KeptAlive {
            seq,
            ttl_ms: u64::try_from(ttl.as_millis()).unwrap(),
            directive_seq,
        }),
        LeaseInput::Directive(seq, tenure, kind) => {
            plain(NodeDown::Directive(Directive { seq, tenure, kind }))
        }
        // The lease counts these, whatever they order.
        LeaseInput::OtherDirective(seq) => {
            let (name, id) = (GroupName::new("s/0000").unwrap(), ShardId(1));
            let order = ReplicaDirective::Delete(ShardKey { name, id });
            receive(SessionDown::Replica(seq, order))
        }
        LeaseInput::Standing(directive_seq, tenures) => plain(NodeDown::Standing {
            directive_seq,
            tenures,
        }),
        LeaseInput::BeginRelease(tenure) => json!({"op": "release", "tenure": {
            "group": tenure.group.as_str(),
            "incarnation": tenure.incarnation.0.to_string(),
            "number": tenure.number.0.to_string(),
        }}),
        LeaseInput::SessionGone => plain(NodeDown::SessionGone),
        LeaseInput::Close => json!({"op": "close"}),
        LeaseInput::Poll(now) => json!({"op": "poll", "now": now.0}),
    }
}

/// The full state of a session, as a server that has just been dialled would send it.
fn standing_of(core: &LeaseCore) -> LeaseInput {
    let tenures = core
        .tenures()
        .map(|(tenure, part)| quorate_types::StandingTenure {
            tenure: tenure.clone(),
            part,
            token: core.token(tenure).unwrap(),
            predecessor: None,
            deadline_ms: None,
            successor: None,
        });
    LeaseInput::Standing(core.processed(), tenures.collect())
}

/// Delays, repeats and drops messages, and adds reconnects to servers that may lag. Simulated
/// streams seldom do that, and a core must be safe whatever it receives.
fn disturb(lines: Vec<Value>, random: &mut Rng) -> Vec<Value> {
    let (mut session, mut due) = (Session::default(), Vec::new());
    for (at, line) in lines.into_iter().enumerate() {
        session.step(&mut line.clone());
        let later = at + random.usize(..12);
        let extra = match random.u8(..40) {
            0..4 if line["op"] == "receive" => {
                due.push((later, line));
                continue;
            }
            4 if line["op"] == "receive" => continue,
            5..8 if line["op"] == "receive" => Some(line.clone()),
            8..13 => Some(line_of("", standing_of(&session.core))),
            13 if at < 30 => Some(json!({"op": "widen_drift", "drift_ppm": random.u32(1..40_000)})),
            _ => None,
        };
        due.push((at, line));
        due.extend(extra.map(|line| (later, line)));
    }
    due.sort_by_key(|(at, _)| *at);
    due.into_iter().map(|(_, line)| line).collect()
}

/// What happens in a line, without names and numbers.
fn situation(line: &Value, before: &Session, after: &Session) -> String {
    let message = line["message"].as_object().and_then(|it| it.iter().next());
    let (kind, message) = message.map_or(("", &Value::Null), |(kind, body)| (kind, body));
    let fields = message.as_object().into_iter().flat_map(|it| it.keys());
    let seq = match kind {
        "keptAlive" | "standing" => number(&message["directiveSeq"]),
        _ => number(&message["seq"]),
    };
    let ahead = (seq.cast_signed() - before.core.processed().0.cast_signed()).clamp(-1, 2);
    let events = line["events"].as_array().into_iter().flatten();
    let kinds: BTreeSet<_> = events.map(|event| event["kind"].as_str()).collect();
    let has_released = before.core.releasing().next().is_some();
    format!(
        "{} {kind} {:?} {:?} {kinds:?} {:?} {has_released} {} {}",
        line["op"],
        fields.collect::<Vec<_>>(),
        (!kind.is_empty()).then_some(ahead),
        changed_fields(&before.state, &after.state),
        before.core.needs_resync(),
        before.state["leads"].is_null(),
    )
}

fn trace(lines: Vec<Value>) -> Trace {
    let (mut session, mut trace) = (Session::default(), Trace::default());
    for mut line in lines {
        let (core, state) = (session.core.clone(), session.state.clone());
        let before = Session { core, state };
        session.step(&mut line);
        if line["op"] == "poll" && line["events"].is_null() {
            session = before;
            continue;
        }
        trace.push(&line, situation(&line, &before, &session));
        if before.state["leads"] != session.state["leads"]
            && let Some(until) = session.core.valid_until()
        {
            for now in [until.0 - 1, until.0] {
                let mut check = json!({"op": "check", "now": now});
                session.step(&mut check);
                trace.push(&check, String::new());
            }
        }
    }
    trace
}

/// Each session as it was simulated, and disturbed.
pub(super) fn traces(run: &str, sessions: &[Vec<LeaseInput>]) -> Vec<Trace> {
    let mut traces = Vec::new();
    for (seed, inputs) in (0..).zip(sessions) {
        let lines = |name: String| {
            let inputs = inputs.iter().take(INPUTS_MAX).cloned();
            let mut lines: Vec<_> = inputs.map(|input| line_of(&name, input)).collect();
            count_time_from_start(&mut lines);
            lines
        };
        traces.push(trace(lines(format!("{run}, session {seed}"))));
        let calm = lines(format!("{run}, session {seed}, disturbed"));
        traces.push(trace(disturb(calm, &mut Rng::with_seed(seed))));
    }
    traces
}

/// Simulated clocks begin anywhere, and JSON has only 53 bits for a number.
fn count_time_from_start(lines: &mut [Value]) {
    let (mut start, mut last) = (None, 1);
    for line in lines.iter_mut().filter(|line| line["now"].is_u64()) {
        let now = number(&line["now"]);
        last = now.saturating_sub(*start.get_or_insert(now)).max(last);
        line["now"] = json!(last);
    }
}
