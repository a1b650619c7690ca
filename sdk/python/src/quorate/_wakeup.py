"""Wakes threads and asyncio tasks. Nothing here takes a lock that user code could hold."""

import asyncio
import os
import threading
from collections import deque
from collections.abc import Callable, Generator
from contextlib import suppress
from functools import partial
from queue import Empty, SimpleQueue


class _Process:
    """Changes in a forked child, which has its parent's objects but none of its threads."""

    def __init__(self) -> None:
        self.generation = 0
        if hasattr(os, "register_at_fork"):
            os.register_at_fork(after_in_child=self._forked)

    def _forked(self) -> None:
        self.generation += 1


PROCESS = _Process()


class Mailbox:
    """Runs calls on an event loop, in order. A burst of them wakes the loop only once."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self._generation = PROCESS.generation
        self._calls: deque[Callable[[], object]] = deque()
        self._is_scheduled = False

    def post(self, call: Callable[[], object]) -> None:
        """Safe in any thread and in signal handlers. Does nothing once the loop is closed."""
        if self._generation != PROCESS.generation:
            return
        self._calls.append(call)
        if self._is_scheduled:
            return
        try:
            self._is_scheduled = True
            with suppress(RuntimeError):
                self.loop.call_soon_threadsafe(self._deliver)
        except KeyboardInterrupt:
            # The next call must not count on a delivery that was never scheduled.
            self._is_scheduled = False
            raise

    def _deliver(self) -> None:
        self._is_scheduled = False
        for _ in range(len(self._calls)):
            self._calls.popleft()()


_thread = threading.local()


def running_mailbox() -> Mailbox:
    """The mailbox of the caller's event loop."""
    loop = asyncio.get_running_loop()
    mailbox: Mailbox | None = getattr(_thread, "mailbox", None)
    if mailbox is None or mailbox.loop is not loop:
        mailbox = _thread.mailbox = Mailbox(loop)
    return mailbox


class Signal:
    """Happens once. Threads and asyncio tasks can wait for it. In a forked child it is set."""

    __slots__ = ("_generation", "_is_set", "_listeners")

    def __init__(self) -> None:
        self._generation = PROCESS.generation
        self._is_set = False
        self._listeners: set[Callable[[], object]] = set()

    def is_set(self) -> bool:
        """Whether it has happened."""
        return self._is_set or self._generation != PROCESS.generation

    def wait(self, timeout: float | None = None) -> bool:
        """Blocks until it happens, or for `timeout` seconds. Returns `is_set()`."""
        if not self.is_set():
            # Unlike `threading.Event`, this queue is safe to fill from a signal handler.
            woken: SimpleQueue[None] = SimpleQueue()
            listener = partial(woken.put, None)
            self._listen(listener)
            try:
                with suppress(Empty):
                    woken.get(timeout=None if timeout is None else max(timeout, 0))
            finally:
                self._ignore(listener)
        return self.is_set()

    async def wait_async(self, timeout: float | None = None) -> bool:
        """Like `wait`, for tasks. Without a timeout, `await signal` does the same."""
        if self.is_set():
            return True
        mailbox = running_mailbox()
        woken: asyncio.Future[None] = mailbox.loop.create_future()
        wake = partial(_resolve, woken)
        timer = None if timeout is None else mailbox.loop.call_later(timeout, wake)
        listener = partial(mailbox.post, wake)
        self._listen(listener)
        try:
            await woken
        finally:
            self._ignore(listener)
            if timer:
                timer.cancel()
        return self.is_set()

    def __await__(self) -> Generator[object, None, bool]:
        return self.wait_async().__await__()

    def __bool__(self) -> bool:
        # `if leadership.stopping:` would otherwise always be true.
        return self.is_set()

    def _listen(self, listener: Callable[[], object]) -> None:
        """Calls `listener` at least once, in any thread, when the signal is set."""
        self._listeners.add(listener)
        if self.is_set():
            listener()

    def _ignore(self, listener: Callable[[], object]) -> None:
        self._listeners.discard(listener)

    def _set(self) -> None:
        if not self.is_set():
            self._is_set = True
            for listener in self._listeners.copy():
                listener()


class Changes:
    """Signals each change of something. Take `next` before you look at that something."""

    __slots__ = ("next",)

    def __init__(self) -> None:
        self.next = Signal()

    def notify(self) -> None:
        changed, self.next = self.next, Signal()
        changed._set()


def _resolve(future: asyncio.Future[None]) -> None:
    if not future.done():
        future.set_result(None)
