//! Reads an ensemble's whole tree as a client.

use std::collections::VecDeque;
use std::io::{Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail};
use quorate_client::api::{Znode, ZnodeAcl};
use quorate_types::SessionId;
use quorate_zookeeper::Client;
use quorate_zookeeper::tree::Acl;
use quorate_zookeeper::wire::{Code, Hello, ReadKind, Reply, Request};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use tokio::task::spawn_blocking;

use super::{ZooKeeperArgs, is_own_path};
use crate::exit::{self, Failure};
use crate::input::{List, read_text};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const REPLY_TIMEOUT: Duration = Duration::from_secs(30);
/// How many znodes are asked for at once. Their requests must fit into the sockets' buffers.
const WINDOW: usize = 64;

trait Stream: Read + Write + Send {}

impl<S: Read + Write + Send> Stream for S {}

type Connection = Client<Box<dyn Stream>>;

/// The znodes, parents first.
#[derive(Default)]
pub(super) struct Tree {
    pub(super) znodes: Vec<Znode>,
    pub(super) ephemeral: Vec<String>,
    pub(super) zxid: i64,
}

#[derive(Clone)]
pub(super) struct Source {
    addresses: Vec<String>,
    logins: Vec<String>,
    tls: Option<Arc<ClientConfig>>,
}

fn pem<T: PemObject>(path: &std::path::Path) -> Result<Vec<T>, Failure> {
    let text = read_text(path).map_err(|error| Failure::unreadable(path, error))?;
    let items: Result<Vec<T>, _> = T::pem_slice_iter(text.as_bytes()).collect();
    let items = items.ok().filter(|items| !items.is_empty());
    items.ok_or_else(|| Failure::unreadable(path, "it is not the expected kind of PEM file"))
}

fn tls_config(args: &ZooKeeperArgs) -> anyhow::Result<Option<Arc<ClientConfig>>> {
    let Some(authority) = &args.from_cacert else {
        return Ok(None);
    };
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(pem::<CertificateDer<'_>>(authority)?);
    let builder = ClientConfig::builder_with_provider(quorate_server::crypto_provider())
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots);
    let config = match args.from_cert.as_ref().zip(args.from_key.as_ref()) {
        Some((cert, key)) => builder
            .with_client_auth_cert(pem(cert)?, pem::<PrivateKeyDer<'_>>(key)?.swap_remove(0))
            .context("use --from-cert and --from-key")?,
        None => builder.with_no_client_auth(),
    };
    Ok(Some(Arc::new(config)))
}

impl Source {
    pub(super) fn new(args: &ZooKeeperArgs) -> anyhow::Result<Self> {
        let addresses = List::all(&args.from);
        if let Some(address) = addresses.iter().find(|address| address.contains('/')) {
            let message =
                format!("--from {address}: write HOST:PORT, without a scheme or a chroot");
            let hint = "the whole tree is copied, so the applications keep their chroots";
            return Err(Failure::usage(message).with_hint(hint).into());
        }
        let logins = match &args.from_logins {
            Some(path) => read_text(path).map_err(|error| Failure::unreadable(path, error))?,
            None => String::new(),
        };
        let logins = logins.lines().filter(|line| !line.trim().is_empty());
        if logins.clone().any(|login| !login.contains(':')) {
            return Err(Failure::usage("--from-logins: write `user:password` on each line").into());
        }
        Ok(Self {
            addresses,
            logins: logins.map(str::to_owned).collect(),
            tls: tls_config(args)?,
        })
    }

    pub(super) async fn read(&self) -> anyhow::Result<Tree> {
        let source = self.clone();
        let reading = move || {
            let mut connection = source.connect()?;
            let tree = read_tree(&mut connection);
            // Otherwise the session expires.
            drop(connection.call(&Request::Close));
            tree
        };
        spawn_blocking(reading).await?
    }

    /// Runs `work` while a session is open. Also returns that session's id.
    pub(super) async fn while_connected<T>(
        &self,
        work: impl Future<Output = T>,
    ) -> anyhow::Result<(SessionId, T)> {
        let source = self.clone();
        let mut connection = spawn_blocking(move || source.connect()).await??;
        let id = SessionId(connection.welcome().session.cast_unsigned());
        let done = work.await;
        spawn_blocking(move || drop(connection.call(&Request::Close))).await?;
        Ok((id, done))
    }

    fn connect(&self) -> Result<Connection, Failure> {
        let mut errors = Vec::new();
        for address in &self.addresses {
            match self.connect_to(address) {
                Ok(connection) => return Ok(connection),
                Err(error) => errors.push(format!("{address}: {error:#}")),
            }
        }
        let message = format!("no ZooKeeper answers: {}", errors.join("; "));
        let hint = match self.tls {
            Some(_) => "check --from; the ensemble may want --from-cert and --from-key",
            None => "check --from; a port with TLS needs --from-cacert",
        };
        Err(Failure::new(exit::Code::Unavailable, message).with_hint(hint))
    }

    fn connect_to(&self, address: &str) -> anyhow::Result<Connection> {
        let with_port = address.rsplit_once(':').filter(|_| !address.ends_with(']'));
        let (host, port) = with_port.unwrap_or((address, "2181"));
        let host = host.trim_matches(['[', ']']);
        let mut tried = Err(std::io::ErrorKind::AddrNotAvailable.into());
        for at in (host, port.parse().context("read the port")?).to_socket_addrs()? {
            tried = tried.or_else(|_| TcpStream::connect_timeout(&at, CONNECT_TIMEOUT));
        }
        let socket = tried?;
        socket.set_read_timeout(Some(REPLY_TIMEOUT))?;
        socket.set_write_timeout(Some(REPLY_TIMEOUT))?;
        socket.set_nodelay(true)?;
        let stream: Box<dyn Stream> = match &self.tls {
            Some(config) => {
                let name = ServerName::try_from(host.to_owned())?;
                let tls = ClientConnection::new(Arc::clone(config), name)?;
                Box::new(StreamOwned::new(tls, socket))
            }
            None => Box::new(socket),
        };
        let mut connection = Client::connect(stream, &Hello::new(40_000))?;
        let logins = self.logins.iter().map(|login| Request::Auth {
            scheme: "digest".into(),
            secret: login.clone().into_bytes(),
        });
        // A follower may lag.
        for request in logins.chain([Request::Sync("/".into())]) {
            if let Err(code) = connection.call(&request)? {
                bail!("it refuses a login or a sync with {code:?}");
            }
        }
        Ok(connection)
    }
}

fn read_tree(connection: &mut Connection) -> anyhow::Result<Tree> {
    let (mut tree, mut unread) = (Tree::default(), VecDeque::from(["/".to_owned()]));
    while !unread.is_empty() {
        let paths = Vec::from_iter(unread.drain(..unread.len().min(WINDOW)));
        for path in &paths {
            for kind in [ReadKind::Data, ReadKind::Acl, ReadKind::Children] {
                connection.send(&Request::read(kind, path));
            }
        }
        for path in paths {
            let mut reply = || (connection.reply()).with_context(|| format!("read znode {path:?}"));
            let replies = [reply()?, reply()?, reply()?];
            let parent = path.trim_end_matches('/').to_owned();
            let children = tree.add(path, replies)?.into_iter();
            let children = children.map(|name| format!("{parent}/{name}"));
            unread.extend(children.filter(|path| !is_own_path(path)));
        }
    }
    tree.zxid = connection.resumption().zxid_seen.0;
    Ok(tree)
}

fn unreadable(path: &str, what: &str) -> anyhow::Error {
    let hint = "give --from-logins a file with the super user's login or the application's, or give the application's certificate as --from-cert";
    let message = format!("the ensemble does not show {what} of znode {path:?}");
    Failure::usage(message).with_hint(hint).into()
}

impl Tree {
    /// Returns the names of the znode's children.
    fn add(
        &mut self,
        path: String,
        replies: [Result<Reply, Code>; 3],
    ) -> anyhow::Result<Vec<Arc<str>>> {
        let (data, stat, acl, names) = match replies {
            [
                Ok(Reply::Data(data, stat)),
                Ok(Reply::Acl(acl, _)),
                Ok(Reply::Children(names, _)),
            ] => (data, stat, acl, names),
            // It was deleted meanwhile. The verification finds its parent changed.
            _ if replies.contains(&Err(Code::NO_NODE)) => return Ok(Vec::new()),
            _ if replies.contains(&Err(Code::NO_AUTH)) => {
                return Err(unreadable(&path, "the data"));
            }
            _ => bail!("the ensemble answers {replies:?} for znode {path:?}"),
        };
        if stat.ephemeral_owner != 0 {
            self.ephemeral.push(path);
            return Ok(Vec::new());
        }
        let acl = acl.iter().map(|entry| copy_of_entry(&path, entry));
        let acl = acl.collect::<anyhow::Result<_>>()?;
        self.znodes.push(Znode::new(
            path,
            data.map(|data| data.to_vec()),
            acl,
            stat.czxid.0,
            stat.mzxid.0,
            stat.pzxid.0,
            stat.ctime_ms,
            stat.mtime_ms,
            stat.version,
            stat.aversion,
            stat.children_created(),
        ));
        Ok(names)
    }
}

fn copy_of_entry(path: &str, Acl { perms, id }: &Acl) -> anyhow::Result<ZnodeAcl> {
    // ZooKeeper masks the hash for who may not administer the znode.
    if &*id.scheme == "digest" && id.name.ends_with(":x") {
        return Err(unreadable(path, "the whole ACL"));
    }
    if !id.is_valid() {
        let (scheme, name) = (&id.scheme, &id.name);
        let message =
            format!("the ACL of znode {path:?} names {scheme}:{name}, which is not supported");
        let hint = "Quorate has the schemes world, digest, ip and x509, but no SASL or Kerberos";
        return Err(Failure::usage(message).with_hint(hint).into());
    }
    Ok(ZnodeAcl::new(
        perms.0,
        id.scheme.to_string(),
        id.name.to_string(),
    ))
}
