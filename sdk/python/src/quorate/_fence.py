"""Fencing for resources."""

import threading

from quorate._errors import StaleTokenError


class Fence:
    """Lets only the newest leader of one group write to a resource.

    Store `highest` with the resource, and pass it to the next `Fence` after a restart.
    """

    def __init__(self, highest: int = 0) -> None:
        self._highest = highest
        self._lock = threading.Lock()

    @property
    def highest(self) -> int:
        """The highest token that was admitted."""
        return self._highest

    def admit(self, token: int) -> None:
        """Remembers a write's token, or raises `StaleTokenError` if a higher one was admitted.

        Call it under the lock that guards the write, so that no newer write comes in between.
        """
        with self._lock:
            if token < self._highest:
                raise StaleTokenError(token, self._highest)
            self._highest = token
