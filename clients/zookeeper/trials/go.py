"""go-zookeeper, with a kill of the client's server and one of the leader."""

from harness import install
from harness.cluster import Cluster
from harness.program import run_client
from harness.trial import Trial

SOURCES = install.TRIALS / "go"
PROGRAM = install.TARGET / "go" / "client"


def prepare() -> None:
    def compile_client() -> None:
        install.require("go")
        install.call(["go", "vet", "."], SOURCES)
        install.call(["go", "build", "-buildvcs=false", "-o", PROGRAM, "."], SOURCES)

    install.build(PROGRAM.parent, sorted(SOURCES.iterdir()), compile_client)


def run(trial: Trial, cluster: Cluster) -> None:
    cluster.start()
    run_client(trial, cluster, [PROGRAM])
