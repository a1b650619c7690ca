//! Logins: a password for a token, by the newest users.
//!
//! etcd's Go client logs in for each stream of keep-alives, so its leases depend on this. A server
//! that lags cannot wait until it has the newest users. It judges by its own, and has the leader
//! confirm that they have not changed since.

use quorate_coord::Command;
use quorate_coord::kv::{AuthError, KeyRange, KvCaller, KvOp, ROOT, Range};
use quorate_types::{Principal, WallTime};
use quorate_wire::etcd::etcdserverpb as pb;
use tonic::Status;

use super::{Caller, Etcd, errors};
use crate::access::token::Token;
use crate::publish::Version;
use crate::replica::contact::Contact;

/// The user can only authenticate by certificate. etcd gives this error no code.
fn no_password() -> Status {
    let failed = quorate_text::AUTHENTICATION_FAILED;
    Status::unknown(format!(
        "auth: {failed}, password was given for no password user"
    ))
}

fn failed() -> Status {
    errors::of_auth(&AuthError::AuthFailed)
}

impl Etcd {
    /// `own` is this server, in the context of the call.
    pub(super) async fn log_in(
        &self,
        mut own: Caller,
        name: String,
        password: String,
    ) -> Result<pb::AuthenticateResponse, Status> {
        let newest = self.read(&own, false);
        match self
            .replica
            .contact
            .unless(Contact::is_unfit_for_leases, newest)
            .await
        {
            Some(Ok(version)) => return self.judge_login(&own, &version, name, password).await,
            Some(Err(status)) if !errors::Cause::Behind.is_source_of(&status) => {
                return Err(status);
            }
            _ => {}
        }
        let version = self.replica.version();
        // Clients take a refusal as final, and the password may be right by now.
        let answer = self.judge_login(&own, &version, name, password).await;
        let answer = answer.map_err(|_| errors::behind())?;
        own.user = Some(KvCaller {
            user: ROOT.to_owned(),
            auth_revision: version.state.auth().revision(),
        });
        drop(version);
        self.confirm_users(&own).await?;
        Ok(answer)
    }

    /// Fails if users or roles have changed since the caller's revision of them. Every operation
    /// in the log is checked for that, so this sends one that changes nothing.
    async fn confirm_users(&self, caller: &Caller) -> Result<(), Status> {
        let op = KvOp::Range(Range {
            range: KeyRange {
                key: b"\0".as_slice().into(),
                ..KeyRange::default()
            },
            count_only: true,
            ..Range::default()
        });
        let command = Command::Kv {
            caller: caller.user.clone(),
            op,
        };
        let (outcome, _) = self.propose(caller, command).await?;
        outcome.map(drop).map_err(|_| errors::behind())
    }

    async fn judge_login(
        &self,
        own: &Caller,
        version: &Version,
        name: String,
        password: String,
    ) -> Result<pb::AuthenticateResponse, Status> {
        let auth = version.state.auth();
        let Some(key) = auth.token_key() else {
            return Err(errors::of_auth(&AuthError::NotEnabled));
        };
        let stored = auth.user(&name).map(|it| it.password.clone());
        let has_no_password = stored.as_ref().is_some_and(Option::is_none);
        if has_no_password
            || !self
                .passwords
                .matches(&own.context.origin, &name, password, stored.flatten())
                .await?
        {
            // An unknown name may be a password in the wrong field.
            let user = auth.user(&name).and_then(|_| Principal::new(&name).ok());
            let user = user.unwrap_or_else(crate::tls::anonymous);
            tracing::info!(user = user.as_str(), "a user failed to authenticate");
            self.replica
                .note_denied(&user, "a login with a wrong name or password");
            return Err(if has_no_password {
                no_password()
            } else {
                failed()
            });
        }
        let ttl = self.passwords.token_ttl();
        let ttl_ms = u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX);
        let token = Token {
            user: name,
            revision: auth.revision(),
            index: version.state.applied().0,
            expires: WallTime(crate::clock::wall().0.saturating_add(ttl_ms)),
        };
        Ok(pb::AuthenticateResponse {
            header: Some(self.header(version.state.kv().revision())),
            token: token.sign(key.as_bytes()),
        })
    }
}
