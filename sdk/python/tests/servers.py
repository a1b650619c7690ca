"""Real servers on loopback, and a relay that can cut a client off from them."""

import json
import os
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Generator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Self

QUORATE = os.environ.get("QUORATE") or str(Path(__file__).parents[3] / "target/debug/quorate")
PATIENCE = 30.0


def until(condition: Callable[[], object]) -> None:
    """Polls for what has no event."""
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def environment() -> dict[str, str]:
    """Without the settings of a developer's own cluster."""
    return {name: value for name, value in os.environ.items() if not name.startswith("QUORATE_")}


@dataclass
class Servers:
    endpoints: list[str]
    processes: list[subprocess.Popen[bytes]] = field(default_factory=list)
    # Of each command.
    options: list[str] = field(default_factory=list)

    def attempt(self, *arguments: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        command = [QUORATE, "--endpoints", ",".join(self.endpoints), *self.options, *arguments]
        return subprocess.run(
            command, input=stdin, capture_output=True, text=True, env=environment()
        )

    def run(self, *arguments: str, stdin: str = "") -> str:
        done = self.attempt(*arguments, stdin=stdin)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def query(self, *arguments: str) -> Any:
        return json.loads(self.run("--output", "json", *arguments))


@contextmanager
def dev() -> Generator[Servers]:
    command = [QUORATE, "dev", "--port", "0"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=environment()) as process:
        try:
            assert process.stdout
            line = next(line for line in process.stdout if "QUORATE_ENDPOINTS=" in line)
            yield Servers(line.strip().partition("=")[2].split(","))
        finally:
            process.terminate()


@contextmanager
def processes(
    folder: Path, count: int, server_options: tuple[str, ...] = (), options: tuple[str, ...] = ()
) -> Generator[Servers]:
    """Servers that a test may kill or freeze."""
    with ExitStack() as stack:
        listeners = [
            stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(2 * count)
        ]
        addresses = [f"127.0.0.1:{listener.getsockname()[1]}" for listener in listeners]
    members = list(zip(addresses[:count], addresses[count:], strict=True))
    founders = ",".join(f"s{n}={peer}/{client}" for n, (peer, client) in enumerate(members))
    scheme = "https" if "--client-tls-cert" in server_options else "http"
    servers = Servers([f"{scheme}://{client}" for _, client in members], options=list(options))
    with ExitStack() as stack:
        for n, (peer, client) in enumerate(members):
            command = [QUORATE, "server", "--name", f"s{n}", "--initial-cluster", founders]
            command += ["--data-dir", str(folder / f"s{n}"), "--log-filter", "error"]
            command += ["--client-listen", client, "--peer-listen", peer, *server_options]
            process = stack.enter_context(subprocess.Popen(command, env=environment()))
            stack.callback(process.kill)
            servers.processes.append(process)
        until(lambda: servers.attempt("group", "create", "started").returncode in (0, 4))
        yield servers


class Relay:
    """Passes TCP on to one server. While `is_open` is clear, it is silent and closes nothing."""

    def __init__(self, endpoint: str) -> None:
        self.is_open = threading.Event()
        self.is_open.set()
        self._target = ("127.0.0.1", int(endpoint.rpartition(":")[2]))
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._connections: list[socket.socket] = []
        self._acceptor = threading.Thread(target=self._accept, daemon=True)
        self.endpoint = f"127.0.0.1:{self._listener.getsockname()[1]}"

    def __enter__(self) -> Self:
        self._acceptor.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._acceptor.join()
        self._listener.close()
        self.disconnect()
        self.is_open.set()
        for connection in self._connections:
            connection.close()

    def disconnect(self) -> None:
        for connection in self._connections.copy():
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                self._connections.append(near := self._listener.accept()[0])
                self._connections.append(far := socket.create_connection(self._target))
                for ends in ((near, far), (far, near)):
                    ends[0].setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    threading.Thread(target=self._copy, args=ends, daemon=True).start()

    def _copy(self, source: socket.socket, sink: socket.socket) -> None:
        with suppress(OSError):
            while data := source.recv(65536):
                self.is_open.wait()
                sink.sendall(data)
            self.is_open.wait()
            sink.shutdown(socket.SHUT_WR)
