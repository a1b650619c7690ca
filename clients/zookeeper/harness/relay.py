"""Relays the traffic between servers, so that a trial can cut one off without being root."""

import contextlib
import os
import socket
import threading
from collections.abc import Callable
from pathlib import Path

from harness.trial import free_port


class Relays:
    """All servers dial a peer at the same address, so a relay asks Linux which process dialled.

    A cut holds bytes back and closes nothing, as a network that drops packets does.
    """

    def __init__(self, pids: Callable[[], dict[int, int]], ended: threading.Event) -> None:
        self._pids = pids
        self._ended = ended
        self._cut_off: int | None = None
        self._changed = threading.Condition()

    def add(self, server: int, port: int) -> int:
        """Returns a new port that leads to `port` of `server`."""
        relay_port = free_port()
        listener = socket.create_server(("127.0.0.1", relay_port))
        listener.settimeout(1)
        threading.Thread(target=self._accept, args=(listener, server, port), daemon=True).start()
        return relay_port

    def cut_off(self, server: int | None) -> None:
        """Stops all traffic from and to `server`. `None` heals the cut."""
        with self._changed:
            self._cut_off = server
            self._changed.notify_all()

    def _accept(self, listener: socket.socket, server: int, port: int) -> None:
        with listener:
            while not self._ended.is_set():
                with contextlib.suppress(TimeoutError):
                    near, _ = listener.accept()
                    threading.Thread(
                        target=self._relay, args=(near, server, port), daemon=True).start()

    def _relay(self, near: socket.socket, server: int, port: int) -> None:
        with near, contextlib.suppress(OSError):
            dialler = self._dialler(near)
            if dialler is None:
                return
            with socket.create_connection(("127.0.0.1", port)) as far:
                ends = (dialler, server)
                back = threading.Thread(target=self._copy, args=(far, near, ends), daemon=True)
                back.start()
                self._copy(near, far, ends)
                back.join()

    def _copy(self, source: socket.socket, sink: socket.socket, ends: tuple[int, int]) -> None:
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(65536):
                self._wait_for_link(ends)
                sink.sendall(data)
        self._wait_for_link(ends)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def _wait_for_link(self, ends: tuple[int, int]) -> None:
        with self._changed:
            self._changed.wait_for(lambda: self._cut_off not in ends)

    def _dialler(self, near: socket.socket) -> int | None:
        """The server that owns the other end of `near`, unless it has closed that already."""
        ports = [f"{near.getpeername()[1]:04X}", f"{near.getsockname()[1]:04X}"]
        rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:]]
        links = {f"socket:[{row[9]}]" for row in rows if [row[1][-4:], row[2][-4:]] == ports}
        for server, pid in self._pids().items():
            for descriptor in Path(f"/proc/{pid}/fd").glob("*"):
                with contextlib.suppress(OSError):
                    if os.readlink(descriptor) in links:
                        return server
        return None
