"""Rule 13 of node.proto: never lead under a token that has gone back."""

from quorate._errors import Error

# Twice as many groups as a session can take part in.
_GROUPS_MAX = 200_000


class Tokens:
    """The tokens that a node has seen, in all its sessions."""

    def __init__(self) -> None:
        self._highest = 0
        # The highest token from before the current session.
        self._floor = 0
        self._by_group: dict[str, int] = {}

    def admit_session(self, created: int) -> None:
        """Tokens are revisions, so those of a session that begins lower would be lower too."""
        if created < self._highest:
            raise _gone_back(f"the session begins at revision {created}", self._highest)
        self._floor = self._highest

    def admit(self, group: str, token: int) -> None:
        """Notes the token of a tenure in the current session."""
        seen = self._by_group.get(group, 0)
        # Above the floor, a server that lags has merely repeated an old message.
        if token < seen <= self._floor:
            raise _gone_back(f"group {group!r} has token {token}", seen)
        if not seen and len(self._by_group) >= _GROUPS_MAX:
            self._by_group.clear()
        self._by_group[group] = max(seen, token)
        self._highest = max(self._highest, token)


def _gone_back(found: str, seen: int) -> Error:
    return Error(
        "tokens-gone-back",
        f"{found}, but this node has seen token {seen}; "
        "restore the cluster again with a higher --epoch",
    )
