//! Diverged writes: orders to the node that saved them, and reading them on that node's host.

use std::path::Path;
use std::time::{Duration, Instant};

use quorate_client::Client;
use quorate_client::divergence::{
    Divergence, DivergenceOrder, Listing, SNAPSHOT_FILE, TailReader, TailState,
};
use quorate_text::printable;

use crate::exit::{Code, Failure};

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The divergence with this number.
pub async fn find(client: &Client, id: u64) -> anyhow::Result<Divergence> {
    let found = client
        .divergences(None)
        .await?
        .into_iter()
        .find(|it| it.id == id);
    let missing = || {
        Failure::new(Code::NotFound, format!("there is no divergence {id}"))
            .with_hint("`quorate divergence list --all` shows them")
    };
    Ok(found.ok_or_else(missing)?)
}

/// Gives an order, and returns the divergence once its node has carried that out.
pub async fn send_order(
    client: &Client,
    divergence: &Divergence,
    order: DivergenceOrder,
    wait: Duration,
) -> anyhow::Result<Divergence> {
    let state = divergence.tail.state;
    if order != DivergenceOrder::Abandon && state != TailState::Saved {
        let failure = Failure::new(
            Code::Conflict,
            format!(
                "divergence {} has no saved writes: its state is `{state}`",
                divergence.id
            ),
        );
        return Err(failure
            .with_hint(format!("see `quorate divergence show {}`", divergence.id))
            .into());
    }
    let revision = client.steer_divergence(divergence, order).await?.revision;
    let (mut last, since) = (divergence.clone(), Instant::now());
    loop {
        // The order outlasts an outage of the servers.
        if let Ok(found) = find(client, divergence.id).await {
            last = found;
            if last.order.is_none_or(|(_, it)| it != revision) {
                break;
            }
        }
        if since.elapsed() >= wait {
            let why = last
                .tail
                .problem
                .as_deref()
                .map_or("it is busy or down".into(), printable);
            let failure = Failure::new(
                Code::Unknown,
                format!("node {} has not finished the order: {why}", last.tail.node),
            );
            return Err(failure
                .with_hint(format!(
                    "the order stays in force; see `quorate divergence show {}`",
                    last.id
                ))
                .into());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let (code, why) = match (&last.tail.problem, last.tail.answered == revision) {
        _ if order == DivergenceOrder::Abandon => return Ok(last),
        (None, true) => return Ok(last),
        // A merge that was under way has left nothing to do.
        (None, false)
            if order == DivergenceOrder::Merge
                && last.tail.state == TailState::Resolved
                && last.tail.answered < revision
                && divergence.order.is_none_or(|it| it.0 == order) =>
        {
            return Ok(last);
        }
        (Some(why), true) => (Code::Failed, why.clone()),
        (_, false) => (
            Code::Unknown,
            format!(
                "another order or an automatic merge came between; it is {} with {}",
                last.tail.state, last.tail.counts
            ),
        ),
    };
    Err(Failure::new(code, format!("divergence {}: {why}", last.id)).into())
}

/// Opens saved writes without asking the servers.
pub fn open_directory(directory: &Path, listing: Listing) -> Result<TailReader, Failure> {
    let shown = printable(&directory.to_string_lossy()).into_owned();
    if directory.join(SNAPSHOT_FILE).exists() {
        let message =
            format!("only a snapshot is saved: load `{shown}/{SNAPSHOT_FILE}` into a spare server");
        return Err(Failure::new(Code::Conflict, message));
    }
    TailReader::open(directory, listing)
        .map_err(|why| Failure::new(Code::Failed, format!("read the tail in `{shown}`: {why}")))
}

/// Opens the saved writes of a divergence, which must be on this host.
pub fn open(divergence: &Divergence, listing: Listing) -> Result<TailReader, Failure> {
    let tail = &divergence.tail;
    let opened = open_directory(Path::new(&tail.path), listing).and_then(|it| {
        match it.report().is_same_tail(tail) {
            true => Ok(it),
            false => Err(Failure::new(
                Code::NotFound,
                "this host has another node's tail in that place",
            )),
        }
    });
    opened.map_err(|it| {
        it.with_hint(format!(
            "the files are on the host of {}, and only its user may read them",
            tail.node
        ))
    })
}
