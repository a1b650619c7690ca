"""One gRPC call on a connection of its own, for the driver's event loop.

It uses gRPC's blocking API on a thread. `grpc.aio` shares one poller among all event loops of a
process, so it would tie the driver to the application's loop.
"""

import asyncio
import threading
from collections.abc import Callable, Iterable, Iterator
from queue import SimpleQueue
from typing import Any, Self

import grpc
from google.protobuf.message import Message

from quorate._errors import Error
from quorate._options import Endpoint
from quorate._wakeup import running_mailbox

IDENTITY_HEADER = "quorate-cluster-identity"

_CHANNEL_OPTIONS = (
    # A new connection may reach another server behind a load balancer.
    ("grpc.use_local_subchannel_pool", 1),
    # A `Standing` may exceed the default of 4 MiB.
    ("grpc.max_receive_message_length", -1),
    ("grpc.enable_retries", 0),
    ("grpc.enable_http_proxy", 0),
)


class Call[Reply: Message]:
    """Any kind of call: on the wire, a unary one is a stream of one message. Always close it."""

    def __init__(
        self, endpoint: Endpoint, method: str, reply: type[Reply], headers: dict[str, str]
    ) -> None:
        self.address = endpoint.address
        # The header of the answer, once `receive` has returned or raised.
        self.identity: str | None = None
        self._mailbox = running_mailbox()
        self._outgoing: SimpleQueue[bytes | None] = SimpleQueue()
        self._incoming: SimpleQueue[Reply] = SimpleQueue()
        self._arrived = asyncio.Event()
        self._error: Error | None = None
        # With the scheme, a host that is called `unix` stays a host.
        target = f"dns:///{endpoint.address}"
        if tls := endpoint.tls:
            self._channel = grpc.secure_channel(target, tls.credentials(), _CHANNEL_OPTIONS)
        else:
            self._channel = grpc.insecure_channel(target, _CHANNEL_OPTIONS)
        start: Callable[..., Any] = self._channel.stream_stream(
            method, response_deserializer=reply.FromString
        )
        self._call = start(iter(self._outgoing.get, None), metadata=tuple(headers.items()))
        threading.Thread(target=self._read, name="quorate-call", daemon=True).start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def send(self, message: Message) -> None:
        self._outgoing.put(message.SerializeToString())

    def end_sending(self) -> None:
        self._outgoing.put(None)

    async def receive(self) -> Reply:
        """The next message. Raises `Error` once the call has ended."""
        while True:
            self._arrived.clear()
            error = self._error
            if not self._incoming.empty():
                return self._incoming.get()
            if error:
                raise error
            await self._arrived.wait()

    def arrived(self) -> Iterator[Reply]:
        """The messages that can be had without waiting."""
        for _ in range(self._incoming.qsize()):
            yield self._incoming.get()

    def close(self) -> None:
        self._call.cancel()
        self.end_sending()

    def _read(self) -> None:
        ending = Error("unreachable", f"{self.address} ended the stream")
        try:
            self.identity = _headers(self._call.initial_metadata()).get(IDENTITY_HEADER)
            for message in self._call:
                self._incoming.put(message)
                self._mailbox.post(self._arrived.set)
        except grpc.RpcError:
            trailers = _headers(self._call.trailing_metadata())
            self.identity = self.identity or trailers.get(IDENTITY_HEADER)
            ending = self._error_of(self._call.code(), self._call.details() or "", trailers)
        finally:
            self._error = ending
            self._mailbox.post(self._arrived.set)
            self._channel.close()

    def _error_of(self, status: grpc.StatusCode, details: str, trailers: dict[str, str]) -> Error:
        if code := trailers.get("quorate-error"):
            wait = trailers.get("quorate-retry-after-ms", "")
            return Error(code, details, int(wait) / 1000 if wait.isdecimal() else None)
        # It may come from a proxy, or from another program at that address.
        code = "invalid" if status is grpc.StatusCode.INVALID_ARGUMENT else "unreachable"
        return Error(code, f"{self.address}: {details}")


def _headers(metadata: Iterable[tuple[str, str]] | None) -> dict[str, str]:
    return dict(metadata or ())
