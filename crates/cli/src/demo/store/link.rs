//! A node's connections to the servers, which can be cut. Clients and other nodes still reach the
//! node, so only its lease stops it.

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

pub(super) struct Link {
    /// Where the node finds the servers.
    pub(super) endpoints: Vec<String>,
    is_cut: watch::Sender<bool>,
    _relays: JoinSet<()>,
}

impl Link {
    pub(super) async fn to(servers: &[String]) -> std::io::Result<Self> {
        let (is_cut, mut relays, mut endpoints) =
            (watch::Sender::new(false), JoinSet::new(), Vec::new());
        for server in servers {
            let listener = TcpListener::bind("127.0.0.1:0").await?;
            endpoints.push(format!("http://{}", listener.local_addr()?));
            let server = server.trim_start_matches("http://").to_owned();
            relays.spawn(relay(listener, server, is_cut.subscribe()));
        }
        Ok(Self {
            endpoints,
            is_cut,
            _relays: relays,
        })
    }

    pub(super) fn cut(&self, is_cut: bool) {
        self.is_cut.send_replace(is_cut);
    }
}

async fn relay(listener: TcpListener, server: String, is_cut: watch::Receiver<bool>) {
    while let Ok((mut node, _)) = listener.accept().await {
        let (server, mut is_cut) = (server.clone(), is_cut.clone());
        tokio::spawn(async move {
            let copy = async {
                let mut server = TcpStream::connect(server).await?;
                server.set_nodelay(true)?;
                node.set_nodelay(true)?;
                tokio::io::copy_bidirectional(&mut node, &mut server).await
            };
            tokio::select! {
                biased;
                _ = is_cut.wait_for(|is_cut| *is_cut) => {}
                _ = copy => return,
            }
            // As in a real partition, the node hears nothing, not even that the connection is gone.
            let _ = is_cut.wait_for(|is_cut| !*is_cut).await;
        });
    }
}
