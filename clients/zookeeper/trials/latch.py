"""A Curator latch outlasts changes of the leader, and never overlaps with its successor."""

import itertools
import random
import statistics
import time

from harness import install
from harness.cluster import SERVERS, Cluster
from harness.program import Program
from harness.trial import Failure, Trial

SESSION_TIMEOUT_S = 10
FAULTS = 20


class Latch:
    """A process whose latch uses one server only."""

    def __init__(self, cluster: Cluster, server: int, path: str) -> None:
        name = f"{path}-at-{server}"
        self._trial = cluster.trial
        self._record = self._trial.write(f"{name}.record", "")
        self.program = Program(self._trial, name, [
            *install.jvm("curator", 48), "Latch", cluster.addresses[server],
            str(SESSION_TIMEOUT_S * 1000), f"/{path}", self._record])

    def events(self) -> list[tuple[float, str]]:
        """The process's own record. On Linux, all JVMs read the same monotonic clock."""
        complete_lines = self._record.read_text().split("\n")[:-1]
        return [(int(nanos) / 1e9, event) for nanos, event in map(str.split, complete_lines)]

    def times(self, wanted: str) -> list[float]:
        return [seconds for seconds, event in self.events() if event == wanted]

    def wait_until_leading(self) -> None:
        self._trial.wait_for(
            "a latch to lead", lambda: len(self.times("LEADS")) > len(self.times("STOPS")), 90)


def prepare() -> None:
    install.java("curator")


def run(trial: Trial, cluster: Cluster) -> None:
    cluster.start(with_relays=True)
    for role, load in itertools.product(["follower", "leader"], ["idle", "reading"]):
        cut_off_holder(trial, cluster, role, load)
    replace_leaders(trial, cluster)


def cut_off_holder(trial: Trial, cluster: Cluster, role: str, load: str) -> None:
    leader = cluster.leader()
    server = leader if role == "leader" else (leader + 1) % 3
    path = f"{role}-{load}"
    holder = Latch(cluster, server, path)
    holder.wait_until_leading()
    successor = Latch(cluster, (server + 1) % 3, path)
    trial.wait_for("two contenders", lambda: len(successor.program.ask("contenders")) == 2)
    if load == "reading":
        holder.program.ask("keep-reading")
    trial.sleep(random.uniform(0, SESSION_TIMEOUT_S / 3))
    if holder.times("STOPS") or successor.times("LEADS"):
        raise Failure(f"the latch moved before the cut: {holder.events()}")

    cut_at = time.monotonic()
    cluster.cut_off(server)
    successor.wait_until_leading()
    # The holder must also stay out once its server is back.
    cluster.restore()
    trial.wait_for("the old holder to reconnect", lambda: holder.times("RECONNECTED"), 90)
    trial.wait_for("two contenders", lambda: len(holder.program.ask("contenders")) == 2)
    began, stops = successor.times("LEADS")[0], holder.times("STOPS")
    if not stops or stops[0] >= began or len(holder.times("LEADS")) > 1:
        raise Failure(f"two latches led at once: {holder.events()} and {successor.events()}")
    trial.say(f"{role} cut off: its {load} latch stopped after {stops[0] - cut_at:.1f} s, "
              f"and the successor began {began - stops[0]:.1f} s later")
    for latch in holder, successor:
        trial.kill(latch.program.process)


def replace_leaders(trial: Trial, cluster: Cluster) -> None:
    """Any server may come to lead, so each has a latch. Only the victim's latch may notice."""
    latches = [Latch(cluster, server, f"own{server}") for server in SERVERS]
    for latch in latches:
        latch.wait_until_leading()
    events_seen = [len(latch.events()) for latch in latches]
    elections = []
    for number in range(1, FAULTS + 1):
        # The fault should meet each phase of the clients' pings.
        trial.sleep(random.uniform(0, SESSION_TIMEOUT_S / 3))
        victim = cluster.leader()
        fault = cluster.kill if number % 2 else cluster.freeze
        began = time.monotonic()
        fault(victim)
        cluster.leader()
        elections.append(time.monotonic() - began)
        # A client or a session that the fault has harmed shows it within the timeout.
        trial.sleep(SESSION_TIMEOUT_S)
        cluster.restore()
        latches[victim].wait_until_leading()
        for server, latch in enumerate(latches):
            trial.wait_for("a write", lambda: latch.program.ask("write") == [], 90)
            events = latch.events()
            if server != victim and (noticed := events[events_seen[server]:]):
                after = [f"{event} after {seconds - began:.1f} s" for seconds, event in noticed]
                raise Failure(f"fault {number}, a {fault.__name__} of server {victim}: "
                              f"the latch at server {server} recorded {', '.join(after)}")
            events_seen[server] = len(events)
    trial.say(f"{FAULTS} kills and freezes of the leader suspended no latch at another server")
    trial.say(f"a new leader after {statistics.median(elections):.2f} s in the median, "
              f"{max(elections):.2f} s at most")
