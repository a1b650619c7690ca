"""Calls the health callback off the driver's thread, since it may block."""

import asyncio
import inspect
import threading
from collections.abc import Awaitable, Callable
from functools import partial

from quorate._cluster import log
from quorate._wakeup import Mailbox, running_mailbox

type HealthCallback = Callable[[], bool | Awaitable[bool]]


class Health:
    def __init__(self, callback: HealthCallback | None) -> None:
        self.callback = callback
        # The application's loop, for a callback that is a coroutine function.
        self.loop: asyncio.AbstractEventLoop | None = None
        self._was_healthy = True
        self._check: asyncio.Future[bool] | None = None

    async def wait(self, pause: float) -> None:
        """Returns once the callback is true. A call that hangs is never made a second time."""
        while self.callback:
            if self._check is None or self._check.done():
                self._check = asyncio.get_running_loop().create_future()
                run = partial(self._run, self.callback, running_mailbox(), self._check)
                threading.Thread(target=run, name="quorate-health", daemon=True).start()
            if await asyncio.shield(self._check):
                return
            await asyncio.sleep(pause)

    def _run(self, callback: HealthCallback, driver: Mailbox, check: asyncio.Future[bool]) -> None:
        is_healthy, failure = False, None
        try:
            answer = callback()
            is_healthy = bool(self._await(answer) if inspect.isawaitable(answer) else answer)
        except BaseException as error:
            failure = error
        if is_healthy and not self._was_healthy:
            log.info("the node is healthy again")
        elif self._was_healthy and not is_healthy:
            log.warning("the node is unhealthy, and sends no keep-alives", exc_info=failure)
        self._was_healthy = is_healthy
        driver.post(partial(check.set_result, is_healthy))

    def _await(self, answer: Awaitable[bool]) -> bool:
        async def wait() -> bool:
            return await answer

        if self.loop is None:
            raise TypeError("the health callback is asynchronous; enter the node by `async with`")
        return asyncio.run_coroutine_threadsafe(wait(), self.loop).result()
