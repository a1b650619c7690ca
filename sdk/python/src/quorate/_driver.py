"""The thread on which a client does all its work, with an event loop that runs no user code."""

import asyncio
import threading
from collections.abc import Callable, Coroutine, Generator
from contextlib import contextmanager

from quorate._wakeup import PROCESS, Changes, Mailbox, Signal


class Driver:
    def __init__(self) -> None:
        self.stopped = Signal()
        self._generation = PROCESS.generation
        self._loop = asyncio.new_event_loop()
        self._tasks: set[asyncio.Task[None]] = set()
        self.post = Mailbox(self._loop).post
        # A daemon, so that a second Ctrl-C ends the process while a node still closes.
        threading.Thread(target=self._run, name="quorate", daemon=True).start()

    @property
    def is_inherited(self) -> bool:
        """Whether this process is a forked child of the one that has the thread."""
        return self._generation != PROCESS.generation

    def check_running(self) -> None:
        if self.is_inherited:
            raise RuntimeError("this client belongs to the parent process; make one in the child")
        if self.stopped.is_set():
            raise RuntimeError("this client is closed; use it inside its `with` block")

    def spawn(self, work: Callable[[], Coroutine[object, object, None]]) -> Callable[[], None]:
        """Runs `work` until the returned function is called, or the driver stops."""
        started: list[asyncio.Task[None]] = []

        def start() -> None:
            task = self._loop.create_task(work())
            started.append(task)
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

        self.post(start)
        return lambda: self.post(lambda: started[0].cancel())

    @contextmanager
    def notifying(self, changes: Changes) -> Generator[None]:
        """Makes the driver's end count as a change, so that nobody waits for it in vain."""
        self.stopped._listen(changes.notify)
        try:
            yield
        finally:
            self.stopped._ignore(changes.notify)

    def stop(self) -> None:
        self.post(self._loop.stop)

    def _run(self) -> None:
        try:
            # The runner cancels the remaining tasks, and closes the loop.
            with asyncio.Runner(loop_factory=lambda: self._loop) as runner:
                runner.get_loop().run_forever()
        finally:
            self.stopped._set()
