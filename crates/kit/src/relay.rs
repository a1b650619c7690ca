//! TCP relays, which break connections without root.

use std::io;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream, ToSocketAddrs};
use tokio::sync::watch;
use tokio::task::JoinSet;

/// Runs `serve` for each connection to a listener. Dropping this future closes them all.
pub async fn accept<F>(listener: TcpListener, serve: impl Fn(TcpStream) -> F)
where
    F: Future<Output = io::Result<()>> + Send + 'static,
{
    let mut connections = JoinSet::new();
    while let Ok((client, _)) = listener.accept().await {
        connections.spawn(serve(client));
        while connections.try_join_next().is_some() {}
    }
}

/// Opens the other half of a relayed connection. Neither half delays small writes.
pub async fn connect(client: &TcpStream, server: impl ToSocketAddrs) -> io::Result<TcpStream> {
    let server = TcpStream::connect(server).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    Ok(server)
}

/// Copies one direction to its end. Each chunk, and the end, waits for `gate`.
pub async fn copy<F: Future>(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>, gate: impl Fn() -> F) {
    let mut buffer = vec![0; 16 * 1024];
    loop {
        let length = from.read(&mut buffer).await.unwrap_or(0);
        gate().await;
        if length == 0 || to.write_all(&buffer[..length]).await.is_err() {
            // The other side may be gone.
            return drop(to.shutdown().await);
        }
    }
}

/// What a client notices of a cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cut {
    /// Nothing, as in a real partition. Its connections are closed when the cut ends.
    Silent,
    /// Its connections are closed at once.
    Closing,
}

/// One client's connections to some servers, which can be cut together.
#[derive(Debug)]
pub struct Link {
    /// The URLs at which the client finds the servers.
    pub endpoints: Vec<String>,
    is_cut: watch::Sender<bool>,
    relays: JoinSet<()>,
}

impl Link {
    /// Starts a relay for each of the servers' URLs.
    pub async fn to(servers: &[String], cut: Cut) -> io::Result<Self> {
        let mut link = Self {
            endpoints: Vec::new(),
            is_cut: watch::Sender::new(false),
            relays: JoinSet::new(),
        };
        for server in servers {
            let listener = TcpListener::bind("127.0.0.1:0").await?;
            (link.endpoints).push(format!("http://{}", listener.local_addr()?));
            let server = server.trim_start_matches("http://").to_owned();
            let is_cut = link.is_cut.subscribe();
            link.relays.spawn(accept(listener, move |client| {
                relay(client, server.clone(), is_cut.clone(), cut)
            }));
        }
        Ok(link)
    }

    /// Begins or ends a cut.
    pub fn cut(&self, is_cut: bool) {
        self.is_cut.send_replace(is_cut);
    }
}

async fn relay(
    mut client: TcpStream,
    server: String,
    mut is_cut: watch::Receiver<bool>,
    cut: Cut,
) -> io::Result<()> {
    let both_ways = async {
        let mut server = connect(&client, server).await?;
        tokio::io::copy_bidirectional(&mut client, &mut server).await
    };
    tokio::select! {
        biased;
        _ = is_cut.wait_for(|is_cut| *is_cut) => {}
        copied = both_ways => return copied.map(drop),
    }
    if cut == Cut::Silent {
        drop(is_cut.wait_for(|is_cut| !*is_cut).await);
    }
    Ok(())
}
