"""The trial of a whole system: unique ids are written through three kills, and read back."""

import itertools
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable

from harness.cluster import Cluster
from harness.trial import TRANSIENT, Failure, Process, Trial, Unavailable

WRITES_PER_STEP = 50


class System(ABC):
    """A system of two nodes, 0 and 1, that keeps its state or its membership in the cluster."""

    def __init__(self, trial: Trial) -> None:
        self.trial = trial
        self.nodes: dict[int, list[Process]] = {}

    @abstractmethod
    def launch(self, node: int) -> list[Process]:
        """Starts the processes of a node."""

    @abstractmethod
    def is_ready(self) -> bool:
        """Whether exactly the running nodes are members, and have taken up their work."""

    @abstractmethod
    def write(self, key: str) -> None:
        """Returns only if the system has acknowledged the write."""

    @abstractmethod
    def read(self) -> set[str]:
        """All keys that the system has."""

    def start(self, node: int) -> None:
        self.nodes[node] = self.launch(node)
        self.trial.wait_for(f"node {node} to join", self.is_ready)

    def kill(self, node: int) -> None:
        for process in self.nodes.pop(node):
            self.trial.kill(process)
        self.trial.wait_for(f"a takeover from node {node}", self.is_ready)


class Writer:
    """Writes in the background, so that each fault meets a write. No key is tried twice."""

    def __init__(self, trial: Trial, write: Callable[[str], None]) -> None:
        self._trial = trial
        self._write = write
        self._acknowledged: list[str] = []
        self._failed: list[Exception] = []
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self) -> None:
        for number in itertools.count():
            if self._stopping.wait(0.1) or self._trial.ended.is_set():
                return
            key = f"k{number:06}"
            try:
                self._write(key)
                self._acknowledged.append(key)
            except Exception as error:
                self._failed.append(error)
                if not isinstance(error, TRANSIENT):
                    return

    def step(self, what: str, action: Callable[[], object]) -> None:
        """Does `action`, and waits until further writes are acknowledged."""
        began, failed_before = time.monotonic(), len(self._failed)
        action()
        took = time.monotonic() - began
        wanted = len(self._acknowledged) + WRITES_PER_STEP

        def has_written() -> bool:
            if not self._thread.is_alive():
                raise Failure(f"the writer stopped: {self._failed[-1:]}")
            if len(self._acknowledged) < wanted and self._failed:
                raise Unavailable(self._failed[-1])
            return len(self._acknowledged) >= wanted

        self._trial.wait_for(f"writes after: {what}", has_written)
        self._trial.say(f"{what} ({took:.1f} s); {len(self._failed) - failed_before} writes failed")

    def stop(self) -> None:
        self._stopping.set()
        self._thread.join()

    def verify(self, read: Callable[[], set[str]]) -> None:
        """Fails unless one read returns every acknowledged key. Replicas may first catch up."""
        def has_all() -> bool:
            if missing := sorted(set(self._acknowledged) - read()):
                raise Unavailable(f"{len(missing)} writes are missing, such as {missing[:5]}")
            return True

        self._trial.wait_for("all acknowledged writes", has_all, timeout=120)
        self._trial.say(f"all {len(self._acknowledged)} acknowledged writes were read back")


def write_through_kills(system: System, cluster: Cluster) -> Writer:
    """Takes a system whose two nodes are ready, and leaves node 0 running.

    Most of these systems write without their coordinator. So the trial goes on after the kill of
    the leader: a node must join, and take over from the other, on the two remaining servers.
    """
    writer = Writer(system.trial, system.write)
    writer.step("both nodes run", lambda: None)
    writer.step("node 0 was killed, and node 1 took over", lambda: system.kill(0))
    writer.step("the coordinator's leader was killed", cluster.kill_leader)
    writer.step("node 0 joined again", lambda: system.start(0))
    writer.step("node 1 was killed, and node 0 took over", lambda: system.kill(1))
    writer.stop()
    return writer
