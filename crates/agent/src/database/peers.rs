//! Asks other agents for their status, on their Sentinel ports.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use quorate_client::{GroupName, NodeName, Time, boot_time};
use quorate_failover::{Question, Status};
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;

use crate::resp::{Connection, Login, split_address, text_of};

/// Connects to the port at a URL that an agent has published.
///
/// # Errors
/// Those of [`Connection::open`], or only one side uses TLS.
pub async fn open_port(url: &str, login: &Login) -> io::Result<Connection> {
    match (url.split_once("://"), &login.tls) {
        (Some(("redis", address)), None) | (Some(("rediss", address)), Some(_)) => {
            Connection::open(address, login).await
        }
        _ => Err(io::Error::other("only one side uses TLS")),
    }
}

/// Asks an agent about one of its databases.
///
/// # Errors
/// The connection fails, or the agent has no such database.
pub async fn ask(
    connection: &mut Connection,
    set: &GroupName,
    question: Question,
) -> io::Result<Status> {
    let (token, news) = (question.token.0.to_string(), question.has_news.to_string());
    let words = ["QUORATE.STATUS", set.as_str(), &token, &news];
    Ok(serde_json::from_str(&text_of(
        &connection.call(&words).await?,
    ))?)
}

/// One other agent.
pub(super) struct Peer {
    pub(super) node: NodeName,
    pub(super) url: String,
    pub(super) set: GroupName,
    pub(super) login: Login,
    pub(super) ttl: Duration,
}

/// The latest question, and a count of those with `has_news`, so that skipping one loses no news.
pub(super) type Asked = (Question, u64);

/// A host's name may resolve to loopback on that host, as on Debian. A primary lists its Redis under
/// the address that the name has elsewhere, which is the `dialled` one of its agent's `url`.
fn link_name_at(dialled: IpAddr, url: &str, peer: &Status) -> Option<String> {
    let (ip, port) = peer.link_name.as_ref()?.rsplit_once(':')?;
    let (host, _) = split_address(url.split_once("://")?.1)?;
    let is_same_host = split_address(peer.address.as_ref()?)?.0 == host;
    (is_same_host && ip.parse::<IpAddr>().ok()?.is_loopback()).then(|| format!("{dialled}:{port}"))
}

impl Peer {
    async fn ask_once(
        &self,
        kept: &mut Option<Connection>,
        question: Question,
    ) -> io::Result<(Time, Status)> {
        let mut connection = match kept.take() {
            Some(connection) => connection,
            None => open_port(&self.url, &self.login).await?,
        };
        let asked_at = boot_time();
        let mut status = ask(&mut connection, &self.set, question).await?;
        if status.node != self.node {
            return Err(io::Error::other(format!("{} answers there", status.node)));
        }
        let name = (connection.dialled).and_then(|ip| link_name_at(ip, &self.url, &status));
        status.link_name = name.or(status.link_name);
        *kept = Some(connection);
        Ok((asked_at, status))
    }

    /// Sends each question, or the last of those that came meanwhile.
    pub(super) async fn keep_asking(
        self,
        mut questions: watch::Receiver<Asked>,
        answers: mpsc::UnboundedSender<(Time, Status)>,
    ) {
        let (mut connection, mut news_told, mut is_failing) = (None, 0, false);
        loop {
            let (mut question, news) = *questions.borrow_and_update();
            question.has_news = news != news_told;
            let asked = timeout(self.ttl / 2, self.ask_once(&mut connection, question)).await;
            match asked.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())) {
                Ok(answer) => {
                    (news_told, is_failing) = (news, false);
                    // The runner may have ended.
                    let _ = answers.send(answer);
                }
                Err(error) if !std::mem::replace(&mut is_failing, true) => {
                    tracing::warn!(
                        "{}: cannot ask {} at {}: {error}",
                        self.set,
                        self.node,
                        self.url
                    );
                }
                Err(_) => {}
            }
            if questions.changed().await.is_err() {
                return;
            }
        }
    }
}
