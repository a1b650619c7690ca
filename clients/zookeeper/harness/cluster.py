"""Three servers of Quorate or of ZooKeeper, numbered 0 to 2, and their faults."""

import signal
import socket
from abc import ABC, abstractmethod
from pathlib import Path

from harness import install
from harness.relay import Relays
from harness.trial import Command, Process, Trial, free_port

SERVERS = range(3)


class Cluster(ABC):
    """Call `start` first. Methods that restore a server return once all servers serve clients."""

    def __init__(self, trial: Trial) -> None:
        self.trial = trial
        self.ports = [free_port() for _ in SERVERS]
        self.addresses = [f"127.0.0.1:{port}" for port in self.ports]
        self.connection_string = ",".join(self.addresses)
        self._running: dict[int, Process] = {}
        self._unreachable: set[int] = set()
        self._relays: Relays | None = None
        self._commands: list[Command] = []

    @abstractmethod
    def _configure(self) -> list[Command]:
        """Returns the command of each server."""

    def _route(self, ports: list[int]) -> list[int]:
        """Given a peer port of each server, returns the ports that the other servers dial."""
        if self._relays is None:
            return ports
        return [self._relays.add(server, port) for server, port in enumerate(ports)]

    def start(self, *, with_relays: bool = False) -> None:
        """Starts all servers. `cut_off` needs the relays, which slow the servers down."""
        if with_relays:
            self._relays = Relays(
                lambda: {server: process.pid for server, process in self._running.copy().items()},
                self.trial.ended)
        self._commands = self._configure()
        self.restore()

    def mode(self, server: int) -> str | None:
        """`leader` or `follower`, by the four-letter word `srvr`; `None` if it does not serve."""
        with socket.create_connection(("127.0.0.1", self.ports[server]), timeout=5) as connection:
            connection.sendall(b"srvr")
            for line in connection.makefile():
                if line.startswith("Mode: "):
                    return line.split()[1]
        return None

    def leader(self) -> int:
        """Waits until one of the healthy servers leads and the others follow."""
        healthy = sorted(self._running.keys() - self._unreachable)

        def settled() -> list[str | None] | None:
            modes = [self.mode(server) for server in healthy]
            is_settled = modes.count("leader") == 1 and modes.count("follower") == len(modes) - 1
            return modes if is_settled else None

        return healthy[self.trial.wait_for("a leader", settled, timeout=120).index("leader")]

    def kill(self, server: int) -> None:
        self.trial.kill(self._running.pop(server))

    def kill_leader(self) -> None:
        """Returns once another server leads."""
        self.kill(self.leader())
        self.leader()

    def freeze(self, server: int) -> None:
        self._unreachable.add(server)
        self._running[server].send_signal(signal.SIGSTOP)

    def cut_off(self, server: int) -> None:
        """Separates a server from its peers. Its clients still reach it."""
        assert self._relays is not None, "the cluster was started without relays"
        self._unreachable.add(server)
        self._relays.cut_off(server)

    def restore(self) -> None:
        """Ends all faults: heals a cut, thaws frozen servers and starts killed ones."""
        if self._relays is not None:
            self._relays.cut_off(None)
        while self._unreachable:
            self._running[self._unreachable.pop()].send_signal(signal.SIGCONT)
        for server in SERVERS:
            if server not in self._running:
                self._running[server] = self.trial.start(f"server{server}", self._commands[server])
        self.leader()


class Quorate(Cluster):
    def __init__(self, trial: Trial, program: Path) -> None:
        super().__init__(trial)
        self.etcd_addresses = [f"127.0.0.1:{free_port()}" for _ in SERVERS]
        self._program = program

    def _configure(self) -> list[Command]:
        peer_ports = [free_port() for _ in SERVERS]
        members = ",".join(
            f"s{server}=127.0.0.1:{port}/{self.etcd_addresses[server]}"
            for server, port in enumerate(self._route(peer_ports)))
        return [
            [self._program, "server", "--name", f"s{server}", "--data-dir", f"server{server}",
             "--initial-cluster", members,
             "--peer-listen", f"127.0.0.1:{peer_ports[server]}",
             "--client-listen", self.etcd_addresses[server],
             "--zookeeper-listen", self.addresses[server]]
            for server in SERVERS]


class ZooKeeper(Cluster):
    """The reference: a trial that also fails here shows no fault of Quorate."""

    def _configure(self) -> list[Command]:
        quorum, election = [free_port() for _ in SERVERS], [free_port() for _ in SERVERS]
        own, dialled = list(zip(quorum, election)), list(zip(*map(self._route, [quorum, election])))
        commands: list[Command] = []
        for server in SERVERS:
            data = self.trial.write(f"server{server}/myid", f"{server + 1}\n").parent
            lines = ["tickTime=2000", "initLimit=10", "syncLimit=5", f"dataDir={data}",
                     "admin.enableServer=false", "4lw.commands.whitelist=*", "maxClientCnxns=0"]
            for peer in SERVERS:
                ports = own[peer] if peer == server else dialled[peer]
                lines.append(
                    f"server.{peer + 1}=127.0.0.1:{ports[0]}:{ports[1]};{self.addresses[peer]}")
            config = self.trial.write(f"server{server}.cfg", "\n".join(lines) + "\n")
            commands.append([
                *install.jvm("zookeeper", 192), "-Dzookeeper.extendedTypesEnabled=true",
                "-Dznode.container.checkIntervalMs=10000",
                "org.apache.zookeeper.server.quorum.QuorumPeerMain", config])
        return commands
