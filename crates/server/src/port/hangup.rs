//! Notices that a client has closed its connection, even while nobody reads from it.
//!
//! hyper stops reading an HTTP/1 connection that has sent anything after its request, such as a
//! line break. A watch or a wait for a lock would then outlive its client.

use std::io::{self, IoSlice};
use std::net::Shutdown;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, Interest, ReadBuf};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};

/// A connection that is being read gets this long to end by itself, after its last requests.
const GRACE: Duration = Duration::from_secs(1);

/// A TCP connection that shares its socket with a [`Hangup`]. A second descriptor would halve the
/// number of connections.
pub(super) struct Tcp {
    reading: OwnedReadHalf,
    writing: Arc<OwnedWriteHalf>,
}

pub(super) struct Hangup(Arc<OwnedWriteHalf>);

pub(super) fn split(stream: TcpStream) -> (Tcp, Hangup) {
    let (reading, writing) = stream.into_split();
    let writing = Arc::new(writing);
    let hangup = Hangup(Arc::clone(&writing));
    (Tcp { reading, writing }, hangup)
}

impl Hangup {
    /// Waits until a little after the client has closed the connection.
    pub(super) async fn wait(self) {
        // The socket is not registered for urgent data, so only the end of its input wakes this.
        // It fails only while the server stops.
        drop(self.0.ready(Interest::PRIORITY).await);
        tokio::time::sleep(GRACE).await;
    }
}

impl Tcp {
    pub(super) async fn peek(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.reading.peek(buffer).await
    }

    fn poll_send(
        &self,
        cx: &mut Context<'_>,
        send: impl Fn(&TcpStream) -> io::Result<usize>,
    ) -> Poll<io::Result<usize>> {
        let socket = self.reading.as_ref();
        loop {
            ready!(socket.poll_write_ready(cx))?;
            match send(socket) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                sent => return Poll::Ready(sent),
            }
        }
    }
}

impl AsyncRead for Tcp {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.reading).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Tcp {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_send(cx, |socket| socket.try_write(bytes))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.poll_send(cx, |socket| socket.try_write_vectored(parts))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        let socket: &TcpStream = (*self.writing).as_ref();
        Poll::Ready(
            match socket2::SockRef::from(socket).shutdown(Shutdown::Write) {
                // The client has reset the connection.
                Err(error) if error.kind() == io::ErrorKind::NotConnected => Ok(()),
                done => done,
            },
        )
    }
}
