"""Helix: each of two nodes has a controller and a participant, and they share eight partitions.

Helix stores no data of its own, so the writes go to its property store, which is in the cluster.
"""

from harness import install
from harness.cluster import Cluster
from harness.failover import System, write_through_kills
from harness.program import Program
from harness.trial import Process, Trial

PARTITIONS = 8
NAMES = ["node_0", "node_1"]


class Helix(System):
    def __init__(self, trial: Trial, cluster: Cluster) -> None:
        super().__init__(trial)
        self._servers = cluster.connection_string
        self._java = [*install.jvm("helix", 128), "-Dzk.session.timeout=15000"]
        self.client = Program(trial, "client", [*self._java, "Client", self._servers, *NAMES])

    def launch(self, node: int) -> list[Process]:
        return [self.trial.start(f"node{node}", [*self._java, "Node", self._servers, NAMES[node]])]

    def is_ready(self) -> bool:
        leaders = self.client.ask("leaders")
        return len(leaders) == PARTITIONS and set(leaders) == {NAMES[node] for node in self.nodes}

    def write(self, key: str) -> None:
        self.client.ask(f"write {key}")

    def read(self) -> set[str]:
        return set(self.client.ask("read"))


def prepare() -> None:
    install.java("helix")


def run(trial: Trial, cluster: Cluster) -> None:
    cluster.start()
    helix = Helix(trial, cluster)
    # The first answer comes once the client has created Helix's cluster.
    helix.client.ask("leaders")
    helix.start(0)
    helix.start(1)
    write_through_kills(helix, cluster).verify(helix.read)
