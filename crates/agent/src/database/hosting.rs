//! A database's session with the servers, and its view of the group.

use std::sync::Arc;
use std::time::Duration;

use quorate_client::api::GroupDetail;
use quorate_client::{
    ApiErrorKind, Client, Error, ErrorKind, GroupName, ReplicaReport, Session, SessionEvent,
    SessionKey, SessionOptions, Time, boot_time,
};
use quorate_failover::{Group, GroupAnswer};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::connection::with_cause;

const RETRY_INTERVAL: Duration = Duration::from_millis(200);
const GROUP_INTERVAL: Duration = Duration::from_secs(1);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) enum Event {
    Opened(Session),
    Session(SessionEvent),
    /// The agent's user may not host the set.
    Denied,
}

/// One session. Dropping this does not close it: closing ends the tenure, and a runner that has
/// failed has not stopped its database. Call [`close`](Self::close).
pub(super) struct Hosting {
    /// Ends with the session.
    pub(super) events: mpsc::UnboundedReceiver<Event>,
    pub(super) reports: mpsc::UnboundedSender<ReplicaReport>,
    close: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl Hosting {
    /// Closes the `abandoned` session first.
    pub(super) fn start(
        client: Client,
        options: SessionOptions,
        set: GroupName,
        abandoned: Option<SessionKey>,
    ) -> Self {
        let (to_runner, events) = mpsc::unbounded_channel();
        let (reports, to_send) = mpsc::unbounded_channel();
        let (close, closed) = oneshot::channel();
        let task = tokio::spawn(async move {
            let mut opened = None;
            let hosted = async {
                if let Some(session) = abandoned {
                    close_abandoned(&client, session).await;
                }
                host(&client, &options, &set, &mut opened, to_send, to_runner).await;
            };
            tokio::select! {
                () = hosted => {}
                Ok(()) = closed => {}
            }
            if let Some(session) = opened {
                drop(timeout(CLOSE_TIMEOUT, session.close()).await);
            }
        });
        Self {
            events,
            reports,
            close,
            task,
        }
    }

    /// The handle is ready once the servers know.
    pub(super) fn close(self) -> JoinHandle<()> {
        // The session may be over.
        let _ = self.close.send(());
        self.task
    }
}

/// Closes a dead agent's session. If the servers refuse to close it, it is left to expire.
async fn close_abandoned(client: &Client, session: SessionKey) {
    let is_undecided = |error: Error| matches!(error.kind(), ErrorKind::Retry | ErrorKind::Unknown);
    while (client.close_abandoned_session(session).await).is_err_and(is_undecided) {
        sleep(RETRY_INTERVAL).await;
    }
}

/// Logs each new reason once.
fn warn_once(set: &GroupName, error: &Error, last: &mut Option<ErrorKind>) {
    if last.replace(error.kind().clone()).as_ref() != Some(error.kind()) {
        tracing::warn!("{set}: {}; trying again", with_cause(error));
    }
}

/// Returns when the session is over.
async fn host(
    client: &Client,
    options: &SessionOptions,
    set: &GroupName,
    opened: &mut Option<Session>,
    mut to_send: mpsc::UnboundedReceiver<ReplicaReport>,
    to_runner: mpsc::UnboundedSender<Event>,
) {
    let mut warned = None;
    let note_denial = |error: &Error| {
        if error.api_kind() == Some(ApiErrorKind::PermissionDenied) {
            let _ = to_runner.send(Event::Denied);
        }
    };
    let (session, mut stream) = loop {
        match client
            .open_session(options.clone())
            .await
            .inspect_err(note_denial)
        {
            Ok(both) => break both,
            Err(error) => warn_once(set, &error, &mut warned),
        }
        sleep(RETRY_INTERVAL).await;
    };
    *opened = Some(session.clone());
    let _ = to_runner.send(Event::Opened(session.clone()));
    let forward = async {
        while let Some(event) = stream.next().await {
            let _ = to_runner.send(Event::Session(event));
        }
    };
    let report = async {
        while let Err(error) = session.host_replicas(set, Vec::new()).await {
            note_denial(&error);
            warn_once(set, &error, &mut warned);
            sleep(GROUP_INTERVAL).await;
        }
        let mut reports = Vec::new();
        while to_send.recv_many(&mut reports, 100).await > 0 {
            reports.dedup();
            loop {
                match session.report_replicas(&reports).await {
                    Ok(refused) => {
                        break refused
                            .iter()
                            .for_each(|(_, why)| tracing::warn!("{set}: {why}"));
                    }
                    Err(error) => warn_once(set, &error, &mut warned),
                }
                sleep(RETRY_INTERVAL).await;
            }
            reports.clear();
        }
        std::future::pending::<()>().await;
    };
    // A session that is denied keeps trying in silence, as if the servers were away. An empty
    // report changes nothing, and tells the two apart.
    let probe = async {
        loop {
            sleep(GROUP_INTERVAL).await;
            if session.valid_until() < Some(boot_time())
                && let Err(error) = session.report_replicas(&[]).await
            {
                note_denial(&error);
            }
        }
    };
    tokio::select! {
        () = probe => {}
        () = forward => {}
        () = report => {}
    }
}

fn group_of(detail: GroupDetail) -> Group {
    let state = &detail.group.state;
    let contenders = detail.contenders.into_iter();
    Group {
        options: detail.group.options,
        tenure: Some((state.tenure_id(), state.token)),
        contenders: contenders
            .map(|contender| (contender.node, contender.spec.configuration.endpoints))
            .collect(),
    }
}

/// Asks for the group every second, and when `changed` is notified.
pub(super) async fn read_group(
    client: Client,
    shard: GroupName,
    changed: Arc<Notify>,
    to_runner: mpsc::UnboundedSender<GroupAnswer>,
) {
    let mut warned = None;
    loop {
        let answer = match client.get_group(&shard).await {
            Ok(group) => {
                warned = None;
                Some(GroupAnswer::Found(Box::new(group_of(group))))
            }
            Err(error) if error.api_kind() == Some(ApiErrorKind::UnknownGroup) => {
                Some(GroupAnswer::Missing)
            }
            Err(error) => {
                warn_once(&shard, &error, &mut warned);
                match error.api_kind() {
                    Some(ApiErrorKind::PermissionDenied) => Some(GroupAnswer::Denied),
                    // As in etcd, a refused login is an invalid argument.
                    Some(ApiErrorKind::Invalid | ApiErrorKind::Unauthenticated) => {
                        // The runner has the session, and fills this in.
                        let confirmed_until = Time::ZERO;
                        Some(GroupAnswer::LoginFailed { confirmed_until })
                    }
                    _ => None,
                }
            }
        };
        // The runner may have ended.
        let _ = answer.map(|it| to_runner.send(it));
        let _ = timeout(GROUP_INTERVAL, changed.notified()).await;
    }
}
