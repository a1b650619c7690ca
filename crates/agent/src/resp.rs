//! Redis' protocol on a connection: to a database, to another agent, and from clients.

mod refusal;
mod reply;
mod tls;

use std::io;

use redis_protocol::resp2::encode::encode_borrowed;
use redis_protocol::resp2::types::BorrowedFrame;
pub use redis_protocol::resp2::types::OwnedFrame as Frame;
pub(crate) use refusal::Cause;
pub(crate) use reply::Reply;
use serde::Deserialize;
pub use tls::TlsFiles;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

/// Size limit of a client's request.
const FRAME_BYTES_MAX: usize = 64 * 1024;
/// Size limit of a reply. `INFO` has a line for each logical database with keys.
const REPLY_BYTES_MAX: usize = 16 << 20;
/// The decoder recurses into arrays. Limiting the asterisks that it sees bounds its stack.
const ARRAYS_MAX: usize = 64;

pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// Credentials and TLS settings for a database or a Sentinel port.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct Login {
    /// An ACL user.
    pub user: Option<String>,
    /// Its password, or that of `requirepass`.
    pub password: Option<String>,
    /// Without it, the connection is plain.
    pub tls: Option<TlsFiles>,
}

/// Splits `HOST:PORT`. An IPv6 address loses its brackets.
#[must_use]
pub fn split_address(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    let host = match host.strip_prefix('[') {
        Some(inner) => inner.strip_suffix(']')?,
        None => Some(host).filter(|it| !it.contains(':'))?,
    };
    let is_host = !host.is_empty() && !host.contains(|c: char| c.is_whitespace() || c == '/');
    is_host.then_some((host, port.parse().ok()?))
}

/// The reverse of [`split_address`].
#[must_use]
pub fn join_address(host: &str, port: impl std::fmt::Display) -> String {
    match host.contains(':') {
        true => format!("[{host}]:{port}"),
        false => format!("{host}:{port}"),
    }
}

/// A frame's text; empty if it has none.
#[must_use]
pub fn text_of(frame: &Frame) -> String {
    match frame {
        Frame::SimpleString(bytes) | Frame::BulkString(bytes) => {
            String::from_utf8_lossy(bytes).into()
        }
        Frame::Error(text) => text.clone(),
        Frame::Integer(number) => number.to_string(),
        Frame::Array(_) | Frame::Null => String::new(),
    }
}

/// The value of a field in the reply to `INFO`.
#[must_use]
pub fn info_field<'a>(info: &'a str, name: &str) -> Option<&'a str> {
    info.lines()
        .find_map(|it| it.strip_prefix(name)?.strip_prefix(':'))
}

/// The host, port and state of each replica in a primary's reply to `INFO`.
pub(crate) fn replica_lines(info: &str) -> impl Iterator<Item = [&str; 3]> {
    let lines = (0..).map_while(|n: u32| info_field(info, &format!("slave{n}")));
    lines.filter_map(|line| {
        let field = |name| line.split(',').find_map(|pair| pair.strip_prefix(name));
        Some([field("ip=")?, field("port=")?, field("state=")?])
    })
}

/// The addresses of the replicas in a primary's reply to `INFO`.
#[must_use]
pub fn replicas_in(info: &str) -> Vec<String> {
    let addresses = replica_lines(info).map(|[host, port, _]| join_address(host, port));
    // A tool that only reads the stream has no port.
    let has_port = |address: &String| split_address(address).is_some_and(|(_, port)| port != 0);
    addresses.filter(has_port).collect()
}

fn invalid(why: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why.into())
}

/// The first frame and its length, if it is complete. A line that is no frame is split into words.
fn decode(buffer: &[u8], bytes_max: usize) -> io::Result<Option<(Frame, usize)>> {
    let mut stars = (0..buffer.len()).filter(|at| buffer[*at] == b'*');
    let end = stars.nth(ARRAYS_MAX).unwrap_or(usize::MAX).min(bytes_max);
    let window = &buffer[..end.min(buffer.len())];
    let decoded = match window.first() {
        Some(b'*' | b'$' | b'+' | b'-' | b':') => redis_protocol::resp2::decode::decode(window)
            .map_err(|_| invalid("Protocol error: malformed frame"))?,
        _ => window.iter().position(|it| *it == b'\n').map(|at| {
            let words = window[..at]
                .split(u8::is_ascii_whitespace)
                .filter(|it| !it.is_empty());
            (
                Frame::Array(words.map(|it| Frame::BulkString(it.into())).collect()),
                at + 1,
            )
        }),
    };
    match decoded {
        None if buffer.len() >= end => Err(invalid(format!(
            "Protocol error: a request may have {bytes_max} bytes and {ARRAYS_MAX} asterisks"
        ))),
        decoded => Ok(decoded),
    }
}

/// Commands for one round trip.
#[derive(Default)]
pub struct Pipeline {
    bytes: Vec<u8>,
    count: usize,
}

impl Pipeline {
    fn of(commands: &[&[&str]]) -> Self {
        let mut pipeline = Self::default();
        commands.iter().for_each(|words| pipeline.push(words));
        pipeline
    }

    /// Adds a command.
    pub fn push(&mut self, words: &[impl AsRef<[u8]>]) {
        let words: Vec<_> = words
            .iter()
            .map(|it| BorrowedFrame::BulkString(it.as_ref()))
            .collect();
        let (frame, start) = (BorrowedFrame::Array(&words), self.bytes.len());
        self.bytes.resize(start + frame.encode_len(false), 0);
        encode_borrowed(&mut self.bytes[start..], &frame, false).expect("the buffer has its size");
        self.count += 1;
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.count == 0
    }
}

/// One connection. After an error, drop it.
pub struct Connection {
    stream: Box<dyn Stream>,
    buffer: Vec<u8>,
    bytes_max: usize,
    /// The address that was dialled.
    pub(crate) dialled: Option<std::net::IpAddr>,
    /// The address of this host from which it was dialled.
    pub(crate) source: Option<std::net::IpAddr>,
}

impl Connection {
    pub(crate) fn new(stream: Box<dyn Stream>) -> Self {
        Self {
            stream,
            buffer: Vec::new(),
            bytes_max: FRAME_BYTES_MAX,
            dialled: None,
            source: None,
        }
    }

    /// Connects and logs in. It has no timeout.
    ///
    /// # Errors
    /// Those of the network and of TLS, or the server's refusal.
    pub async fn open(address: &str, login: &Login) -> io::Result<Self> {
        let stream = TcpStream::connect(&*quorate_wire::resolve(address).await?).await?;
        stream.set_nodelay(true)?;
        let (dialled, source) = (stream.peer_addr()?.ip(), stream.local_addr()?.ip());
        let mut connection = Self::new(match &login.tls {
            Some(files) => files.connect(address, stream).await?,
            None => Box::new(stream),
        });
        (connection.bytes_max, connection.dialled) = (REPLY_BYTES_MAX, Some(dialled));
        connection.source = Some(source);
        if let Some(password) = &login.password {
            let user = login.user.as_deref().unwrap_or("default");
            connection.call(&["AUTH", user, password]).await?;
        }
        Ok(connection)
    }

    /// Reads the next frame. It is cancel safe: a partial frame stays in the buffer.
    ///
    /// # Errors
    /// The connection has ended, or the frame is malformed or too large.
    pub async fn read(&mut self) -> io::Result<Frame> {
        loop {
            if let Some((frame, length)) = decode(&self.buffer, self.bytes_max)? {
                self.buffer.drain(..length);
                return Ok(frame);
            }
            self.buffer.reserve(1024);
            if self.stream.read_buf(&mut self.buffer).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }

    pub(crate) async fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.write_all(bytes).await?;
        self.stream.flush().await
    }

    /// Sends commands without waiting for their answers.
    ///
    /// # Errors
    /// The connection has ended.
    pub async fn send(&mut self, commands: &[&[&str]]) -> io::Result<()> {
        self.write(&Pipeline::of(commands).bytes).await
    }

    /// Returns a reply for each command. The server's refusals are among them.
    ///
    /// # Errors
    /// Those of [`read`](Self::read).
    pub async fn run(&mut self, pipeline: Pipeline) -> io::Result<Vec<Frame>> {
        self.write(&pipeline.bytes).await?;
        let mut replies = Vec::new();
        for _ in 0..pipeline.count {
            replies.push(self.read().await?);
        }
        Ok(replies)
    }

    /// Call it when all replies are read.
    pub(crate) fn into_stream(self) -> Box<dyn Stream> {
        self.stream
    }

    /// Runs a command.
    ///
    /// # Errors
    /// Those of [`read`](Self::read). If the server refuses the command, the kind is `Other`, and
    /// the connection is still good.
    pub async fn call(&mut self, words: &[&str]) -> io::Result<Frame> {
        let mut replies = self.call_all(&[words]).await?;
        replies.pop().expect("each command has a reply")
    }

    /// Runs commands in one round trip. The inner errors are the server's refusals.
    pub(crate) async fn call_all(
        &mut self,
        commands: &[&[&str]],
    ) -> io::Result<Vec<io::Result<Frame>>> {
        let replies = self.run(Pipeline::of(commands)).await?;
        let results = replies
            .into_iter()
            .zip(commands)
            .map(|(reply, words)| match reply {
                Frame::Error(why) => Err(refusal::refused(words[0], why)),
                frame => Ok(frame),
            });
        Ok(results.collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deep_or_large_requests_are_refused_and_long_pipelines_are_not() {
        let decode = |bytes: &[u8]| decode(bytes, FRAME_BYTES_MAX);
        assert!(decode("*1\r\n".repeat(10_000).as_bytes()).is_err());
        assert!(decode(&[b'x'; FRAME_BYTES_MAX]).is_err());
        assert_eq!(
            decode(b"*9223372036854775807\r\n$9223372036854775807\r\n").unwrap(),
            None
        );
        let pipeline = "*1\r\n$4\r\nPING\r\n".repeat(1_000);
        assert_eq!(decode(pipeline.as_bytes()).unwrap().unwrap().1, 14);
    }

    #[test]
    fn addresses_have_a_host_and_a_port() {
        assert_eq!(split_address("[::1]:6379"), Some(("::1", 6379)));
        for wrong in ["::1:6379", "host", ":1", "redis://host:1", "host:70000"] {
            assert_eq!(split_address(wrong), None, "{wrong}");
        }
    }
}
