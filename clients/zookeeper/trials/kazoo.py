"""The tests that kazoo ships in its package, against these servers instead of its own."""

import re

from harness import install
from harness.cluster import Cluster
from harness.program import run_client
from harness.trial import Failure, Trial

SUITE = [install.TARGET / "kazoo" / "bin" / "python", install.TRIALS / "kazoo" / "suite.py"]
# The tests mostly wait, and each has a root node of its own, so several can run at a time.
SHARES = 3


def prepare() -> None:
    install.venv("kazoo")


def run(trial: Trial, cluster: Cluster) -> None:
    cluster.start()
    shares = {
        f"share{n}": trial.spawn(f"share{n}", [*SUITE, f"{n}/{SHARES}", cluster.connection_string])
        for n in range(SHARES)}
    trial.wait_for("the tests", lambda: None not in [one.poll() for one in shares.values()], 900)
    output = "".join(trial.log(name).read_text() for name in shares)
    if any(process.returncode != 0 for process in shares.values()):
        raise Failure("; ".join(re.findall(r"^(?:FAILED|ERROR) (\S.*)", output, re.MULTILINE)))

    run_client(trial, cluster, [*SUITE, "kills"])
    output += trial.log("client").read_text()
    passed, skipped, repeated = (sum(map(int, re.findall(rf"(\d+) {word}", output)))
                                 for word in ["passed", "skipped", "rerun"])
    trial.say(f"{passed} tests passed; {skipped} were skipped, and {repeated} repeated")
