"""Endpoints, logging in, the cluster's identity and retries: the head of service.proto."""

import asyncio
import logging
import random
import time
from collections import Counter
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, suppress

from google.protobuf.message import Message

from quorate._call import IDENTITY_HEADER, Call
from quorate._errors import Error, is_transient
from quorate._options import Connection
from quorate.v1.access_pb2 import LoginReply, LoginRequest
from quorate.v1.status_pb2 import ContractReply, ContractRequest

log = logging.getLogger("quorate")

CONTRACT = 1
SERVICE = "/quorate.v1.Quorate/"
ATTEMPT_TIMEOUT = 4.0
_LOGIN = "/etcdserverpb.Auth/Authenticate"
_NO_IDENTITY = (None, "unknown", "none")
# How long a survey waits for more answers after the first.
_SURVEY_GRACE = 0.5
# How long an endpoint counts as another cluster's. Longer than a round of retries.
_FOREIGN_FOR = 10.0


@asynccontextmanager
async def deadline(seconds: float, who: str) -> AsyncGenerator[asyncio.Timeout]:
    """Like `asyncio.timeout`, but raises an `Error` that may be retried."""
    try:
        async with asyncio.timeout(seconds) as timeout:
            yield timeout
    except TimeoutError:
        raise Error("unreachable", f"no answer from {who} within {seconds:.2g} s") from None


class Cluster:
    """Opens calls at the servers of one cluster. A server is a position in the endpoints."""

    def __init__(self, connection: Connection) -> None:
        self.size = len(connection.endpoints)
        # The server that answered last.
        self.preferred = 0
        self._connection = connection
        self._identity = connection.identity
        self._foreign_at: dict[int, float] = {}
        # None: log in first. Empty: authentication is off.
        self._token: str | None = None
        self._logins: dict[int, asyncio.Task[Error | None]] = {}

    def address(self, server: int) -> str:
        return self._connection.endpoints[server].address

    async def survey(self) -> None:
        """Takes the identity of most endpoints, unless one is known."""
        if self._identity or self.size == 1:
            return
        votes: Counter[str] = Counter()
        loop = asyncio.get_running_loop()
        asked = [loop.create_task(self._ask_identity(server)) for server in range(self.size)]
        with suppress(TimeoutError):
            try:
                async with asyncio.timeout(ATTEMPT_TIMEOUT) as timeout:
                    for answer in asyncio.as_completed(asked):
                        if identity := await answer:
                            if not votes:
                                timeout.reschedule(loop.time() + _SURVEY_GRACE)
                            votes[identity] += 1
                            if votes[identity] > self.size // 2:
                                break
            finally:
                for task in asked:
                    task.cancel()
        match votes.most_common(2):
            case [(first, count), (second, other_count)] if count == other_count:
                raise Error(
                    "other-cluster",
                    f"the endpoints lead to different clusters, {first} and {second}; "
                    "correct them, or give cluster_identity",
                )
            case [(identity, _), *_]:
                self._identity = self._identity or identity

    async def open[Reply: Message](
        self, server: int, method: str, request: Message, reply: type[Reply]
    ) -> tuple[Call[Reply], Reply]:
        """Begins a call as the user, and waits for its first answer."""
        is_new = self._token is None
        token = await self._log_in(server)
        try:
            return await self._open(server, SERVICE + method, request, reply, token)
        except Error as error:
            if not self.forget_token(error, token) or is_new:
                raise
        return await self._open(
            server, SERVICE + method, request, reply, await self._log_in(server)
        )

    async def call[Reply: Message](
        self, method: str, request: Message, reply: type[Reply]
    ) -> Reply:
        """Makes a unary call that is harmless to repeat, until it is answered or refused."""
        retry = Retry(self, method)
        while True:
            try:
                await self.survey()
                async with deadline(ATTEMPT_TIMEOUT, self.address(retry.server)):
                    call, answer = await self.open(retry.server, method, request, reply)
            except Error as error:
                if not self.may_retry(error):
                    raise
                await retry.failed(error)
            else:
                call.close()
                return answer

    def may_retry(self, error: Error) -> bool:
        has_user = self._connection.user is not None
        return is_transient(error) or (has_user and error.code == "unauthenticated")

    def forget_token(self, error: Error, token: str | None = None) -> bool:
        """Returns whether logging in again may cure an error of a call that had this token."""
        token = self._token if token is None else token
        is_curable = self._connection.user is not None and (
            error.code == "unauthenticated" or (error.code == "permission-denied" and not token)
        )
        if is_curable and self._token == token:
            self._token = None
        return is_curable

    async def _log_in(self, server: int) -> str:
        if self._connection.user is not None and self._token is None:
            if server not in self._logins or self._logins[server].done():
                self._logins[server] = asyncio.create_task(self._authenticate(server))
            # Hashing a password may take longer than a caller with a short TTL waits.
            if error := await asyncio.shield(self._logins[server]):
                raise error
        return self._token or ""

    async def _authenticate(self, server: int) -> Error | None:
        request = LoginRequest(name=self._connection.user, password=self._connection.password)
        try:
            async with deadline(ATTEMPT_TIMEOUT, self.address(server)):
                call, reply = await self._open(server, _LOGIN, request, LoginReply, "")
        except Error as error:
            if error.code == "invalid" and "authentication failed" in error.message:
                return Error("invalid", f"wrong name or password of user {request.name!r}")
            if "authentication is not enabled" not in error.message:
                return error._during(f"log in as {request.name!r}")
            self._token = ""
        else:
            call.close()
            self._token = reply.token
        return None

    async def _open[Reply: Message](
        self, server: int, method: str, request: Message, reply: type[Reply], token: str
    ) -> tuple[Call[Reply], Reply]:
        expected = self._identity
        headers = {IDENTITY_HEADER: expected or "unknown"} | ({"token": token} if token else {})
        call = Call(self._connection.endpoints[server], method, reply, headers)
        try:
            call.send(request)
            if method != SERVICE + "Node":
                call.end_sending()
            try:
                answer = await call.receive()
            except Error as error:
                self._check_identity(server, call.identity, error.code == "other-cluster")
                raise
            self._check_identity(server, call.identity, is_refused=False)
            if expected and call.identity is None:
                raise Error(
                    "unreachable",
                    f"{call.address} does not confirm the cluster's identity: a proxy may be "
                    f"dropping the header `{IDENTITY_HEADER}`",
                )
        except BaseException:
            call.close()
            raise
        self.preferred = server
        return call, answer

    def _check_identity(self, server: int, told: str | None, is_refused: bool) -> None:
        """Passes over an endpoint of another cluster like one that is down, unless all are."""
        theirs = None if told in _NO_IDENTITY else told
        self._identity = self._identity or theirs
        if not is_refused and theirs in (None, self._identity):
            if theirs:
                self._foreign_at.pop(server, None)
            return
        now = self._foreign_at[server] = time.monotonic()
        foreign = sum(now - at < _FOREIGN_FOR for at in self._foreign_at.values())
        raise Error(
            "other-cluster" if foreign == self.size else "unreachable",
            f"{self.address(server)} belongs to another cluster: "
            f"its identity is {told}, but {self._identity} is expected",
        )

    async def _ask_identity(self, server: int) -> str | None:
        endpoint, headers = self._connection.endpoints[server], {IDENTITY_HEADER: "unknown"}
        with Call(endpoint, SERVICE + "Contract", ContractReply, headers) as call:
            call.send(ContractRequest())
            call.end_sending()
            # Even a refusal has the identity.
            with suppress(Error):
                await call.receive()
            return None if call.identity in _NO_IDENTITY else call.identity


class Retry:
    """Walks through the servers, pauses once all have failed, and logs an outage."""

    def __init__(self, cluster: Cluster, action: str, hint: str = "") -> None:
        self._cluster = cluster
        self._hint = hint
        self._action = action
        self.reset()

    def reset(self) -> None:
        self.server = self._cluster.preferred
        self.failures = 0
        self._pause_max = 0.02
        self._warn_at: float | None = None

    async def failed(self, error: Error, servers: int = 1) -> None:
        """Counts a failure of so many servers, and waits until the next attempt is due."""
        log.debug("%s: %s", self._action, error)
        now = time.monotonic()
        if self._warn_at is None:
            self._warn_at = now + 3
        elif now >= self._warn_at:
            self._warn_at = now + 30
            hint = self._hint if error.code == "unreachable" else ""
            log.warning("%s: %s; still trying%s", self._action, error, hint)
        self.server = (self.server + 1) % self._cluster.size
        self.failures += servers
        if error.retry_after is not None:
            await asyncio.sleep(error.retry_after)
        elif self.failures >= self._cluster.size:
            await asyncio.sleep(random.uniform(0, self._pause_max))
            self._pause_max = min(2 * self._pause_max, 0.5)
