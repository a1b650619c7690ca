"""Finds a server that opens or resumes a session: rules 10 to 12 of node.proto."""

import asyncio
import os
import time
from dataclasses import dataclass

from quorate._call import Call
from quorate._cluster import CONTRACT, Cluster, Retry, deadline
from quorate._errors import Error, error_of
from quorate._tokens import Tokens
from quorate.v1.group_pb2 import NodeSpec
from quorate.v1.node_pb2 import NodeDown, NodeUp, Open, Opened, Resume

SESSION_OVER = ("unknown-session", "session-revoked")
_OPEN_TIMEOUT = 3.0
_NAME_IN_USE_MIN = 15.0
_TLS_HINT = (
    ". If the servers run, do they need TLS (with RSA, P-256 or P-384 keys),"
    " another CA or another client certificate?"
)


@dataclass(frozen=True, slots=True)
class Stream:
    call: Call[NodeDown]
    opened: Opened


async def open_session(cluster: Cluster, node: NodeSpec, ttl: float, tokens: Tokens) -> Stream:
    """Asks one server at a time. Raises a refusal that waiting cannot cure."""
    request = Open(ttl_ms=round(ttl * 1000), node=node, request_id=os.urandom(16))
    request.contract_min = request.contract_max = CONTRACT
    retry = Retry(cluster, "open a session", _TLS_HINT)
    name_deadline = None
    while True:
        try:
            await cluster.survey()
            async with deadline(_OPEN_TIMEOUT, cluster.address(retry.server)):
                stream = await _greet(cluster, retry.server, NodeUp(open=request))
            try:
                tokens.admit_session(stream.opened.session.created)
            except Error:
                stream.call.close()
                raise
            return stream
        except Error as error:
            if error.code == "node-live":
                name_deadline = name_deadline or time.monotonic() + max(_NAME_IN_USE_MIN, 3 * ttl)
                if time.monotonic() >= name_deadline:
                    message = f"{error.message}; stop the other process, or take another name"
                    raise Error(error.code, message) from None
                # The servers remember the answer under its id.
                request.request_id = os.urandom(16)
                # Stay with this server: another may be down, which would pass for an outage.
                await asyncio.sleep(0.1)
                continue
            # The node's last session does not expire during an outage.
            name_deadline = None
            if error.code in SESSION_OVER:
                request.request_id = os.urandom(16)
            elif error.code == "tokens-gone-back" and retry.failures + 1 < cluster.size:
                pass  # Only this server may be left from an earlier epoch.
            elif not cluster.may_retry(error):
                raise
            await retry.failed(error)


async def resume_session(cluster: Cluster, retry: Retry, opened: Opened, processed: int) -> Stream:
    """Asks several servers at once. Raises only if the session is lost or refused."""
    request = Resume(session=opened.session, processed=processed)
    request.contract_min = request.contract_max = CONTRACT
    while True:
        try:
            async with deadline(min(max(opened.ttl_ms / 3000, 0.2), 2), "any server"):
                return await _race(cluster, retry.server, NodeUp(resume=request), opened)
        except Error as error:
            if not cluster.may_retry(error):
                raise
            await retry.failed(error, servers=cluster.size)


async def _race(cluster: Cluster, first: int, hello: NodeUp, opened: Opened) -> Stream:
    stagger = min(max(opened.ttl_ms / 32_000, 0.1), 1)
    servers = [(first + offset) % cluster.size for offset in range(cluster.size)]
    asked: set[asyncio.Task[Stream]] = set()
    try:
        while True:
            if servers:
                asked.add(asyncio.create_task(_resume(cluster, servers.pop(0), hello, opened)))
            done, _ = await asyncio.wait(
                asked, timeout=stagger if servers else None, return_when=asyncio.FIRST_COMPLETED
            )
            for task in done:
                asked.remove(task)
                try:
                    return task.result()
                except Error as error:
                    if not cluster.may_retry(error) or not (asked or servers):
                        raise
    finally:
        for task in asked:
            task.cancel()
            task.add_done_callback(_discard)


def _discard(task: asyncio.Task[Stream]) -> None:
    if not task.cancelled() and task.exception() is None:
        task.result().call.close()


async def _resume(cluster: Cluster, server: int, hello: NodeUp, ours: Opened) -> Stream:
    stream = await _greet(cluster, server, hello)
    theirs = stream.opened
    if (theirs.session, theirs.cluster_id) != (ours.session, ours.cluster_id):
        error = Error("unreachable", f"{stream.call.address} answered for another session")
    elif theirs.HasField("node") and ours.HasField("node") and theirs.node != ours.node:
        error = Error("unknown-session", "the session's key belongs to another node")
    else:
        return stream
    stream.call.close()
    raise error


async def _greet(cluster: Cluster, server: int, hello: NodeUp) -> Stream:
    call, answer = await cluster.open(server, "Node", hello, NodeDown)
    if answer.HasField("opened"):
        return Stream(call, answer.opened)
    call.close()
    if answer.HasField("session_gone"):
        raise Error("unknown-session", "the session has expired, or was revoked")
    if not answer.HasField("refused"):
        raise Error("internal", f"{call.address} began with {answer.WhichOneof('message')}")
    error = error_of(answer.refused.error)
    if cluster.forget_token(error):
        raise Error("unauthenticated", error.message)
    raise error
