//! The tree of ZooKeeper's protocol, for operators: its status, and copies in both directions.

use quorate_coord::tree::{
    self, Acl, Id, ImportedZnode, Perms, Stat, TREE_SCOPE, TreeCommand, Zxid,
};
use quorate_coord::{AuditCommand, Command};
use quorate_replica::Refusal;
use quorate_replica::admission::Use;
use quorate_types::Action;
use quorate_wire::api::{
    ApiError, ApiErrorKind, Done, Freshness, ImportZnodes, ListTreeSessions, ListZnodes,
    TreeSession, TreeSessionPage, TreeStatus, Znode, ZnodeAcl, ZnodePage,
};

use super::{Caller, NativeApi, refusal};
use crate::access::may_view;

/// A page ends with the znode that reaches this size.
const PAGE_BYTES: usize = 256 << 10;
const PAGE_SESSIONS: usize = 1_000;
const CLIENTS_NAMED: usize = 10;

fn exported(path: String, znode: &tree::Znode) -> Znode {
    let entry = |Acl { perms, id }: &Acl| {
        ZnodeAcl::new(perms.0, id.scheme.to_string(), id.name.to_string())
    };
    let stat = znode.stat();
    Znode::new(
        path,
        znode.data().map(<[u8]>::to_vec),
        znode.acl().iter().map(entry).collect(),
        stat.czxid.0,
        stat.mzxid.0,
        stat.pzxid.0,
        stat.ctime_ms,
        stat.mtime_ms,
        stat.version,
        stat.aversion,
        stat.children_created(),
    )
}

fn imported(znode: Znode) -> ImportedZnode {
    let entry = |entry: &ZnodeAcl| Acl {
        perms: Perms(entry.perms),
        id: Id::new(&entry.scheme, &entry.id),
    };
    ImportedZnode {
        path: znode.path.into(),
        data: znode.data.map(Into::into),
        acl: znode.acl.iter().map(entry).collect(),
        stat: Stat {
            czxid: Zxid(znode.czxid),
            mzxid: Zxid(znode.mzxid),
            pzxid: Zxid(znode.pzxid),
            ctime_ms: znode.ctime_ms,
            mtime_ms: znode.mtime_ms,
            version: znode.version,
            cversion: znode.children_created.wrapping_mul(2),
            aversion: znode.aversion,
            ..Stat::default()
        },
    }
}

impl NativeApi {
    /// Answers without a quorum, like the other parts of `quorate status`.
    pub(super) async fn get_tree_status(&self, _: &Caller) -> Result<TreeStatus, ApiError> {
        let (version, port) = (self.replica.version(), self.zookeeper.as_ref());
        let (connections, watches) = port.map(|port| port.usage()).unwrap_or_default();
        let tree = version.state.tree();
        Ok(TreeStatus::new(
            port.map(|port| port.config.listen.to_string()),
            connections as u64,
            watches as u64,
            tree.sessions().len() as u64,
            tree.count() as u64,
            tree.size_bytes(),
        ))
    }

    pub(super) async fn list_tree_sessions(
        &self,
        caller: &Caller,
        request: ListTreeSessions,
    ) -> Result<TreeSessionPage, ApiError> {
        let version = self.view(caller, Freshness::default(), None).await?;
        let (state, tree) = (&version.state, version.state.tree());
        if !may_view(state, &caller.principal, TREE_SCOPE) {
            return Ok(TreeSessionPage::new(Vec::new(), None));
        }
        let _permit = self.admit_list(caller).await?;
        let clients = tree.clients_after(request.after).take(PAGE_SESSIONS);
        let sessions = Vec::from_iter(clients.map(|(id, client)| {
            let session = state.session(id).expect("each client has a live session");
            TreeSession::new(
                id,
                client.address.clone(),
                session.principal.clone(),
                session.ttl_ms,
                tree.ephemeral_count_of(id) as u64,
                session.revoked,
            )
        }));
        let next = sessions.get(PAGE_SESSIONS - 1).map(|last| last.id);
        Ok(TreeSessionPage::new(sessions, next))
    }

    /// Only for administrators, since it ignores ACLs and shows their hashes.
    pub(super) async fn list_znodes(
        &self,
        caller: &Caller,
        request: ListZnodes,
    ) -> Result<ZnodePage, ApiError> {
        let read = self.read(caller, Freshness::default(), Action::ChangeAccess, Some(""));
        let version = read.await?;
        if request.after.is_none() && version.state.record().is_recorded() {
            let listing = Command::Audit(AuditCommand::ListZnodes);
            let recorded =
                self.replica
                    .propose_as(&caller.context, caller.principal.clone(), listing);
            recorded
                .await
                .then_some(())
                .ok_or_else(|| refusal::of(Refusal::NoLeader))?;
        }
        let _permit = self.admit_list(caller).await?;
        let tree = version.state.tree();
        let is_anonymous = caller.principal == crate::tls::anonymous();
        let (mut znodes, mut bytes, mut next) = (Vec::new(), 0, None);
        for (path, znode) in tree.znodes_after(request.after.as_deref()) {
            if znode.owner().is_none() {
                if is_anonymous && !tree::allows(znode.acl(), Perms::READ, &[]) {
                    let message = format!(
                        "the ACL of {path:?} does not let everybody read it: show a certificate, or log in as an administrator"
                    );
                    return Err(ApiError::new(ApiErrorKind::PermissionDenied, message));
                }
                let znode = exported(path, znode);
                bytes += znode.size_bytes();
                next = (bytes >= PAGE_BYTES).then(|| znode.path.clone());
                znodes.push(znode);
            }
            if next.is_some() {
                break;
            }
        }
        (self.replica.calls.admission.check(Use::Answer(bytes))).map_err(refusal::of)?;
        let clients = tree
            .sessions()
            .take(CLIENTS_NAMED)
            .filter_map(|id| Some(format!("session {} at {}", id.0, tree.client(id)?.address)));
        let quota_bytes = self.history.quota_bytes.unwrap_or(u64::MAX);
        Ok(ZnodePage::new(
            tree.zxid().0,
            znodes,
            next,
            clients.collect(),
            tree.is_incomplete(),
            quota_bytes.saturating_sub(version.state.kv().size_bytes()),
        ))
    }

    pub(super) async fn import_znodes(
        &self,
        caller: &Caller,
        request: ImportZnodes,
    ) -> Result<Done, ApiError> {
        let bytes: usize = request.znodes.iter().map(Znode::size_bytes).sum();
        let state = &self.replica.version().state;
        // An import is many commands. Approving only the first would leave the tree empty and closed.
        if state.access().approval_rule(Action::ChangeAccess).is_some() {
            return Err(ApiError::invalid(
                "an import cannot wait for approvals: lift the rule until it is done, by `quorate access require change-access --approvals 0`",
            ));
        }
        let kept = match request.clears {
            true => state.kv().size_bytes(),
            false => state.data_bytes(),
        };
        if let Some(max) = self
            .history
            .quota_bytes
            .filter(|max| kept + bytes as u64 > *max)
        {
            return Err(ApiError::invalid(format!(
                "the znodes exceed the quota of {max} bytes: raise `quota_backend_bytes`"
            )));
        }
        let command = Command::Tree(TreeCommand::Import {
            clears: request.clears,
            zxid: Zxid(request.zxid),
            znodes: request.znodes.into_iter().map(imported).collect(),
            completes: request.completes,
        });
        self.done(caller, request.mutation, command).await
    }
}
