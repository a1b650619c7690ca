"""Talks to a trial's own client program, a line at a time.

The program's lines start with `@`, because libraries also print to stdout. Other lines are logged.
"""

import queue
import threading
import time
from typing import BinaryIO

from harness.cluster import Cluster
from harness.trial import Command, Failure, Trial, Unavailable

TIMEOUT_S = 300


class Program:
    def __init__(self, trial: Trial, name: str, command: Command) -> None:
        self._trial = trial
        self._name = name
        self._lines: queue.Queue[str | None] = queue.Queue()
        self._asking = threading.Lock()
        self.process = trial.spawn(name, command, piped=True)
        threading.Thread(target=self._read, args=(trial.log(name).open("ab", 0),),
                         daemon=True).start()

    def _read(self, log: BinaryIO) -> None:
        assert self.process.stdout is not None
        with log:
            for line in self.process.stdout:
                log.write(line)
                if line.startswith(b"@"):
                    self._lines.put(line[1:].decode().strip())
        self._lines.put(None)

    def send(self, line: str) -> None:
        assert self.process.stdin is not None
        try:
            self.process.stdin.write(f"{line}\n".encode())
            self.process.stdin.flush()
        except BrokenPipeError:
            raise Failure(f"{self._name} exited with {self.process.wait()}") from None

    def receive(self) -> str | None:
        """Returns the next line, or `None` once the program has exited with 0."""
        deadline = time.monotonic() + TIMEOUT_S
        while time.monotonic() < deadline:
            try:
                line = self._lines.get(timeout=1)
            except queue.Empty:
                self._trial.check_services()
                continue
            if line is None and self.process.wait() != 0:
                raise Failure(f"{self._name} exited with {self.process.returncode}")
            return line
        raise Failure(f"{self._name} was silent for {TIMEOUT_S} s")

    def ask(self, request: str) -> list[str]:
        """Sends a request to `Harness.serve` in Java, and returns the words of its answer."""
        with self._asking:
            self.send(request)
            answer = self.receive()
        if answer is None:
            raise Failure(f"{self._name} exited without answering `{request}`")
        status, *words = answer.split()
        if status != "ok":
            raise Unavailable(f"{request}: {answer}")
        return words


def run_client(trial: Trial, cluster: Cluster, command: Command) -> None:
    """Runs a client that makes its own checks, with the connection string as its last argument.

    The client reports progress by `@ok TEXT`. It asks for `@kill leader`, `@kill ADDRESS` or
    `@restore`, and then reads one line, which arrives once the remaining servers have a leader.
    """
    client = Program(trial, "client", [*command, cluster.connection_string])
    while (line := client.receive()) is not None:
        verb, _, argument = line.partition(" ")
        if verb == "ok":
            trial.say(argument)
            continue
        if verb == "kill":
            is_leader = argument == "leader"
            cluster.kill(cluster.leader() if is_leader else cluster.addresses.index(argument))
            cluster.leader()
        elif verb == "restore":
            cluster.restore()
        else:
            raise Failure(f"the client sent the unknown request `{line}`")
        client.send("done")
    trial.check_services()
