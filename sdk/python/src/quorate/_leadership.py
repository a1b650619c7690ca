"""What the driver hands to the thread or task of a campaign: a run, or a readiness check."""

import asyncio
import threading
from collections.abc import Callable
from enum import Enum, auto
from functools import partial
from types import TracebackType
from typing import Self

from quorate import _clock
from quorate._cluster import log
from quorate._lease import Lease, Tenure
from quorate._wakeup import PROCESS, Signal, running_mailbox


class Outcome(Enum):
    # The run returned as asked, or the node is ready.
    DONE = auto()
    NOT_READY = auto()
    # The run returned by itself, or raised.
    QUIT = auto()
    SKIPPED = auto()


class Turn:
    """An offer to run user code. Whoever claims it first ends it: the user, or the driver."""

    def __init__(self, token: int, on_end: Callable[[Turn, Outcome], None]) -> None:
        self._token = token
        self._on_end = on_end
        self._claimed = threading.Lock()

    def _claim(self) -> bool:
        return self._claimed.acquire(blocking=False)

    def _end(self, outcome: Outcome) -> None:
        self._on_end(self, outcome)


class Leadership(Turn):
    """One run as the leader of a group. Enter it by `with` or `async with`.

    Leaving the block ends the run, and only then is the group handed over. Leaving it unasked, or
    by an exception, also ends the campaign. But after `stopping`, an `Exception` such as a refused
    token is only logged. In `async with`, `stopping` cancels the block, and the task goes on after
    it. All checks are local, and any thread may make them.
    """

    def __init__(
        self,
        lease: Lease,
        tenure: Tenure,
        token: int,
        margin: int,
        on_end: Callable[[Turn, Outcome], None],
    ) -> None:
        super().__init__(token, on_end)
        self.finishing = Signal()
        """Take no new work: the group is handed over, the campaign ends, or `stopping` is set."""
        self.stopping = Signal()
        """Stop at once: only a quarter of the TTL is left, or the tenure is revoked or lost."""
        self._lease = lease
        self._tenure = tenure
        self._margin = margin
        self._generation = PROCESS.generation
        self._was_entered = False
        self._is_running = False
        self._scope: asyncio.Timeout | None = None

    @property
    def group(self) -> str:
        return self._tenure[0]

    @property
    def token(self) -> int:
        """The fencing token. Send it with each write, so that the resource refuses old leaders."""
        return self._token

    def should_continue(self) -> bool:
        """Whether to begin another job."""
        return self._nanoseconds_left() > self._margin and not self.finishing._is_set

    def is_valid(self) -> bool:
        """Whether this node leads. It still does while it finishes its work for a handover."""
        return self._nanoseconds_left() > 0

    def time_left(self) -> float:
        """The seconds until the lease ends unless it is renewed; 0 if this node does not lead."""
        return self._nanoseconds_left() / _clock.SECOND

    def __repr__(self) -> str:
        return f"<Leadership of {self.group!r} with token {self.token}>"

    def __enter__(self) -> Self:
        if self._was_entered:
            raise RuntimeError(f"{self} was entered before; take the next one from the campaign")
        self._was_entered = True
        self._is_running = self._claim()
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> bool:
        return self._leave(error)

    async def __aenter__(self) -> Self:
        self.__enter__()
        self._scope = await asyncio.timeout(None).__aenter__()
        self.stopping._listen(partial(running_mailbox().post, self._cancel))
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> bool:
        scope, self._scope = self._scope, None
        assert scope
        try:
            await scope.__aexit__(kind, error, traceback)
        except TimeoutError:
            # The scope raises this only for its own cancellation, not for that of the task.
            error = None
        finally:
            goes_on = self._leave(error)
        return goes_on

    def _cancel(self) -> None:
        if self._scope and self._scope.when() is None:
            self._scope.reschedule(0)

    def _nanoseconds_left(self) -> int:
        if not self._was_entered:
            raise RuntimeError(f"{self} is not entered; write `with leadership:` first")
        left = self._lease.believed_until(self._tenure) - _clock.now()
        if not self._is_running or self._generation != PROCESS.generation:
            return 0
        if left <= self._margin:
            # After a pause of the process, this thread may run before the driver does.
            self._stop()
        return max(left, 0)

    def _stop(self) -> None:
        # Whoever wakes from `finishing` must see that it is a stop.
        self.stopping._set()
        self.finishing._set()

    def _leave(self, error: BaseException | None) -> bool:
        """Ends the run. Returns False if there is an error to pass on."""
        # The check also notices a lease that has run out while the process was paused.
        self._nanoseconds_left()
        if isinstance(error, Exception) and self.stopping.is_set():
            log.warning("the work of %r failed after its stop", self.group, exc_info=error)
            error = None
        if not self._is_running:
            return error is None
        self._is_running = False
        was_asked = self.finishing.is_set() or self.stopping.is_set()
        self._stop()
        self._end(Outcome.DONE if was_asked and error is None else Outcome.QUIT)
        return error is None
