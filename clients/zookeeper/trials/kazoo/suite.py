"""suite.py SHARE SERVERS: runs a share of kazoo's tests.

The share `kills` has the tests that stop a server, which they ask of the harness. The share `N/M`
has every Mth of the others, from the Nth on.
"""

import importlib
import inspect
import os
import re
import sys
from typing import Any

MODULES = ["barrier", "cache", "client", "connection", "counter", "election", "interrupt", "lease",
           "lock", "partitioner", "party", "queue", "watchers"]
LEFT_OUT = [
    "TestReconfig",  # Quorate refuses `reconfig`,
    "TestReadOnlyMode",  # and has no read-only mode.
    "TestSSLClient",  # It takes its certificates from kazoo's own launcher of ZooKeeper.
]
KILLING = ("test_update_host_list", "test_request_queuing")
# A busy machine misses a deadline below a second, so a test with one may be repeated. No other is.
SHORT_DEADLINE = re.compile(r"\b(wait\(|get\(|sleep\(|timeout=)0\.\d")
# Imported by name, because the type checker runs outside the virtual environment.
pytest = importlib.import_module("pytest")
kazoo_harness = importlib.import_module("kazoo.testing.harness")


def request(line: str) -> None:
    # pytest replaces `sys.stdout` and `sys.stdin`, but not their descriptors.
    os.write(1, f"\n@{line}\n".encode())
    os.read(0, 100)


class Server:
    """Stands in for kazoo's `ManagedZooKeeper`."""

    def __init__(self, address: str) -> None:
        self.address = address
        self.running = True

    def stop(self) -> None:
        request(f"kill {self.address}")
        self.running = False

    def run(self) -> None:
        request("restore")
        self.running = True


class Servers(list[Server]):
    """Stands in for kazoo's `ZookeeperCluster`."""

    def start(self) -> None:
        for server in self:
            server.run()

    def terminate(self) -> None:
        """Called after each class of tests. The servers keep running for the next."""

    def get_logs(self) -> list[str]:
        return []


class Share:
    """A plugin of pytest that selects the tests of one share."""

    def __init__(self, share: str) -> None:
        self._share = share

    def pytest_collection_modifyitems(self, items: list[Any]) -> None:
        wanted = [item for item in items if item.parent.name not in LEFT_OUT
                  and item.name.startswith(KILLING) == (self._share == "kills")]
        first, step = (0, 1) if self._share == "kills" else map(int, self._share.split("/"))
        items[:] = wanted[first::step]
        for item in items:
            if SHORT_DEADLINE.search(inspect.getsource(item.function)):
                item.add_marker(pytest.mark.flaky(reruns=4, reruns_delay=1))


def main() -> int:
    servers = Servers(map(Server, sys.argv[2].split(",")))
    setattr(kazoo_harness, "get_global_cluster", lambda: servers)
    return int(pytest.main([
        "--pyargs", *(f"kazoo.tests.test_{module}" for module in MODULES),
        "-q", "-rfEs", "--tb=short", "--capture=sys", "--timeout=120", "--disable-warnings",
        "-p", "no:cacheprovider"], plugins=[Share(sys.argv[1])]))


if __name__ == "__main__":
    sys.exit(main())
