//! Proofs of tenures, signed with this server's key (docs/guides/proofs.md).

use std::time::Duration;

use quorate_coord as coord;
use quorate_replica::{Request, Response};
use quorate_types::{Action, GroupName, SessionKey};
use quorate_wire::api::{self, ApiError, ApiErrorKind, ProveTenure, SignedProof};
use quorate_wire::{ProofKeys, TenureProof, issuer};

use super::{Caller, NativeApi, no_group, refusal};
use crate::{access, clock};

/// What a proof says of the state: the holder's session, and all but the times.
fn proven(
    state: &coord::State,
    request: &ProveTenure,
    issuer: String,
) -> Result<(SessionKey, TenureProof), ApiError> {
    let ProveTenure { group: name, token } = request;
    let group = state.group(name).ok_or_else(|| no_group(name))?;
    let tenure = group.tenure.as_ref().filter(|_| group.phase.is_believed());
    let holder = tenure.and_then(|tenure| {
        let session = state.session(tenure.holder?)?;
        Some((tenure, session.key, tenure.node.as_ref()?))
    });
    let Some((tenure, session, node)) = holder else {
        let message = format!("nobody leads group {name:?}");
        return Err(ApiError::new(ApiErrorKind::WrongPhase, message));
    };
    if let Some(token) = token.filter(|token| *token != tenure.token) {
        let message = format!(
            "the tenure with token {token} of group {name:?} is over: {node:?} leads it with token {}",
            tenure.token
        );
        return Err(ApiError::new(ApiErrorKind::StaleTenure, message));
    }
    let proof = TenureProof {
        issuer,
        node: node.to_string(),
        group: name.to_string(),
        tenure: tenure.number,
        token: tenure.token,
        issued_at: 0,
        expires_at: 0,
    };
    Ok((session, proof))
}

impl NativeApi {
    /// The keys that verify this cluster's proofs, by a version of the state.
    pub(crate) fn proof_keys(&self, state: &coord::State) -> ProofKeys {
        ProofKeys {
            issuer: issuer(self.replica.cluster),
            keys: state.members().keys().clone(),
        }
    }

    pub(super) async fn prove_tenure(
        &self,
        caller: &Caller,
        request: ProveTenure,
    ) -> Result<SignedProof, ApiError> {
        let version = self.replica.latest(&caller.context).await?;
        let state = &version.state;
        self.check_key(state)?;
        // Even the reason for a refusal would tell who leads another team's group.
        let group = Some(request.group.as_str());
        access::allow(state, &caller.principal, Action::View, group)?;
        let (session, mut proof) = proven(state, &request, issuer(self.replica.cluster))?;
        let is_stranger = state.nodes().is_ownerless(session)
            && state
                .roles()
                .allow(&caller.principal, Action::Contend, group)
                .is_err();
        if is_stranger
            || state
                .nodes()
                .allow_session(&caller.principal, session)
                .is_err()
        {
            let message = format!(
                "only who leads group {:?} and operators of the whole cluster get a proof, and {:?} is neither",
                request.group, caller.principal
            );
            return Err(ApiError::new(ApiErrorKind::PermissionDenied, message));
        }
        let now_ms = clock::wall().0;
        let lease = self.lease_left(session, &request.group).await?;
        let lease_ms = u64::try_from(self.drift.shrink(lease).as_millis()).unwrap_or(u64::MAX);
        // Whole seconds, which every library reads, and never more than the lease.
        proof.issued_at = now_ms / 1_000;
        proof.expires_at = now_ms.saturating_add(lease_ms) / 1_000;
        if proof.expires_at <= proof.issued_at {
            let message = format!(
                "the lease of {:?} ends within this second, and proofs end with whole ones: ask again after its next keep-alive, or choose a longer TTL",
                proof.node
            );
            return Err(ApiError::new(ApiErrorKind::Behind, message).retry_after_ms(200));
        }
        Ok(SignedProof(proof.sign(self.replica.own, &self.key)))
    }

    /// Others could not verify what this server signs before the state has its key.
    pub(super) fn check_key(&self, state: &coord::State) -> Result<(), ApiError> {
        if state.members().keys().get(&self.replica.own) == Some(&self.key.public()) {
            return Ok(());
        }
        let message = "this server has just started, and the others do not know its key yet";
        Err(ApiError::new(ApiErrorKind::Behind, message).retry_after_ms(200))
    }

    /// How long a session lives if no keep-alive arrives, by the leading server.
    async fn lease_left(
        &self,
        session: SessionKey,
        group: &GroupName,
    ) -> Result<Duration, ApiError> {
        match self
            .replica
            .calls
            .ask(Request::SessionAge { session })
            .await
        {
            Response::SessionAge {
                remaining_ms: Some(left_ms),
                ..
            } => Ok(Duration::from_millis(left_ms)),
            Response::SessionAge { .. } => {
                let message = format!("the session that led group {group:?} has just ended");
                Err(ApiError::new(ApiErrorKind::StaleTenure, message))
            }
            Response::Refused(refused) => Err(refusal::of(refused)),
            _ => {
                let message = "the cluster's leader did not answer in time";
                Err(ApiError::new(ApiErrorKind::NoLeader, message))
            }
        }
    }

    pub(super) async fn list_keys(
        &self,
        caller: &Caller,
        request: api::ListKeys,
    ) -> Result<ProofKeys, ApiError> {
        let version = self.replica.version_at(&caller.context, request.0).await?;
        access::allow(&version.state, &caller.principal, Action::View, None)?;
        Ok(self.proof_keys(&version.state))
    }
}
