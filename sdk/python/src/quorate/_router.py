"""Finds the leader and the replicas of a key, from one watch of its set of shards."""

from bisect import bisect_left, bisect_right
from collections.abc import Callable
from dataclasses import dataclass
from typing import Self

from quorate._cluster import Cluster
from quorate._driver import Driver
from quorate._errors import Error
from quorate._wakeup import Changes, Signal
from quorate._watch import follow
from quorate.v1 import replica_pb2
from quorate.v1.service_pb2 import WatchRoutesRequest

# An idle server speaks every five seconds.
_SILENCE_MAX = 12.0
_FIRST_ROUTES_TIMEOUT = 10.0
_MASK = (1 << 64) - 1


def slot_of(key: bytes | str) -> int:
    """The slot of a key, from 0 to 65,535: FNV-1a with the final mix of splitmix64."""
    mixed = 0xCBF29CE484222325
    for byte in key.encode() if isinstance(key, str) else key:
        mixed = (mixed ^ byte) * 0x100000001B3 & _MASK
    mixed = (mixed ^ mixed >> 30) * 0xBF58476D1CE4E5B9 & _MASK
    mixed = (mixed ^ mixed >> 27) * 0x94D049BB133111EB & _MASK
    return (mixed ^ mixed >> 31) >> 48


@dataclass(frozen=True, slots=True)
class Leader:
    node: str
    token: int
    endpoints: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Replica:
    node: str
    endpoints: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Route:
    """Where the keys of some slots are served. `replicas` includes the leader."""

    shard: str
    slots: range
    epoch: int
    leader: Leader | None
    replicas: tuple[Replica, ...]


class Router:
    """The routes of a set, kept up to date inside `with` or `async with`.

    Entering waits for the first routes. It raises `Error` if the servers refuse, or if none
    answers for ten seconds. Look-ups never wait, and return the last known routes.
    """

    def __init__(self, driver: Driver, cluster: Cluster, name: str) -> None:
        self._driver = driver
        self._cluster = cluster
        self._table = _Table(name)
        self._cancel: Callable[[], None] | None = None

    def route(self, key: bytes | str) -> Route:
        """The route of a key. If its leader refuses the key, wait briefly for `changed`."""
        if not (routes := self._table.routes):
            raise RuntimeError("the router has no routes; enter it by `with` or `async with`")
        return routes[bisect_right(routes, slot_of(key), key=_first_slot) - 1]

    @property
    def routes(self) -> tuple[Route, ...]:
        """All routes, by their slots."""
        return self._table.routes

    @property
    def changed(self) -> Signal:
        """Is set at the next change of the routes or of `error`. Take it before a look-up."""
        return self._table.changes.next

    @property
    def error(self) -> Error | None:
        """Why the servers have stopped sending routes, as after a lost role."""
        return self._table.error

    def __enter__(self) -> Self:
        first = self._start()
        try:
            first.wait(_FIRST_ROUTES_TIMEOUT)
            return self._started()
        except BaseException:
            self.__exit__()
            raise

    def __exit__(self, *_: object) -> None:
        if self._cancel:
            self._cancel()

    async def __aenter__(self) -> Self:
        first = self._start()
        try:
            await first.wait_async(_FIRST_ROUTES_TIMEOUT)
            return self._started()
        except BaseException:
            self.__exit__()
            raise

    async def __aexit__(self, *_: object) -> None:
        self.__exit__()

    def _start(self) -> Signal:
        if self._cancel:
            raise RuntimeError("the router was entered before; make a new one")
        self._driver.check_running()
        first, update = self.changed, replica_pb2.RouteUpdate
        self._cancel = self._driver.spawn(
            lambda: follow(self._cluster, "WatchRoutes", update, _SILENCE_MAX, self._table)
        )
        return first

    def _started(self) -> Self:
        if not self.routes:
            error = self.error or Error("unreachable", "no server has answered")
            raise error._during(f"watch the routes of {self._table.name!r}")
        return self


class _Table:
    def __init__(self, name: str) -> None:
        self.name = name
        # Replaced whole, so that other threads read it without a lock.
        self.routes: tuple[Route, ...] = ()
        self.error: Error | None = None
        self.changes = Changes()
        self._revision = 0
        self._parts: list[Route] = []

    def restart(self) -> WatchRoutesRequest:
        self._parts = []
        return WatchRoutesRequest(set=self.name, min_revision=self._revision)

    def refused(self, error: Error) -> None:
        self.error = error
        self.changes.notify()

    def apply(self, item: replica_pb2.RouteUpdate) -> None:
        self._parts += map(_route_of, item.routes)
        if not item.is_last:
            return
        self._revision = item.revision
        if not self._parts:
            return
        routes = list(self.routes)
        for route in self._parts:
            first = bisect_right(routes, route.slots.start, key=lambda old: old.slots.stop)
            routes[first : bisect_left(routes, route.slots.stop, key=_first_slot)] = [route]
        self.routes, self.error, self._parts = tuple(routes), None, []
        self.changes.notify()


def _first_slot(route: Route) -> int:
    return route.slots.start


def _route_of(route: replica_pb2.Route) -> Route:
    leader = Leader(route.leader.node, route.leader.token, tuple(route.leader.endpoints))
    return Route(
        route.shard,
        range(getattr(route.slots, "from"), route.slots.to),
        route.epoch,
        leader if route.HasField("leader") else None,
        tuple(Replica(replica.node, tuple(replica.endpoints)) for replica in route.replicas),
    )
