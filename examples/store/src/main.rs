//! One node of the store. Start three beside `quorate dev`:
//!
//! ```sh
//! cargo run -p quorate-store -- n1 zone-1 /tmp/store/n1
//! ```

use std::sync::Arc;
use std::time::Duration;

use quorate_client::{ApiErrorKind, Client, ClientOptions, ErrorKind, NodeName};
use quorate_store::node::{NodeOptions, run};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::Notify;

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let Ok([name, zone, directory]) = <[String; 3]>::try_from(arguments) else {
        anyhow::bail!(
            "usage: [QUORATE_ENDPOINTS=URL,...] [STORE_RULES=FILE] quorate-store NODE ZONE DIRECTORY"
        );
    };
    let endpoints = quorate_client::default_endpoints();
    let client = Client::lazy(&endpoints, ClientOptions::default())?;
    let set = quorate_store::set();
    let spec = quorate_store::spec(600_000);
    while let Err(error) = client.create_shards(&set, 12, spec.clone()).await {
        match error.kind() {
            // Another node was first, or an operator has to create the set.
            ErrorKind::Conflict | ErrorKind::Denied => break,
            ErrorKind::Retry | ErrorKind::Unknown => eprintln!("waiting for the servers: {error}"),
            // A new cluster has its features a moment after its first leader.
            _ if error.api_kind() == Some(ApiErrorKind::NewerContract) => {
                eprintln!("waiting for the servers: {error}");
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
            _ => return Err(error.into()),
        }
    }
    let stop = Arc::new(Notify::new());
    let stopped = Arc::clone(&stop);
    let mut terminate = signal(SignalKind::terminate())?;
    tokio::spawn(async move {
        terminate.recv().await;
        stopped.notify_one();
    });
    let options = NodeOptions {
        name: NodeName::new(&name)?,
        zone,
        directory: directory.into(),
        endpoints,
        ttl: Duration::from_secs(5),
        journal: None,
        rules: std::env::var_os("STORE_RULES").map(Into::into),
    };
    run(options, stop).await
}
