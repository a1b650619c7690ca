//! Changes that wait for approvals: lists them, decides about them, and makes those of the members.

use std::sync::Arc;

use quorate_consensus::{Configuration, Member, MemberChange, Standing};
use quorate_coord as coord;
use quorate_coord::{Command, Reply};
use quorate_text::{Field, Message};
use quorate_types::{Action, Principal, WallTime};
use quorate_wire::api::{self, ApiError};

use super::convert::unexpected;
use super::{ApiState, Caller, PAGE_BYTES, members};
use crate::access::may_view;

/// How long `quorate status` shows a change that was made without its approvals.
const OVERRIDE_SHOWN_MS: u64 = 7 * 24 * 3_600_000;

/// Another address can cut a member off, and so can a name that its certificate lacks. Its region
/// decides the quorums.
fn action_of_update(old: &Member, new: &Member) -> Action {
    // A member that etcd's API has added gets its name when it joins.
    let is_renamed = old.name != new.name && !old.name.is_empty();
    if old.peer_address != new.peer_address || is_renamed {
        Action::RemoveMember
    } else if old.region != new.region {
        Action::Reshape
    } else {
        Action::ChangeMembers
    }
}

/// The action whose approvals a change of the members needs.
fn action_of(change: &MemberChange) -> Action {
    match change {
        MemberChange::Remove { .. } | MemberChange::Replace { .. } => Action::RemoveMember,
        MemberChange::Reshape { .. } | MemberChange::Promote { .. } => Action::Reshape,
        MemberChange::UpdateIfUnchanged { old, member, .. } => action_of_update(old, member),
        MemberChange::AddLearner { member, .. } if member.standing == Standing::Promoted => {
            Action::Reshape
        }
        _ => Action::ChangeMembers,
    }
}

fn detailed(summary: String, fields: Vec<Field>) -> String {
    let what = Message::Detailed {
        summary: Box::new(Message::Verbatim { value: summary }),
        fields,
        omitted: 0,
    };
    what.render()
}

/// A change of the members in words, with all its values.
fn describe(change: &MemberChange, known: &Configuration) -> String {
    let update = |id, old, new| detailed(format!("update server {id}"), Field::changed(old, new));
    match change {
        MemberChange::AddLearner {
            id,
            member,
            is_witness,
        } => {
            let kind = if *is_witness { "witness" } else { "server" };
            let id = id.map(|it| Field::new("id", &it));
            let fields = id.into_iter().chain(Field::chosen(member)).collect();
            detailed(format!("add a {kind}"), fields)
        }
        MemberChange::Promote { id } => format!("make server {id} a voter"),
        MemberChange::Remove { id } => format!("remove server {id}"),
        MemberChange::Replace { old, new } => format!("replace server {old} by server {new}"),
        MemberChange::Update { id, member } => {
            update(id, known.members.get(id).unwrap_or(member), member)
        }
        MemberChange::UpdateIfUnchanged { id, old, member } => update(id, old, member),
        MemberChange::Reshape { shape } => format!("change the quorums to {shape:?}"),
        MemberChange::Drain { id, is_forced } => {
            let how = if *is_forced { " by force" } else { "" };
            format!("drain server {id}{how}")
        }
        MemberChange::Undrain { id } => format!("undrain server {id}"),
        MemberChange::Prefer { regions } => format!("prefer a leader in the regions {regions:?}"),
    }
}

impl ApiState {
    /// The command that asks whether a change of the members needs approvals. If it does, the
    /// command is refused, and the change waits.
    pub(crate) fn ask_for_members(&self, change: &MemberChange) -> Command {
        let known = Arc::clone(&self.membership.borrow());
        Command::AskForMembers {
            action: action_of(change),
            what: describe(change, &known.configuration),
            change: serde_json::to_string(change).expect("a change of the members has a JSON form"),
        }
    }

    /// Makes a change of the members that has its approvals.
    async fn make_asked(&self, asked: &str) -> Result<(), ApiError> {
        // A server of another release may have asked for it.
        let change = serde_json::from_str(asked)
            .map_err(|_| ApiError::invalid("this server does not know such a change"))?;
        self.make_members(change, false).await.map(drop)
    }
}

/// The change and the reason may name another team's groups.
fn override_view(
    state: &coord::State,
    caller: &Principal,
    made: &coord::Override,
) -> api::Override {
    let is_visible = made.asked_by == *caller || may_view(state, caller, "");
    let shown = |text: String| {
        if is_visible {
            text
        } else {
            "(for viewers of the whole cluster)".to_owned()
        }
    };
    api::Override {
        number: made.number,
        what: shown(made.what.render()),
        asked_by: made.asked_by.clone(),
        by: made.by.clone(),
        reason: shown(made.reason.clone()),
        at_ms: made.at.0,
    }
}

/// The overrides that everybody should know of.
pub(super) fn recent_overrides(
    state: &coord::State,
    caller: &Principal,
    now: WallTime,
) -> Vec<api::Override> {
    let made = state.access().overrides().iter();
    made.filter(|made| now.0.saturating_sub(made.at.0) < OVERRIDE_SHOWN_MS)
        .map(|it| override_view(state, caller, it))
        .collect()
}

impl ApiState {
    pub(super) async fn list_changes(
        &self,
        caller: &Caller,
        request: api::ListChanges,
    ) -> Result<api::ChangeList, ApiError> {
        let version = self.view(caller, request.0, None).await?;
        let _permit = self.admit_list(caller).await?;
        let (state, now) = (&version.state, version.cluster_time_now());
        let mut bytes = 0;
        let mut describe = |change: &coord::AskedChange| {
            if bytes >= PAGE_BYTES {
                return format!(
                    "{} (DETAILS ARE NOT SHOWN until earlier changes are decided)",
                    change.describe().render()
                );
            }
            let what = state.audit_reader().describe_change(change).render();
            bytes += what.len();
            what
        };
        let waiting = state
            .access()
            .waiting_changes(now)
            .filter(|it| !state.policy().has_lapsed(it.0, it.1, crate::clock::wall()));
        let waiting = waiting.filter(|(_, change)| {
            change.by == caller.principal || may_view(state, &caller.principal, &change.on)
        });
        Ok(api::ChangeList {
            revision: state.revision(),
            waiting: waiting
                .map(|(number, change)| api::WaitingChange {
                    number,
                    what: describe(&change.change),
                    by: change.by.clone(),
                    asked_at_ms: change.asked_at.0,
                    left_ms: change.until.ms_since(now),
                    needs: api::RequiredApproval {
                        action: change.action,
                        rule: state.policy().current_rule(change),
                    },
                    approved_by: state.policy().valid_approvers(change).into_iter().collect(),
                })
                .collect(),
            overrides: state
                .access()
                .overrides()
                .iter()
                .map(|it| override_view(state, &caller.principal, it))
                .collect(),
        })
    }

    pub(super) async fn decide_change(
        &self,
        caller: &Caller,
        request: api::DecideChange,
    ) -> Result<api::Decided, ApiError> {
        let command = Command::Decide {
            change: request.number,
            decision: match request.decision {
                api::Decision::Approve => coord::Decision::Approve,
                api::Decision::Reject => coord::Decision::Reject,
                api::Decision::Override { reason } => coord::Decision::Override { reason },
            },
        };
        let before = self.latest(&caller.context).await?.state.revision();
        let (revision, missing, change) =
            match self.change(caller, request.mutation, command).await? {
                Reply::Done { revision } => (revision, 0, None),
                Reply::Decided {
                    revision,
                    missing,
                    members,
                } => (revision, missing, members),
                reply => return Err(unexpected(&reply)),
            };
        if let Some(change) = change {
            // Don't change the members again for a retried approval: that could undo a later change.
            if revision <= before {
                return Err(ApiError::unknown_outcome(
                    "an earlier attempt has approved the change of the members; see `quorate member list`, and ask again if it was not made",
                ));
            }
            let made = self.make_asked(&change).await;
            made.map_err(|mut error| {
                if error.kind.may_be_applied() {
                    return error;
                }
                let call = format!(
                    "change {} of the members: {}",
                    request.number, error.message
                );
                self.note_refused(&caller.principal, &call);
                error.message = format!(
                    "the change was approved, and then refused; ask for it again: {}",
                    error.message
                );
                error
            })?;
        }
        Ok(api::Decided { revision, missing })
    }

    /// Whether a change of members goes through the state first, for approvals or the audit log.
    pub(crate) fn asks_for_members(&self) -> bool {
        let state = &self.publisher.version().state;
        state.access().is_guarded() || state.record().is_recorded()
    }

    /// Changes the membership, unless that needs approvals.
    pub(super) async fn change_members(
        &self,
        caller: &Caller,
        request: api::ChangeMembers,
    ) -> Result<api::Membership, ApiError> {
        self.await_leader(caller).await?;
        self.allow_now(caller, Action::ChangeMembers).await?;
        let change = self.change_of(request.change)?;
        if !request.dry_run && self.asks_for_members() {
            // What would be refused in the end is refused at once.
            self.make_members(change.clone(), true).await?;
            let asking = self.ask_for_members(&change);
            self.propose_unkeyed(caller, asking).await?;
        }
        let made = self.make_members(change, request.dry_run).await;
        if let (Err(error), false) = (&made, request.dry_run)
            && !error.kind.may_be_applied()
        {
            let call = format!("the change of the members: {}", error.message);
            self.note_refused(&caller.principal, &call);
        }
        let configuration = made?;
        Ok(members::membership(&configuration))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_name_counts_as_a_removal_unless_it_is_the_first() {
        let named = |name: &str| Member {
            name: name.into(),
            ..Member::default()
        };
        let actions = ["s1", ""].map(|old| action_of_update(&named(old), &named("s2")));
        assert_eq!(actions, [Action::RemoveMember, Action::ChangeMembers]);
    }
}
