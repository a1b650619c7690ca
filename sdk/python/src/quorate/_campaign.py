"""The user's side of a campaign. It runs in the thread or task that iterates."""

import inspect
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable, Generator, Iterator
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING

from quorate._cluster import log
from quorate._driver import Driver
from quorate._errors import Error
from quorate._leadership import Leadership, Outcome, Turn
from quorate._wakeup import Changes
from quorate.v1.node_pb2 import ContendEntry

if TYPE_CHECKING:
    from quorate._scheduler import Scheduler

type ReadinessCallback = Callable[[int], bool | Awaitable[bool | None] | None]


class Campaign:
    """A node's wish to lead one group. Iterate over it once, by `for` or `async for`.

    The node contends while the loop runs, and each pass gets a `Leadership`. The loop ends after
    `resign`, and raises `Error` if the servers refuse the campaign.
    """

    def __init__(
        self,
        driver: Driver,
        scheduler: Scheduler,
        entry: ContendEntry,
        ready: ReadinessCallback | None,
    ) -> None:
        self._group = entry.group
        self._driver = driver
        self._scheduler = scheduler
        self._entry = entry
        self._ready = ready
        self._has_begun = False
        self._turns: deque[Turn] = deque()
        self._changes = Changes()
        self._is_over = False
        self._error: Exception | None = None

    @property
    def group(self) -> str:
        return self._group

    def resign(self) -> None:
        """Asks the run to finish, and ends the loop. Safe in any thread and in signal handlers."""
        self._driver.post(partial(self._scheduler.end, self))

    def __iter__(self) -> Iterator[Leadership]:
        if inspect.iscoroutinefunction(self._ready):
            raise TypeError("the readiness callback is asynchronous; iterate by `async for`")
        with self._contending():
            while True:
                changed = self._changes.next
                if isinstance(turn := self._take(), Leadership):
                    yield turn
                    self._after(turn)
                elif turn and self._ready:
                    with self._preparing(turn) as answers:
                        answers.append(self._ready(turn._token))
                elif self._has_ended():
                    return
                else:
                    changed.wait()

    async def __aiter__(self) -> AsyncIterator[Leadership]:
        with self._contending():
            while True:
                changed = self._changes.next
                if isinstance(turn := self._take(), Leadership):
                    yield turn
                    self._after(turn)
                elif turn and self._ready:
                    with self._preparing(turn) as answers:
                        answer = self._ready(turn._token)
                        answers.append(await answer if inspect.isawaitable(answer) else answer)
                elif self._has_ended():
                    return
                else:
                    await changed.wait_async()

    @contextmanager
    def _contending(self) -> Generator[None]:
        if self._has_begun:
            raise RuntimeError(f"the campaign for {self.group!r} was used before; make a new one")
        self._driver.check_running()
        self._has_begun = True
        try:
            self._driver.post(partial(self._scheduler.begin, self))
            with self._driver.notifying(self._changes):
                yield
        finally:
            self._driver.post(partial(self._scheduler.abandon, self))

    def _take(self) -> Turn | None:
        """A run that is worth starting, or a readiness check that is claimed."""
        while self._turns and not self._driver.is_inherited:
            turn = self._turns.popleft()
            if isinstance(turn, Leadership):
                if not turn.finishing.is_set():
                    return turn
                self._skip(turn)
            elif turn._claim():
                return turn
            else:
                self._wake()
        return None

    def _after(self, run: Leadership) -> None:
        if not run._was_entered:
            raise RuntimeError(f"{run} was not entered; write `with leadership:` in the loop")
        self._wake()

    @contextmanager
    def _preparing(self, turn: Turn) -> Generator[list[object]]:
        answers: list[object] = []
        try:
            yield answers
        except Exception:
            log.exception("the readiness callback of %r failed", self.group)
        finally:
            is_ready = bool(answers) and (answers[0] is None or bool(answers[0]))
            turn._end(Outcome.DONE if is_ready else Outcome.NOT_READY)

    def _skip(self, run: Leadership) -> None:
        if run._claim():
            run._end(Outcome.SKIPPED)
        else:
            self._wake()

    def _wake(self) -> None:
        """Tells the driver that the loop is back, in case it has withdrawn for lack of it."""
        self._driver.post(partial(self._scheduler.wake, self))

    def _has_ended(self) -> bool:
        if self._driver.is_inherited:
            self._driver.check_running()
        if self._is_over and isinstance(self._error, Error):
            raise self._error._during(f"campaign for {self.group!r}")
        if self._is_over and self._error:
            raise self._error
        return self._is_over or self._driver.stopped.is_set()

    # The driver calls these.

    def _offer(self, turn: Turn) -> None:
        self._turns.append(turn)
        self._changes.notify()

    def _finish(self, error: Exception | None) -> None:
        if not self._is_over:
            self._error, self._is_over = error, True
            self._changes.notify()
