"""Curator's recipes, with a kill of the client's server and one of the leader."""

from harness import install
from harness.cluster import Cluster
from harness.program import run_client
from harness.trial import Trial


def prepare() -> None:
    install.java("curator")


def run(trial: Trial, cluster: Cluster) -> None:
    cluster.start()
    run_client(trial, cluster, [*install.jvm("curator", 96), "Recipes"])
