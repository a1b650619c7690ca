"""A process that wants to lead."""

import asyncio
import inspect
import secrets
import signal
import socket
from collections.abc import Iterable, Mapping
from types import FrameType
from typing import Any, Self, Unpack, override

from quorate._campaign import Campaign, ReadinessCallback
from quorate._client import Client
from quorate._driver import Driver
from quorate._health import Health, HealthCallback
from quorate._options import ConnectionOptions, check_name, check_size
from quorate._scheduler import Scheduler
from quorate.v1.group_pb2 import NodeSpec
from quorate.v1.node_pb2 import ContendEntry


class Node(Client):
    """Campaigns for any number of groups in one session. Use it inside `with` or `async with`.

    Leaving the block resigns, waits until all runs have returned, and closes the session.

    `name` must be unique in the cluster; by default it is the host's, with a random suffix. `ttl`
    is the time in seconds after which a silent node loses its groups. `healthy` is called on
    another thread before each keep-alive, and none is sent while it is false, raises or hangs. A
    coroutine function runs on the loop that entered the node.
    """

    def __init__(
        self,
        endpoints: str | Iterable[str] | None = None,
        *,
        name: str | None = None,
        labels: Mapping[str, str] = frozendict(),
        ttl: float = 5.0,
        healthy: HealthCallback | None = None,
        **options: Unpack[ConnectionOptions],
    ) -> None:
        super().__init__(endpoints, **options)
        if name is None:
            name = f"{socket.gethostname()}-{secrets.token_hex(4)}"
            labels = {**labels, "quorate.ephemeral": "true"}
        check_name("the node's name", name)
        if not 0.1 <= ttl <= 86_400:
            raise ValueError(f"ttl is {ttl}; give 0.1 to 86400 seconds")
        _check_callback("healthy", healthy)
        self._spec = NodeSpec(name=name, labels=_strings("labels", labels), weight=1)
        check_size("the labels", self._spec.ByteSize())
        self._ttl = ttl
        self._health = Health(healthy)
        self._scheduler: Scheduler | None = None
        self._replaced_handlers: dict[int, Any] = {}

    @property
    def name(self) -> str:
        return self._spec.name

    def campaign(
        self,
        group: str,
        *,
        priority: int = 0,
        endpoints: Iterable[str] = (),
        metadata: Mapping[str, str] = frozendict(),
        ready: ReadinessCallback | None = None,
    ) -> Campaign:
        """Campaigns for a group while you iterate over the result, and creates it if necessary.

        A higher `priority` is preferred. Observers see `endpoints` and `metadata` while this node
        leads. `ready` is called with the token before the first run of each tenure, in the thread
        or task that iterates. If it returns False or raises, the node passes the group on.
        """
        driver = self._running()
        assert self._scheduler
        check_name("the group's name", group)
        if not -(2**31) <= priority < 2**31:
            raise ValueError(f"priority is {priority}; give {-(2**31)} to {2**31 - 1}")
        _check_callback("ready", ready)
        entry = ContendEntry(group=group, priority=priority)
        entry.configuration.endpoints.extend([endpoints] if type(endpoints) is str else endpoints)
        entry.configuration.metadata.update(_strings("metadata", metadata))
        check_size("the endpoints and metadata", entry.configuration.ByteSize())
        return Campaign(driver, self._scheduler, entry, ready)

    def resign(self) -> None:
        """Ends all campaigns, also later ones, and asks their runs to finish.

        It does not wait. It is safe in any thread and in signal handlers.
        """
        if self._driver and self._scheduler:
            self._driver.post(self._scheduler.resign)

    def resign_on_signals(self) -> None:
        """Makes the first Ctrl-C or SIGTERM call `resign`. The next one acts as it did before.

        Enter the node in the main thread, and call it there.
        """
        self._running()
        for number in (signal.SIGINT, signal.SIGTERM):
            self._replaced_handlers.setdefault(number, signal.signal(number, self._on_signal))

    @override
    def __enter__(self) -> Self:
        if inspect.iscoroutinefunction(self._health.callback):
            raise TypeError("the health callback is asynchronous; enter the node by `async with`")
        return super().__enter__()

    @override
    def __exit__(self, *_: object) -> None:
        try:
            super().__exit__()
        finally:
            self._restore_handlers()

    @override
    async def __aenter__(self) -> Self:
        self._health.loop = asyncio.get_running_loop()
        return await super().__aenter__()

    @override
    async def __aexit__(self, *_: object) -> None:
        try:
            await super().__aexit__()
        finally:
            self._restore_handlers()

    @override
    def _start(self) -> Driver:
        driver = super()._start()
        self._scheduler = Scheduler(driver, self._cluster, self._spec, self._ttl, self._health)
        return driver

    @override
    def _close(self, driver: Driver) -> None:
        async def close() -> None:
            assert self._scheduler
            try:
                await self._scheduler.close()
            finally:
                driver.stop()

        driver.spawn(close)

    def _on_signal(self, number: int, _: FrameType | None) -> None:
        self._restore_handlers()
        self.resign()
        if self._driver and self._driver.is_inherited:
            # A forked child has nothing to resign from, and must not swallow the signal.
            signal.raise_signal(number)

    def _restore_handlers(self) -> None:
        replaced, self._replaced_handlers = self._replaced_handlers, {}
        for number, handler in replaced.items():
            if signal.getsignal(number) == self._on_signal:
                signal.signal(number, signal.SIG_DFL if handler is None else handler)


def _check_callback(name: str, callback: object) -> None:
    if callback is not None and not callable(callback):
        raise TypeError(f"{name} is {callback!r}; give a function")


def _strings(what: str, given: Mapping[str, str]) -> dict[str, str]:
    for key, value in given.items():
        if not isinstance(key, str) or not isinstance(value, str):
            raise TypeError(f"{what} has {key!r}: {value!r}; give strings")
    return dict(given)
