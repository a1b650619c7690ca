//! Changes the lines of a copy's trace, to bring about what simulated runs seldom have.

use serde_json::{Value, json};

use super::json::number;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Hindrance {
    None,
    /// The copy has another data id than its set's member.
    Emptied,
    /// A poll with a higher token overtakes each assignment.
    Fenced,
    /// In a split or a merge, one member of the receiver gets no further.
    ReceiverMemberHangs,
    /// At first all of them do, and then one.
    ReceiverIsSlow,
    GiverMembersHang,
    ReceiverHasOtherToken,
}

impl Hindrance {
    pub(super) const OF_ANY_COPY: &[Self] = &[Self::None, Self::Emptied, Self::Fenced];
    pub(super) const OF_GIVERS: &[Self] = &[
        Self::None,
        Self::ReceiverMemberHangs,
        Self::ReceiverIsSlow,
        Self::GiverMembersHang,
        Self::ReceiverHasOtherToken,
    ];

    pub(super) fn apply(self, mut lines: Vec<Value>) -> Vec<Value> {
        match self {
            Self::None => {}
            Self::Emptied => lines[0]["member"]["data"] = json!("1"),
            Self::Fenced => return lines.into_iter().flat_map(with_poll).collect(),
            Self::ReceiverHasOtherToken => {
                let path = "/assignment/give/token";
                for token in lines.iter_mut().filter_map(|line| line.pointer_mut(path)) {
                    *token = json!((number(token) + 1).to_string());
                }
            }
            _ => return self.hold_back(lines),
        }
        lines
    }

    /// Keeps followers at the start of their tenure, and lets a second pass between two gives.
    fn hold_back(self, lines: Vec<Value>) -> Vec<Value> {
        let give = lines
            .iter()
            .find(|line| line["op"] == "give")
            .unwrap()
            .clone();
        let slowed = match self {
            Self::GiverMembersHang => &give["copy"],
            _ => &give["receiver"],
        };
        let is_slowed = |line: &Value| line["op"] == "note_follower" && line["copy"] == *slowed;
        let after_give = lines.iter().skip_while(|line| line["op"] != "give");
        let last = after_give
            .filter(|line| is_slowed(line))
            .map(|line| line["member"].clone())
            .next();
        let (mut changed, mut gives) = (Vec::new(), 0_u64);
        for mut line in lines {
            let hangs = match self {
                Self::ReceiverMemberHangs => Some(&line["member"]) == last.as_ref(),
                Self::ReceiverIsSlow => gives < 8 || Some(&line["member"]) == last.as_ref(),
                _ => true,
            };
            if is_slowed(&line) && hangs {
                line["position"]["offset"] = json!("1");
            }
            if line["op"] == "give" {
                gives += 1;
                line["now"] = json!(gives * 1_000_000_000);
            }
            changed.push(line);
        }
        changed
    }
}

fn with_poll(line: Value) -> Vec<Value> {
    match number(&line["assignment"]["leader"]["token"]) {
        0 => vec![line],
        token => vec![
            json!({"op": "poll", "copy": line["copy"], "token": token + 1}),
            line,
        ],
    }
}
