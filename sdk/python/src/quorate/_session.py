"""One session, over one stream after another: keep-alives, directives and requests."""

import asyncio
import time
from collections.abc import Callable
from dataclasses import dataclass

from quorate import _clock
from quorate._cluster import Cluster, Retry, log
from quorate._connect import SESSION_OVER, Stream, resume_session
from quorate._errors import Error, error_of
from quorate._health import Health
from quorate._lease import Lease
from quorate._requests import Requests
from quorate._tokens import Tokens
from quorate.v1.node_pb2 import ContendEntry, KeepAlive, NodeDown, NodeUp, Opened, RequestDone

_DRIFT_PPM_DEFAULT = 10_000
_INTERVAL_MAX = 4.0
_SILENCE_MIN = 0.2
_REPEAT_AFTER = 0.05
# gRPC for Python takes as long for one message as a `Standing` does for some 20 tenures. So after
# this many directives, at a rate that suggests a backlog, resuming is the faster way to the rest.
_BURST_MIN = 100
_TENURES_PER_MESSAGE = 20
_BURST_RATE = 1_000


@dataclass(frozen=True, slots=True)
class Owner:
    """What a session needs of its node."""

    cluster: Cluster
    tokens: Tokens
    health: Health
    # The lease has had input, or a request was answered.
    on_change: Callable[[], None]
    on_standing: Callable[[], None]
    on_deleted: Callable[[str], None]
    on_accepted: Callable[[ContendEntry], None]
    on_refused: Callable[[ContendEntry, Error], None]
    # The entry was not at fault.
    on_repeat: Callable[[ContendEntry], None]


class Session:
    """Call `run`. Put requests into `requests`, and then call `flush`."""

    def __init__(self, owner: Owner, stream: Stream) -> None:
        self.lease = Lease(_drift_of(stream.opened))
        self.requests = Requests()
        self.ttl = stream.opened.ttl_ms / 1000
        self._owner = owner
        self._opened = stream.opened
        self._retry = Retry(owner.cluster, "resume the session")
        self._link: _Link | None = _Link(stream)
        self._round_trip = 0.0
        if self._opened.ttl_ms < self._opened.ttl_ms_min_safe:
            log.warning(
                "with a TTL below %d ms, a change of the servers' leader may interrupt tenures",
                self._opened.ttl_ms_min_safe,
            )

    async def run(self) -> None:
        """Returns when the session is over. Raises if no other one should be opened."""
        try:
            while True:
                try:
                    await self._serve()
                except Error as error:
                    if error.code in (*SESSION_OVER, "tokens-gone-back"):
                        raise
                    self._owner.cluster.forget_token(error)
                    await self._retry.failed(error)
                stream = await resume_session(
                    self._owner.cluster, self._retry, self._opened, self.lease.processed
                )
                self.lease.widen_drift(_drift_of(stream.opened))
                self._link = _Link(stream)
        except Error as error:
            if error.code not in SESSION_OVER:
                raise
        finally:
            self.lease.end()

    def flush(self) -> None:
        if self._link and (request := self.requests.advance()):
            self._link.call.send(request)

    def resync(self) -> None:
        """Resumes the session, to get a `Standing`."""
        if self._link:
            self._link.call.close()

    async def _serve(self) -> None:
        """Uses the stream. Returns to have it replaced, and raises if it breaks."""
        link = self._link
        assert link
        keep_alives = asyncio.create_task(self._keep_alive(link))
        try:
            async with link.silence:
                self._repeat(link, self.requests.seq)
                self._owner.on_change()
                while True:
                    self._on_message(link, await link.call.receive())
                    for message in link.call.arrived():
                        self._on_message(link, message)
                    self._owner.on_change()
                    if link.is_flooded(len(self.lease.held)):
                        return
        except TimeoutError:
            raise Error("unreachable", f"{link.call.address} answers no keep-alives") from None
        finally:
            self._link = None
            keep_alives.cancel()
            link.call.close()
            self._owner.on_change()

    async def _keep_alive(self, link: _Link) -> None:
        interval = min(self.ttl / 3, _INTERVAL_MAX)
        loop = asyncio.get_running_loop()
        while True:
            due = loop.time() + interval
            await self._owner.health.wait(interval / 4)
            # The clock is read before sending, so belief can only end too early.
            now = _clock.now()
            seq = self.lease.keep_alive_sent(now)
            clock_ms = now // _clock.MILLISECOND
            link.call.send(NodeUp(keep_alive=KeepAlive(seq=seq, clock_ms=clock_ms, healthy=True)))
            link.unanswered[seq] = loop.time()
            self._watch_silence(link)
            await asyncio.sleep(max(due - loop.time(), interval / 4))

    def _watch_silence(self, link: _Link) -> None:
        """Rule 9 of node.proto."""
        share = self.ttl / (6 if link.has_answered else 3)
        limit = max(share, _SILENCE_MIN, 2 * self._round_trip)
        oldest = min(link.unanswered.values(), default=None)
        link.break_at(None if oldest is None else oldest + limit)

    def _on_message(self, link: _Link, message: NodeDown) -> None:
        match message.WhichOneof("message"):
            case "directive":
                directive = message.directive
                if (kind := directive.WhichOneof("kind")) in ("activate", "prepare", "poll"):
                    self._owner.tokens.admit(directive.tenure.group, getattr(directive, kind).token)
                self.lease.on_directive(directive)
                link.burst += 1
            case "kept_alive":
                self.lease.on_kept_alive(message.kept_alive)
                self._on_answer(link, message.kept_alive.seq)
                for group in message.kept_alive.deleted_groups:
                    self._owner.on_deleted(group)
            case "standing":
                for listed in message.standing.tenures:
                    # A successor has no token.
                    if listed.token:
                        self._owner.tokens.admit(listed.tenure.group, listed.token)
                self.lease.on_standing(message.standing)
                self._owner.on_standing()
            case "replica_directive":
                self.lease.on_other_directive(message.replica_directive.seq)
            case "request_done":
                self._on_done(message.request_done)
            case "request_unknown":
                self._repeat_later(link, message.request_unknown.request_seq, None)
            case "refused":
                error = error_of(message.refused.error)
                if not message.refused.HasField("request_seq") or error.code == "unauthenticated":
                    raise error
                self._repeat_later(link, message.refused.request_seq, error.retry_after)
            case "session_gone":
                raise Error("unknown-session", "the session has ended")

    def _on_answer(self, link: _Link, answered: int) -> None:
        if (sent := link.unanswered.get(answered)) is None:
            return
        took = asyncio.get_running_loop().time() - sent
        self._round_trip += (took - self._round_trip) / 8
        link.unanswered = {seq: at for seq, at in link.unanswered.items() if seq > answered}
        link.has_answered = True
        self._retry.reset()
        self._watch_silence(link)

    def _on_done(self, done: RequestDone) -> None:
        request = self.requests.current
        if request is None or done.request_seq != self.requests.seq:
            return
        self.requests.current = None
        if request.HasField("close") or done.error.code == "unknown-session":
            raise Error("unknown-session", "the session has ended")
        # Refused reports and withdrawals are about something that has ended anyway.
        entries = request.contend.entries
        if not entries or done.error.code == "session-revoked":
            return
        for item in done.refused:
            self._owner.on_refused(entries[item.position], error_of(item.error))
        if not done.HasField("error"):
            refused = {item.position for item in done.refused}
            for position, entry in enumerate(entries):
                if position not in refused:
                    self._owner.on_accepted(entry)
            return
        if len(entries) == 1:
            self._owner.on_refused(entries[0], error_of(done.error))
        else:
            self.requests.split(len(entries))
            for entry in entries:
                self._owner.on_repeat(entry)

    def _repeat_later(self, link: _Link, seq: int, pause: float | None) -> None:
        asyncio.get_running_loop().call_later(pause or _REPEAT_AFTER, self._repeat, link, seq)

    def _repeat(self, link: _Link, seq: int) -> None:
        if link is self._link and seq == self.requests.seq and self.requests.current:
            link.call.send(self.requests.current)


class _Link:
    """What the session knows about its current stream."""

    def __init__(self, stream: Stream) -> None:
        self.call = stream.call
        # When each keep-alive was sent, by its number.
        self.unanswered: dict[int, float] = {}
        self.has_answered = False
        self.silence = asyncio.timeout(None)
        # The directives since `_burst_began`.
        self.burst = 0
        self._burst_began = 0.0

    def is_flooded(self, tenures: int) -> bool:
        limit, now = max(_BURST_MIN, tenures // _TENURES_PER_MESSAGE), time.monotonic()
        if now - self._burst_began > limit / _BURST_RATE:
            self.burst, self._burst_began = 0, now
        # Each stream renews the lease at least once.
        return self.burst >= limit and self.has_answered

    def break_at(self, when: float | None) -> None:
        if not self.silence.expired():
            self.silence.reschedule(when)


def _drift_of(opened: Opened) -> int:
    return opened.drift_ppm if opened.HasField("drift_ppm") else _DRIFT_PPM_DEFAULT
