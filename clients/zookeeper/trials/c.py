"""ZooKeeper's C client, with a kill of the client's server and one of the leader."""

from harness import install
from harness.cluster import Cluster
from harness.program import run_client
from harness.trial import Trial

SOURCE = install.TRIALS / "c" / "main.c"
PROGRAM = install.TARGET / "c" / "client"


def prepare() -> None:
    install.require("gcc")
    install.debian("libc6-dev", "/usr/include/stdio.h")
    install.debian("libzookeeper-mt-dev", "/usr/include/zookeeper/zookeeper.h")
    install.build(PROGRAM.parent, [SOURCE], lambda: install.call([
        "gcc", "-std=c23", "-Wall", "-Wextra", "-Werror", "-DTHREADED", "-o", PROGRAM, SOURCE,
        "-lzookeeper_mt"]))


def run(trial: Trial, cluster: Cluster) -> None:
    cluster.start()
    run_client(trial, cluster, [PROGRAM])
