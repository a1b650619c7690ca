"""A trial's scratch folder, ports and processes, and waiting for what they do."""

import os
import random
import shutil
import socket
import subprocess
import tempfile
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Mapping, Sequence
from http.client import HTTPException
from pathlib import Path

type Command = Sequence[str | Path]
type Process = subprocess.Popen[bytes]


class Failure(Exception):
    """The trial cannot pass any more."""


class Unavailable(Exception):
    """A request failed, and may succeed when it is repeated."""


# The errors that a node or server causes while it starts or fails over.
TRANSIENT = (Unavailable, OSError)

_ports_taken: set[int] = set()
_ports_lock = threading.Lock()


def free_port() -> int:
    """Picks a port below the range of outgoing connections, so that a restart finds it free."""
    with _ports_lock:
        while True:
            port = random.randrange(20000, 32000)
            if port in _ports_taken:
                continue
            _ports_taken.add(port)
            try:
                socket.create_server(("127.0.0.1", port)).close()
            except OSError:
                continue
            return port


def http(port: int, path: str, body: bytes | None = None, *,
         content_type: str = "application/json", method: str | None = None) -> bytes:
    """Sends one request to a local port. An answer other than a success is `Unavailable`."""
    headers = {"Content-Type": content_type, "Accept": "application/json"}
    request = urllib.request.Request(f"http://127.0.0.1:{port}{path}", body, headers, method=method)
    without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with without_proxy.open(request, timeout=120) as response:
            return bytes(response.read())
    except urllib.error.HTTPError as error:
        raise Unavailable(f"{path}: {error.code} {error.read()[:400]!r}") from error
    except HTTPException as error:
        raise Unavailable(f"{path}: {error!r}") from error


class Trial:
    """Owns all processes of one trial.

    Use it in a `with` statement. Leaving it kills the processes, and deletes the scratch folder
    unless the trial has failed.
    """

    work: Path

    def __init__(self, name: str) -> None:
        self.name = name
        self.ended = threading.Event()
        self.was_interrupted = False
        self._processes: list[Process] = []
        self._services: dict[Process, str] = {}
        self._lock = threading.Lock()

    def __enter__(self) -> None:
        self.work = Path(tempfile.mkdtemp(prefix=f"quorate-{self.name}-"))

    def __exit__(self, error_type: object, error: object, traceback: object) -> None:
        self.was_interrupted = self.ended.is_set()
        self.end_processes()
        if error is None or self.was_interrupted:
            shutil.rmtree(self.work)

    def say(self, text: str) -> None:
        print(f"  {self.name}: {text}\n", end="", flush=True)

    def write(self, name: str, text: str) -> Path:
        """Writes a file into the scratch folder."""
        path = self.work / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def log(self, name: str) -> Path:
        return self.work / f"{name}.log"

    def log_tails(self) -> str:
        tails = ""
        for path in sorted(self.work.glob("*.log")):
            lines = path.read_text(errors="replace").splitlines()[-8:]
            tails += f"==> {path.name}\n" + "".join(f"{line[:300]}\n" for line in lines)
        return tails

    def spawn(self, name: str, command: Command, *, piped: bool = False,
              env: Mapping[str, str] | None = None) -> Process:
        """Starts a process that may exit. Its output is logged, except stdout if `piped`."""
        with self._lock, self.log(name).open("ab") as log:
            if self.ended.is_set():
                raise Failure("interrupted")
            process = subprocess.Popen(
                command, cwd=self.work, env={**os.environ, **(env or {})}, stderr=log,
                stdin=subprocess.PIPE if piped else subprocess.DEVNULL,
                stdout=subprocess.PIPE if piped else log)
            self._processes.append(process)
        return process

    def start(self, name: str, command: Command, *,
              env: Mapping[str, str] | None = None) -> Process:
        """Starts a service. The trial fails if the service exits without `kill`."""
        process = self.spawn(name, command, env=env)
        self._services[process] = name
        return process

    def kill(self, process: Process) -> None:
        self._services.pop(process, None)
        process.kill()
        process.wait()

    def check_services(self) -> None:
        if self.ended.is_set():
            raise Failure("interrupted")
        for process, name in list(self._services.items()):
            if process.poll() is not None:
                raise Failure(f"{name} exited by itself, with {process.returncode}")

    def sleep(self, seconds: float) -> None:
        self.ended.wait(seconds)
        self.check_services()

    def wait_for[T](self, what: str, probe: Callable[[], T | None], timeout: float = 300) -> T:
        """Repeats `probe` until it returns something true, and returns that."""
        began = time.monotonic()
        last_error = ""
        while (waited := time.monotonic() - began) < timeout:
            try:
                if result := probe():
                    return result
            except TRANSIENT as error:
                last_error = f"; last error: {error}"
            self.sleep(min(0.05 + waited / 10, 1))
        raise Failure(f"waited {timeout:.0f} s for {what}{last_error}")

    def end_processes(self) -> None:
        with self._lock:
            self.ended.set()
        for process in reversed(self._processes):
            self.kill(process)
