//! Calls around the tree of ZooKeeper's protocol.

use quorate_wire::ApiClient;
use quorate_wire::api::{
    Done, ImportZnodes, ListTreeSessions, ListZnodes, TreeSession, TreeStatus, Znode, ZnodePage,
};

use super::Client;
use crate::error::Error;

impl Client {
    /// One server's ZooKeeper port, and the size of the tree.
    ///
    /// # Errors
    /// `Retry`: no server answers.
    pub async fn tree_status(&self) -> Result<TreeStatus, Error> {
        self.read_with("read the tree's status", |api, timeout| async move {
            api.get_tree_status(timeout).await
        })
        .await
    }

    /// The sessions of ZooKeeper's clients, by id; none without a role for `zookeeper/`.
    ///
    /// # Errors
    /// `Retry`: no server answers.
    pub async fn list_tree_sessions(&self) -> Result<Vec<TreeSession>, Error> {
        let (mut sessions, mut after) = (Vec::new(), None);
        loop {
            let (what, request) = ("list ZooKeeper sessions", ListTreeSessions::new(after));
            let page = (self.read(what, ApiClient::list_tree_sessions, request)).await?;
            sessions.extend(page.sessions);
            after = page.next;
            if after.is_none() {
                return Ok(sessions);
            }
        }
    }

    /// A page of the znodes that are not ephemeral, whatever their ACLs say.
    ///
    /// # Errors
    /// `Denied`: the caller is no administrator.
    pub async fn list_znodes(&self, after: Option<String>) -> Result<ZnodePage, Error> {
        let request = ListZnodes::new(after);
        self.read("list znodes", ApiClient::list_znodes, request)
            .await
    }

    /// Adds znodes with their versions, after deleting all others if `clears`. The tree's zxid
    /// rises to `zxid`. ZooKeeper's clients get no session until
    /// [`complete_import`](Self::complete_import).
    ///
    /// # Errors
    /// `Denied`: the caller is no administrator. `Invalid`: a znode exists, lacks its parent, or has
    /// an ACL that is not supported. It also fails while a ZooKeeper client has a session.
    pub async fn import_znodes(
        &self,
        clears: bool,
        zxid: i64,
        znodes: &[Znode],
    ) -> Result<Done, Error> {
        let request = |mutation| ImportZnodes::new(mutation, clears, zxid, znodes.to_vec(), false);
        self.change("import znodes", ApiClient::import_znodes, request)
            .await
    }

    /// Opens the imported tree to ZooKeeper's clients.
    ///
    /// # Errors
    /// `Denied`: the caller is no administrator.
    pub async fn complete_import(&self) -> Result<Done, Error> {
        let request = |mutation| ImportZnodes::new(mutation, false, 0, Vec::new(), true);
        self.change("complete the import", ApiClient::import_znodes, request)
            .await
    }
}
