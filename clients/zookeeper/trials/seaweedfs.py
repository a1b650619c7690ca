"""SeaweedFS over the etcd API: two filers keep their directory tree in the cluster."""

import json
import shutil

from harness import install
from harness.cluster import Quorate
from harness.failover import System, write_through_kills
from harness.trial import Failure, Process, Trial, free_port, http

PACKAGE = "seaweedfs=4.18"
WEED = install.TARGET / "seaweedfs" / "env" / "bin" / "weed"
LOOPBACK = ["-ip=127.0.0.1", "-ip.bind=127.0.0.1"]


class SeaweedFS(System):
    """The nodes are the filers. One more process has the master and the volume server."""

    def __init__(self, trial: Trial, cluster: Quorate) -> None:
        super().__init__(trial)
        self._cluster = cluster
        master, master_grpc = free_port(), free_port()
        self._master = f"127.0.0.1:{master}.{master_grpc}"
        self._ports = [(free_port(), free_port()) for _ in range(2)]
        (trial.work / "volumes").mkdir()
        trial.start("volumes", [
            WEED, "-logtostderr", "server", *LOOPBACK, "-dir=volumes", "-master.telemetry=false",
            "-master.volumeSizeLimitMB=16", f"-master.port={master}",
            f"-master.port.grpc={master_grpc}", f"-volume.port={free_port()}",
            f"-volume.port.grpc={free_port()}"])

    def launch(self, node: int) -> list[Process]:
        # A filer starts only if the first server of its list answers.
        addresses, first = self._cluster.etcd_addresses, self._cluster.leader()
        servers = ",".join(addresses[first:] + addresses[:first])
        self.trial.write("filer.toml", f'[etcd]\nenabled = true\nservers = "{servers}"\n')
        port, grpc_port = self._ports[node]
        return [self.trial.start(f"filer{node}", [
            WEED, "-logtostderr", "filer", *LOOPBACK, f"-master={self._master}", f"-port={port}",
            f"-port.grpc={grpc_port}", f"-localSocket=filer{node}.sock"])]

    def is_ready(self) -> bool:
        return all(http(self._ports[node][0], "/") for node in self.nodes)

    def _port(self) -> int:
        return self._ports[list(self.nodes)[0]][0]

    def write(self, key: str) -> None:
        http(self._port(), f"/keys/{key}", key.encode(), content_type="text/plain", method="PUT")

    def read(self) -> set[str]:
        """The contents of all files in the listing."""
        entries = json.loads(http(self._port(), "/keys/?limit=100000"))["Entries"]
        return {http(self._port(), entry["FullPath"]).decode() for entry in entries}


def prepare() -> None:
    if WEED.exists():
        return
    if not shutil.which("micromamba"):
        raise Failure("seaweedfs needs micromamba, to install it from conda-forge")
    install.call(["micromamba", "create", "-y", "-q", "-p", WEED.parents[1],
                  "--override-channels", "-c", "conda-forge", PACKAGE])


def run(trial: Trial, cluster: Quorate) -> None:
    cluster.start()
    seaweedfs = SeaweedFS(trial, cluster)
    seaweedfs.start(0)
    seaweedfs.start(1)
    write_through_kills(seaweedfs, cluster).verify(seaweedfs.read)
