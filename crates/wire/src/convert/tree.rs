//! The calls around ZooKeeper's tree. Apply validates paths and ACLs.

use super::{Convert, Decoded, same_fields};
use crate::api::{
    ImportZnodes, ListTreeSessions, ListZnodes, TreeSession, TreeSessionPage, TreeStatus, Znode,
    ZnodeAcl, ZnodePage,
};
use crate::proto;

same_fields! {
    ZnodeAcl <=> ZnodeAcl { perms, scheme, id }
    Znode <=> Znode {
        path, data, acl, czxid, mzxid, pzxid, ctime_ms, mtime_ms, version, aversion,
        children_created
    }
    TreeStatus <=> TreeStatusReply { listen, connections, watches, sessions, znodes, size_bytes }
    TreeSession <=> TreeSession { id, address, user, timeout_ms, ephemeral_znodes, revoked }
    ListTreeSessions <=> ListTreeSessionsRequest { after }
    TreeSessionPage <=> ListTreeSessionsReply { sessions, next }
    ListZnodes <=> ListZnodesRequest { after }
    ZnodePage <=> ListZnodesReply { zxid, znodes, next, clients, is_incomplete, room_bytes }
    ImportZnodes <=> ImportZnodesRequest { mutation, clears, zxid, znodes, completes }
}
