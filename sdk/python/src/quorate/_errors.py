"""The errors of the SDK."""

from typing import Self

from quorate.v1.node_pb2 import ErrorInfo

_TRANSIENT = frozenset(
    {
        "behind",
        "internal",
        "no-leader",
        "overloaded",
        "shutting-down",
        "unknown-outcome",
        "unreachable",
        "witness",
    }
)


class Error(Exception):
    """A refusal by the servers, or by the SDK on their behalf.

    `code` is one of those in service.proto, such as `permission-denied`, or `tokens-gone-back`.
    """

    def __init__(self, code: str, message: str, retry_after: float | None = None) -> None:
        super().__init__(code, message)
        self.code = code
        self.message = message
        self.retry_after = retry_after

    def __str__(self) -> str:
        return f"{self.message} ({self.code})"

    def _during(self, action: str) -> Self:
        return type(self)(self.code, f"{action}: {self.message}")


class StaleTokenError(Exception):
    """A `Fence` has seen a newer leader. Do not retry the write."""

    def __init__(self, token: int, highest: int) -> None:
        super().__init__(token, highest)
        self.token = token
        self.highest = highest

    def __str__(self) -> str:
        return f"the fencing token {self.token} is older than {self.highest}, which has written"


def is_transient(error: Error) -> bool:
    """Whether waiting, or another server, may cure the error."""
    return error.code in _TRANSIENT


def error_of(info: ErrorInfo) -> Error:
    retry_after = info.retry_after_ms / 1000 if info.HasField("retry_after_ms") else None
    return Error(info.code, info.message, retry_after)
