//! Changes that wait for approvals: lists them, decides about them, and makes those of the members.

use quorate_coord as coord;
use quorate_coord::{Command, Reply};
use quorate_types::{Action, Principal, WallTime};
use quorate_wire::api::{self, ApiError};

use super::convert::unexpected;
use super::{Caller, NativeApi, PAGE_BYTES, members};
use crate::access::may_view;

/// How long `quorate status` shows a change that was made without its approvals.
const OVERRIDE_SHOWN_MS: u64 = 7 * 24 * 3_600_000;

impl NativeApi {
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

impl NativeApi {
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
        let before = self.replica.latest(&caller.context).await?.state.revision();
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
                self.replica.note_refused(&caller.principal, &call);
                error.message = format!(
                    "the change was approved, and then refused; ask for it again: {}",
                    error.message
                );
                error
            })?;
        }
        Ok(api::Decided { revision, missing })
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
        if !request.dry_run && self.member_changes.must_ask() {
            // What would be refused in the end is refused at once.
            self.make_members(change.clone(), true).await?;
            let asking = self.member_changes.ask(&change);
            self.propose_unkeyed(caller, asking).await?;
        }
        let made = self.make_members(change, request.dry_run).await;
        if let (Err(error), false) = (&made, request.dry_run)
            && !error.kind.may_be_applied()
        {
            let call = format!("the change of the members: {}", error.message);
            self.replica.note_refused(&caller.principal, &call);
        }
        let configuration = made?;
        Ok(members::membership(&configuration))
    }
}
