"""Accumulo on local files: each of two nodes has a manager and a tablet server."""

from harness import hadoop, install
from harness.cluster import Cluster
from harness.failover import System, write_through_kills
from harness.program import Program
from harness.trial import Failure, Process, Trial, free_port

INSTANCE, PASSWORD = "trial", "secret"
SETTINGS = {
    "general.process.bind.addr": "127.0.0.1",
    "instance.secret": PASSWORD,
    "instance.zookeeper.timeout": "20s",
    "manager.recovery.delay": "1s",
    # A small heap, and no native library.
    "tserver.memory.maps.native.enabled": "false",
    "tserver.memory.maps.max": "32M",
    "tserver.cache.data.size": "8M",
    "tserver.cache.index.size": "8M",
    "tserver.cache.summary.size": "8M",
    "tserver.wal.max.size": "64M",
}
ROLES = ["manager", "tserver"]


class Accumulo(System):
    def __init__(self, trial: Trial, cluster: Cluster) -> None:
        super().__init__(trial)
        settings = {**SETTINGS, "instance.zookeeper.host": cluster.connection_string,
                    "instance.volumes": (trial.work / "volume").as_uri()}
        trial.write("conf/accumulo.properties",
                    "".join(f"{name}={value}\n" for name, value in settings.items()))
        trial.write("conf/core-site.xml", hadoop.site_xml(hadoop.UNBUFFERED_LOCAL_FILES))
        java = install.jvm("accumulo", 256, trial.work / "conf")
        self._accumulo = [*java, "org.apache.accumulo.start.Main"]
        self._ports = [{role: free_port() for role in ROLES} for _ in range(2)]

        init = trial.spawn("init", [*self._accumulo, "init", "--instance-name", INSTANCE,
                                    "--user", "root", "--password", PASSWORD])
        if init.wait(timeout=300) != 0:
            raise Failure(f"init exited with {init.returncode}")
        self.client = Program(
            trial, "client", [*java, "Client", cluster.connection_string, INSTANCE, PASSWORD])

    def launch(self, node: int) -> list[Process]:
        return [
            self.trial.start(f"{role}{node}", [
                *self._accumulo, role, "-o", f"{role}.port.client={port}"])
            for role, port in self._ports[node].items()]

    def _addresses(self, role: str) -> set[str]:
        return {f"127.0.0.1:{self._ports[node][role]}" for node in self.nodes}

    def is_ready(self) -> bool:
        return (set(self.client.ask("tservers")) == self._addresses("tserver")
                and not self._addresses("manager").isdisjoint(self.client.ask("manager")))

    def write(self, key: str) -> None:
        self.client.ask(f"write {key}")

    def read(self) -> set[str]:
        return set(self.client.ask("read"))


def prepare() -> None:
    install.java("accumulo")


def run(trial: Trial, cluster: Cluster) -> None:
    cluster.start()
    accumulo = Accumulo(trial, cluster)
    # Node 0 starts alone, so it has the active manager when it is killed.
    accumulo.start(0)
    accumulo.start(1)
    accumulo.client.ask("create")
    write_through_kills(accumulo, cluster).verify(accumulo.read)
