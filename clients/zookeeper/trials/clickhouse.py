"""ClickHouse: a replicated table on two servers. Each insert is a transaction in the cluster."""

from harness import install
from harness.cluster import Cluster
from harness.failover import System, write_through_kills
from harness.trial import Process, Trial, free_port, http

PROGRAM = "/usr/sbin/clickhouse-server"
CONFIG = """<yandex>
  <path>{folder}/data/</path>
  <logger><console>1</console><level>information</level></logger>
  <listen_host>127.0.0.1</listen_host>
  <http_port>{port}</http_port>
  <tcp_port>{native_port}</tcp_port>
  <interserver_http_host>127.0.0.1</interserver_http_host>
  <interserver_http_port>{replication_port}</interserver_http_port>
  <mark_cache_size>16777216</mark_cache_size>
  <zookeeper>{servers}<session_timeout_ms>15000</session_timeout_ms></zookeeper>
  <profiles><default/></profiles>
  <quotas><default/></quotas>
  <users>
    <default>
      <password/>
      <networks><ip>127.0.0.1</ip></networks>
      <profile>default</profile>
      <quota>default</quota>
    </default>
  </users>
</yandex>
"""
CREATE = """CREATE TABLE IF NOT EXISTS keys (key String)
ENGINE = ReplicatedMergeTree('/clickhouse/keys', 'node{node}') ORDER BY key"""


class ClickHouse(System):
    def __init__(self, trial: Trial, cluster: Cluster) -> None:
        super().__init__(trial)
        self._ports = [free_port(), free_port()]
        servers = "".join(f"<node><host>127.0.0.1</host><port>{port}</port></node>"
                          for port in cluster.ports)
        self._configs = [
            trial.write(f"node{node}/config.xml", CONFIG.format(
                folder=trial.work / f"node{node}", port=port, replication_port=free_port(),
                native_port=free_port(), servers=servers))
            for node, port in enumerate(self._ports)]

    def query(self, node: int, sql: str) -> list[str]:
        answer = http(self._ports[node], "/", sql.encode(), content_type="text/plain")
        return answer.decode().split()

    def launch(self, node: int) -> list[Process]:
        process = self.trial.start(f"node{node}", [PROGRAM, f"--config-file={self._configs[node]}"])
        self.trial.wait_for("the table", lambda: self.query(node, CREATE.format(node=node)) == [])
        return [process]

    def is_ready(self) -> bool:
        """The running replicas are active, and one of them leads, which means it plans merges."""
        rows = [self.query(node, "SELECT active_replicas, is_leader FROM system.replicas")
                for node in self.nodes]
        return (all(int(active) == len(rows) for active, _ in rows)
                and sum(int(is_leader) for _, is_leader in rows) == 1)

    def write(self, key: str) -> None:
        self.query(list(self.nodes)[0], f"INSERT INTO keys VALUES ('{key}')")

    def read(self) -> set[str]:
        """The keys that both replicas have."""
        first, second = (set(self.query(node, "SELECT key FROM keys")) for node in self.nodes)
        return first & second


def prepare() -> None:
    install.debian("clickhouse-server", PROGRAM)


def run(trial: Trial, cluster: Cluster) -> None:
    cluster.start()
    clickhouse = ClickHouse(trial, cluster)
    clickhouse.start(0)
    clickhouse.start(1)
    writer = write_through_kills(clickhouse, cluster)
    # Replication is asynchronous: the last inserts of node 1 may be on its disk only.
    clickhouse.start(1)
    writer.verify(clickhouse.read)
