"""HBase on local files: each of two nodes has a master and a region server."""

from harness import hadoop, install
from harness.cluster import Cluster
from harness.failover import System, write_through_kills
from harness.program import Program
from harness.trial import Process, Trial, free_port

SETTINGS = {
    **hadoop.UNBUFFERED_LOCAL_FILES,
    "hbase.cluster.distributed": "true",
    "zookeeper.session.timeout": 20000,
    # Local files lack the features of HDFS.
    "hbase.wal.provider": "filesystem",
    "hbase.unsafe.stream.capability.enforce": "false",
    # Loopback only, and no web pages.
    "hbase.master.hostname": "127.0.0.1",
    "hbase.master.ipc.address": "127.0.0.1",
    "hbase.master.info.port": -1,
    "hbase.unsafe.regionserver.hostname": "127.0.0.1",
    "hbase.regionserver.ipc.address": "127.0.0.1",
    "hbase.regionserver.info.port": -1,
    # A small heap.
    "hbase.hregion.memstore.mslab.enabled": "false",
    "hbase.server.allocator.pool.enabled": "false",
    "hbase.regionserver.handler.count": 6,
    # The client gives up soon; the trial counts the failure and goes on.
    "hbase.client.operation.timeout": 10000,
}
OPENED_PACKAGES = ["java.lang", "java.lang.reflect", "java.nio", "java.util",
                   "java.util.concurrent", "jdk.internal.misc", "jdk.internal.ref", "sun.nio.ch"]
ROLES = {"master": "master.HMaster", "regionserver": "regionserver.HRegionServer"}


class HBase(System):
    def __init__(self, trial: Trial, cluster: Cluster) -> None:
        super().__init__(trial)
        config = trial.write("conf/hbase-site.xml", hadoop.site_xml({
            **SETTINGS,
            "hbase.zookeeper.quorum": cluster.connection_string,
            "hbase.rootdir": (trial.work / "root").as_uri(),
            "hbase.tmp.dir": trial.work / "tmp"}))
        self._java = [
            *install.jvm("hbase", 256, config.parent),
            "-Dorg.apache.hbase.thirdparty.io.netty.tryReflectionSetAccessible=true",
            *(f"--add-opens=java.base/{package}=ALL-UNNAMED" for package in OPENED_PACKAGES)]
        self._ports = [{role: free_port() for role in ROLES} for _ in range(2)]
        self.client = Program(trial, "client", [*self._java, "Client"])

    def launch(self, node: int) -> list[Process]:
        return [
            self.trial.start(f"{role}{node}", [
                *self._java, f"org.apache.hadoop.hbase.{ROLES[role]}",
                f"-Dhbase.{role}.port={port}", "start"])
            for role, port in self._ports[node].items()]

    def is_ready(self) -> bool:
        running = {port for node in self.nodes for port in self._ports[node].values()}
        return set(map(int, self.client.ask("ports"))) == running

    def write(self, key: str) -> None:
        self.client.ask(f"write {key}")

    def read(self) -> set[str]:
        return set(self.client.ask("read"))


def prepare() -> None:
    install.java("hbase")


def run(trial: Trial, cluster: Cluster) -> None:
    cluster.start()
    hbase = HBase(trial, cluster)
    # Node 0 starts alone, so it has the active master and the catalog when it is killed.
    hbase.start(0)
    hbase.start(1)
    hbase.client.ask("create")
    write_through_kills(hbase, cluster).verify(hbase.read)
