"""Observes who leads."""

from collections import OrderedDict
from collections.abc import AsyncIterator, Generator, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass

from quorate._cluster import Cluster
from quorate._driver import Driver
from quorate._errors import Error
from quorate._wakeup import Changes, Signal
from quorate._watch import follow
from quorate.v1 import group_pb2
from quorate.v1.tenure_pb2 import PHASE_ACTIVE, PHASE_DRAINING
from quorate.v1.watch_pb2 import WatchGroupsRequest, WatchItem

# An idle server speaks every ten seconds.
_SILENCE_MAX = 15.0


@dataclass(frozen=True, slots=True)
class GroupState:
    """Who leads a group, and what it has published. `leader` is None if nobody does."""

    group: str
    leader: str | None = None
    token: int = 0
    endpoints: tuple[str, ...] = ()
    metadata: Mapping[str, str] = frozendict()


class Observer:
    """Iterate over it by `for` or `async for`, to get each group's state and then its changes.

    A slow loop gets only the newest state of each group. The loop goes on while no server
    answers, raises `Error` if they refuse, and ends when the client closes.
    """

    def __init__(self, driver: Driver, cluster: Cluster, prefix: str, is_exact: bool) -> None:
        self._driver = driver
        self._cluster = cluster
        self._prefix = prefix
        self._is_exact = is_exact

    def __iter__(self) -> Iterator[GroupState]:
        with self._watching() as watch:
            while (step := watch.take()) is not None:
                if isinstance(step, Signal):
                    step.wait()
                else:
                    yield step

    async def __aiter__(self) -> AsyncIterator[GroupState]:
        with self._watching() as watch:
            while (step := watch.take()) is not None:
                if isinstance(step, Signal):
                    await step
                else:
                    yield step

    @contextmanager
    def _watching(self) -> Generator[_Watch]:
        self._driver.check_running()
        watch = _Watch(self._driver, self._prefix, self._is_exact)
        cancel = self._driver.spawn(lambda: watch.run(self._cluster))
        try:
            with self._driver.notifying(watch.changes):
                yield watch
        finally:
            cancel()


class _Watch:
    """The driver fills it, and one loop of the user calls `take`."""

    def __init__(self, driver: Driver, prefix: str, is_exact: bool) -> None:
        self._driver = driver
        self._prefix = prefix
        self._is_exact = is_exact
        self._revision = 0
        self._known: dict[str, GroupState] = {}
        self._snapshot: dict[str, GroupState] = {}
        self._unseen: OrderedDict[str, GroupState] = OrderedDict()
        self.changes = Changes()
        self._error: Error | None = None

    def take(self) -> GroupState | Signal | None:
        """The next state, or what to wait for; None once the client is closed."""
        changed = self.changes.next
        if self._unseen:
            return self._unseen.popitem(last=False)[1]
        if self._error:
            raise self._error._during(f"observe {self._prefix!r}")
        return None if self._driver.stopped.is_set() else changed

    async def run(self, cluster: Cluster) -> None:
        try:
            await follow(cluster, "WatchGroups", WatchItem, _SILENCE_MAX, self)
        except Error as error:
            self._error = error
            self.changes.notify()

    def restart(self) -> WatchGroupsRequest:
        self._snapshot = {}
        return WatchGroupsRequest(prefix=self._prefix, min_revision=self._revision)

    def refused(self, error: Error) -> None:
        raise error

    def apply(self, item: WatchItem) -> None:
        match item.WhichOneof("item"):
            case "snapshot_chunk":
                for group in item.snapshot_chunk.groups:
                    self._snapshot[group.name] = _state_of(group)
            case "snapshot_end":
                self._revision = item.snapshot_end.revision
                snapshot, self._snapshot = self._snapshot, {}
                if self._is_exact:
                    snapshot.setdefault(self._prefix, GroupState(self._prefix))
                for name in self._known.keys() - snapshot.keys():
                    self._delete(name)
                for state in snapshot.values():
                    self._update(state)
            case "delta":
                self._revision = item.delta.revision
                if item.delta.deleted:
                    self._delete(item.delta.group.name)
                else:
                    self._update(_state_of(item.delta.group))
            case "progress":
                self._revision = item.progress.revision
            case "resync":
                self._snapshot = {}

    def _update(self, state: GroupState) -> None:
        if self._is_exact and state.group != self._prefix:
            return
        if self._known.get(state.group) != state:
            self._known[state.group] = self._unseen[state.group] = state
            self.changes.notify()

    def _delete(self, group: str) -> None:
        self._update(GroupState(group))
        if not self._is_exact:
            del self._known[group]


def _state_of(group: group_pb2.GroupState) -> GroupState:
    if group.phase not in (PHASE_ACTIVE, PHASE_DRAINING):
        return GroupState(group.name)
    published = group.configuration
    return GroupState(
        group.name,
        group.node,
        group.token,
        tuple(published.endpoints),
        frozendict(published.metadata),
    )
