"""A connection to a cluster, for processes that only follow its leaders."""

from collections.abc import Iterable
from typing import Self, Unpack

from quorate._cluster import Cluster
from quorate._driver import Driver
from quorate._observer import Observer
from quorate._options import ConnectionOptions, check_name, connection_of
from quorate._router import Router


class Client:
    """Observes groups and routes keys. Use it inside `with` or `async with`.

    `endpoints` is a list, or one string with commas, of `host:port`, `http://host:port` or
    `https://host:port`. The default is `$QUORATE_ENDPOINTS`, or else `127.0.0.1:2379`.
    """

    def __init__(
        self, endpoints: str | Iterable[str] | None = None, **options: Unpack[ConnectionOptions]
    ) -> None:
        self._cluster = Cluster(connection_of(endpoints, options))
        self._driver: Driver | None = None

    def observe(self, group: str | None = None, *, prefix: str | None = None) -> Observer:
        """Tells who leads one group, or each group whose name starts with `prefix`."""
        if (group is None) == (prefix is None):
            raise ValueError("give either a group or a prefix; the prefix '' means all groups")
        if group is not None:
            check_name("the group's name", group)
        return Observer(self._running(), self._cluster, group or prefix or "", prefix is None)

    def router(self, name: str) -> Router:
        """Finds the leaders of keys in the set of shards with this name."""
        check_name("the set's name", name)
        return Router(self._running(), self._cluster, name)

    def __enter__(self) -> Self:
        self._start()
        return self

    def __exit__(self, *_: object) -> None:
        assert self._driver
        self._close(self._driver)
        self._driver.stopped.wait()

    async def __aenter__(self) -> Self:
        self._start()
        return self

    async def __aexit__(self, *_: object) -> None:
        assert self._driver
        self._close(self._driver)
        await self._driver.stopped

    def _start(self) -> Driver:
        if self._driver:
            raise RuntimeError(f"this {type(self).__name__} was entered before; make a new one")
        self._driver = Driver()
        return self._driver

    def _close(self, driver: Driver) -> None:
        driver.stop()

    def _running(self) -> Driver:
        if self._driver is None:
            raise RuntimeError(f"enter the {type(self).__name__} by `with` or `async with` first")
        self._driver.check_running()
        return self._driver
