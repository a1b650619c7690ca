//! The Auth service: users, roles, permissions, and tokens. Their rules are in `coord`.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use quorate_coord::kv::{
    Access, AuthChange, AuthError, AuthStore, KvCaller, Permission, ROOT, Secret,
};
use quorate_coord::{Command, Reply};
use quorate_replica::admission::Use;
use quorate_types::NAME_BYTES_MAX;
use quorate_wire::etcd::authpb;
use quorate_wire::etcd::etcdserverpb as pb;
use quorate_wire::etcd::etcdserverpb::auth_server::Auth;
use tonic::{Request, Response, Status};

use super::{Caller, Etcd, check_size, convert, errors};
use crate::context::CallContext;

/// Bytes of the key that tokens are signed with.
const TOKEN_KEY_BYTES: usize = 32;

pub(crate) fn draw_token_key() -> Result<Secret, Status> {
    let mut key = Vec::with_capacity(TOKEN_KEY_BYTES);
    while key.len() < TOKEN_KEY_BYTES {
        let bytes = crate::clock::random_u64()
            .map_err(|error| Status::internal(format!("quorate: draw a token key: {error}")))?;
        key.extend(bytes.to_le_bytes());
    }
    Ok(Secret::from(key.as_slice()))
}

fn permission(permission: &authpb::Permission) -> Result<Permission, AuthError> {
    let access = match authpb::permission::Type::try_from(permission.perm_type) {
        Ok(authpb::permission::Type::Read) => Access::Read,
        Ok(authpb::permission::Type::Write) => Access::Write,
        Ok(authpb::permission::Type::Readwrite) => Access::ReadWrite,
        Err(_) => return Err(AuthError::InvalidManagement),
    };
    Ok(Permission {
        access,
        range: convert::key_range(&permission.key, &permission.range_end),
    })
}

fn permission_pb(permission: &Permission) -> authpb::Permission {
    let kind = match permission.access {
        Access::Read => authpb::permission::Type::Read,
        Access::Write => authpb::permission::Type::Write,
        Access::ReadWrite => authpb::permission::Type::Readwrite,
    };
    authpb::Permission {
        perm_type: kind.into(),
        key: convert::bytes(&permission.range.key),
        range_end: convert::bytes(&permission.range.range_end),
    }
}

/// The permission of the role `root`, which it has without a grant, as etcd reports it.
fn everything() -> authpb::Permission {
    authpb::Permission {
        perm_type: authpb::permission::Type::Readwrite.into(),
        key: Default::default(),
        range_end: b"\0".as_slice().into(),
    }
}

impl Etcd {
    /// Changes users or roles, and returns the answer's header.
    async fn change<T>(
        &self,
        request: &Request<T>,
        change: AuthChange,
    ) -> Result<Option<pb::ResponseHeader>, Status>
    where
        T: prost::Message,
    {
        check_size(request.get_ref())?;
        let caller = self.caller(request)?;
        self.change_as(&caller, change).await
    }

    fn change_as<'a>(
        &'a self,
        caller: &'a Caller,
        change: AuthChange,
    ) -> BoxFuture<'a, Result<Option<pb::ResponseHeader>, Status>> {
        Box::pin(async move {
            let command = Command::Auth {
                caller: caller.user.clone(),
                change,
            };
            match self.apply(caller, command).await? {
                Reply::AuthChanged { .. } => {}
                other => return Err(errors::unexpected(&other)),
            }
            Ok(Some(self.header(self.revision_now())))
        })
    }

    /// Checks a right in an up-to-date version, and returns the answer's header.
    async fn consult<T>(
        &self,
        request: &Request<T>,
        question: impl FnOnce(&AuthStore, Option<&KvCaller>) -> Result<(), AuthError>,
    ) -> Result<Option<pb::ResponseHeader>, Status> {
        let caller = self.caller(request)?;
        let version = self.read(&caller, false).await?;
        caller.check(version.state.auth(), question)?;
        Ok(Some(self.header(version.state.kv().revision())))
    }

    /// Answers with names of users or roles. They may fill much of the memory, so their size is
    /// checked before they are copied.
    async fn list_names<R, T: Send + 'static>(
        &self,
        request: &Request<R>,
        names: impl FnOnce(&AuthStore) -> Result<Vec<&str>, AuthError> + Send + 'static,
        answer: impl FnOnce(Vec<String>) -> T + Send + 'static,
    ) -> Result<Response<T>, Status> {
        let caller = self.caller(request)?;
        let (replica, copies) = (
            Arc::clone(&self.replica),
            2 * caller.context.answer_copies(),
        );
        self.aside(&caller, move || {
            let version = replica.version();
            let names = names(version.state.auth()).map_err(|it| errors::of_auth(&it))?;
            let bytes: usize = names.iter().map(|it| it.len() + size_of::<String>()).sum();
            replica.calls.admission.check(Use::Answer(copies * bytes))?;
            let names = names.into_iter().map(str::to_owned).collect();
            Ok((answer(names), bytes))
        })
        .await
    }
}

#[tonic::async_trait]
impl Auth for Etcd {
    async fn auth_enable(
        &self,
        request: Request<pb::AuthEnableRequest>,
    ) -> Result<Response<pb::AuthEnableResponse>, Status> {
        let token_key = draw_token_key()?;
        let header = self
            .change(&request, AuthChange::Enable { token_key })
            .await?;
        Ok(Response::new(pb::AuthEnableResponse { header }))
    }

    async fn auth_disable(
        &self,
        request: Request<pb::AuthDisableRequest>,
    ) -> Result<Response<pb::AuthDisableResponse>, Status> {
        let header = self.change(&request, AuthChange::Disable).await?;
        Ok(Response::new(pb::AuthDisableResponse { header }))
    }

    async fn auth_status(
        &self,
        request: Request<pb::AuthStatusRequest>,
    ) -> Result<Response<pb::AuthStatusResponse>, Status> {
        // Callers ask this to find out whether they have to log in.
        check_size(request.get_ref())?;
        let own = Caller::own(CallContext::of(request.extensions()).clone());
        let version = self.read(&own, false).await?;
        let auth = version.state.auth();
        Ok(Response::new(pb::AuthStatusResponse {
            header: Some(self.header(version.state.kv().revision())),
            enabled: auth.is_enabled(),
            auth_revision: auth.revision(),
        }))
    }

    async fn authenticate(
        &self,
        request: Request<pb::AuthenticateRequest>,
    ) -> Result<Response<pb::AuthenticateResponse>, Status> {
        check_size(request.get_ref())?;
        // Ignore the request's token: clients send their old one when they ask for another.
        let own = Caller::own(CallContext::of(request.extensions()).clone());
        let pb::AuthenticateRequest { name, password } = request.into_inner();
        self.log_in(own, name, password).await.map(Response::new)
    }

    async fn user_add(
        &self,
        request: Request<pb::AuthUserAddRequest>,
    ) -> Result<Response<pb::AuthUserAddResponse>, Status> {
        let origin = CallContext::of(request.extensions()).origin;
        check_size(request.get_ref())?;
        let caller = self.caller(&request)?;
        // Check the right first, since hashing a password is expensive.
        self.consult(&request, AuthStore::check_admin).await?;
        let request = request.into_inner();
        errors::check_name("the user's name", request.name.as_bytes(), NAME_BYTES_MAX)?;
        let password = match request.options {
            Some(options) if options.no_password => None,
            _ => Some(
                self.passwords
                    .choose(&origin, request.password, &request.hashed_password)
                    .await?,
            ),
        };
        let name = request.name;
        let change = AuthChange::AddUser { name, password };
        let header = self.change_as(&caller, change).await?;
        Ok(Response::new(pb::AuthUserAddResponse { header }))
    }

    async fn user_get(
        &self,
        request: Request<pb::AuthUserGetRequest>,
    ) -> Result<Response<pb::AuthUserGetResponse>, Status> {
        let name = &request.get_ref().name;
        let question = |auth: &AuthStore, user: Option<&KvCaller>| auth.check_user(user, name);
        let header = self.consult(&request, question).await?;
        let name = name.clone();
        self.list_names(
            &request,
            move |auth| {
                let user = auth.user(&name).ok_or(AuthError::UserNotFound)?;
                Ok(user.roles.iter().map(AsRef::as_ref).collect())
            },
            move |roles| pb::AuthUserGetResponse { header, roles },
        )
        .await
    }

    async fn user_list(
        &self,
        request: Request<pb::AuthUserListRequest>,
    ) -> Result<Response<pb::AuthUserListResponse>, Status> {
        let header = self.consult(&request, AuthStore::check_admin).await?;
        self.list_names(
            &request,
            |auth| Ok(auth.users().map(|(name, _)| name).collect()),
            move |users| pb::AuthUserListResponse { header, users },
        )
        .await
    }

    async fn user_delete(
        &self,
        request: Request<pb::AuthUserDeleteRequest>,
    ) -> Result<Response<pb::AuthUserDeleteResponse>, Status> {
        let name = request.get_ref().name.clone();
        let header = self
            .change(&request, AuthChange::DeleteUser { name })
            .await?;
        Ok(Response::new(pb::AuthUserDeleteResponse { header }))
    }

    async fn user_change_password(
        &self,
        request: Request<pb::AuthUserChangePasswordRequest>,
    ) -> Result<Response<pb::AuthUserChangePasswordResponse>, Status> {
        let origin = CallContext::of(request.extensions()).origin;
        check_size(request.get_ref())?;
        let caller = self.caller(&request)?;
        self.consult(&request, AuthStore::check_admin).await?;
        let request = request.into_inner();
        let name = request.name;
        let has_none = self
            .replica
            .version()
            .state
            .auth()
            .user(&name)
            .is_some_and(|it| it.password.is_none());
        if has_none && request.password.is_empty() && request.hashed_password.is_empty() {
            return Err(Status::invalid_argument(
                "quorate: the password is empty, which would let anybody log in as this user",
            ));
        }
        let password = self
            .passwords
            .choose(&origin, request.password, &request.hashed_password)
            .await?;
        let change = AuthChange::ChangePassword { name, password };
        let header = self.change_as(&caller, change).await?;
        Ok(Response::new(pb::AuthUserChangePasswordResponse { header }))
    }

    async fn user_grant_role(
        &self,
        request: Request<pb::AuthUserGrantRoleRequest>,
    ) -> Result<Response<pb::AuthUserGrantRoleResponse>, Status> {
        let pb::AuthUserGrantRoleRequest { user, role } = request.get_ref().clone();
        let header = self
            .change(&request, AuthChange::GrantRole { user, role })
            .await?;
        Ok(Response::new(pb::AuthUserGrantRoleResponse { header }))
    }

    async fn user_revoke_role(
        &self,
        request: Request<pb::AuthUserRevokeRoleRequest>,
    ) -> Result<Response<pb::AuthUserRevokeRoleResponse>, Status> {
        let pb::AuthUserRevokeRoleRequest { name: user, role } = request.get_ref().clone();
        let header = self
            .change(&request, AuthChange::RevokeRole { user, role })
            .await?;
        Ok(Response::new(pb::AuthUserRevokeRoleResponse { header }))
    }

    async fn role_add(
        &self,
        request: Request<pb::AuthRoleAddRequest>,
    ) -> Result<Response<pb::AuthRoleAddResponse>, Status> {
        let name = request.get_ref().name.clone();
        errors::check_name("the role's name", name.as_bytes(), NAME_BYTES_MAX)?;
        let header = self.change(&request, AuthChange::AddRole { name }).await?;
        Ok(Response::new(pb::AuthRoleAddResponse { header }))
    }

    async fn role_get(
        &self,
        request: Request<pb::AuthRoleGetRequest>,
    ) -> Result<Response<pb::AuthRoleGetResponse>, Status> {
        let name = &request.get_ref().role;
        let question = |auth: &AuthStore, user: Option<&KvCaller>| auth.check_role(user, name);
        let header = self.consult(&request, question).await?;
        let (name, publisher) = (name.clone(), Arc::clone(&self.replica.publisher));
        self.aside(&self.caller(&request)?, move || {
            let version = publisher.version();
            let role = version.state.auth().role(&name);
            let role = role.ok_or_else(|| errors::of_auth(&AuthError::RoleNotFound))?;
            let perm = if name == ROOT {
                vec![everything()]
            } else {
                role.permissions().iter().map(permission_pb).collect()
            };
            let answer = pb::AuthRoleGetResponse { header, perm };
            let bytes = prost::Message::encoded_len(&answer);
            Ok((answer, bytes))
        })
        .await
    }

    async fn role_list(
        &self,
        request: Request<pb::AuthRoleListRequest>,
    ) -> Result<Response<pb::AuthRoleListResponse>, Status> {
        let header = self.consult(&request, AuthStore::check_admin).await?;
        self.list_names(
            &request,
            |auth| Ok(auth.roles().map(|(name, _)| name).collect()),
            move |roles| pb::AuthRoleListResponse { header, roles },
        )
        .await
    }

    async fn role_delete(
        &self,
        request: Request<pb::AuthRoleDeleteRequest>,
    ) -> Result<Response<pb::AuthRoleDeleteResponse>, Status> {
        let name = request.get_ref().role.clone();
        let header = self
            .change(&request, AuthChange::DeleteRole { name })
            .await?;
        Ok(Response::new(pb::AuthRoleDeleteResponse { header }))
    }

    async fn role_grant_permission(
        &self,
        request: Request<pb::AuthRoleGrantPermissionRequest>,
    ) -> Result<Response<pb::AuthRoleGrantPermissionResponse>, Status> {
        let pb::AuthRoleGrantPermissionRequest { name: role, perm } = request.get_ref().clone();
        // Check the right first, as everywhere.
        self.consult(&request, AuthStore::check_admin).await?;
        let permission = perm
            .ok_or(AuthError::PermissionNotGiven)
            .and_then(|asked| permission(&asked))
            .map_err(|error| errors::of_auth(&error))?;
        let change = AuthChange::GrantPermission { role, permission };
        let header = self.change(&request, change).await?;
        Ok(Response::new(pb::AuthRoleGrantPermissionResponse {
            header,
        }))
    }

    async fn role_revoke_permission(
        &self,
        request: Request<pb::AuthRoleRevokePermissionRequest>,
    ) -> Result<Response<pb::AuthRoleRevokePermissionResponse>, Status> {
        let message = request.get_ref();
        let change = AuthChange::RevokePermission {
            role: message.role.clone(),
            range: convert::key_range(&message.key, &message.range_end),
        };
        let header = self.change(&request, change).await?;
        Ok(Response::new(pb::AuthRoleRevokePermissionResponse {
            header,
        }))
    }
}
