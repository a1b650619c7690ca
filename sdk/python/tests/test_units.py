"""What needs no server."""

from typing import Any

import pytest

from quorate import Error, Fence, Node, StaleTokenError
from quorate._router import _Table
from quorate._tokens import Tokens
from quorate.v1.replica_pb2 import Route, RouteUpdate
from quorate.v1.shard_pb2 import Slots

# No test here connects.
NOWHERE = "127.0.0.1:1"


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"endpoints": "localhost"}, "write host:port"),
        ({"endpoints": "127.0.0.1:70000"}, "malformed"),
        ({"endpoints": []}, "no endpoints"),
        ({"endpoints": f"http://{NOWHERE}", "ca_file": "ca.pem"}, "write https://"),
        ({"ca_file": __file__}, "give a certificate in PEM"),
        ({"cert_file": "client.pem"}, "key_file"),
        ({"user": "orders"}, "password"),
        ({"cluster_identity": "1"}, "32 hex digits"),
        ({"name": ""}, "1 to 512"),
        ({"name": "a\n"}, "control character"),
        ({"ttl": 0.05}, "0.1 to 86400 seconds"),
        ({"labels": {"rack": 1}}, "give strings"),
        ({"healthy": True}, "give a function"),
        ({"cacert": "ca.pem"}, "ca_file"),
    ],
)
def test_a_bad_option_of_a_node_fails_at_once(options: dict[str, Any], words: str) -> None:
    options.setdefault("endpoints", NOWHERE)
    with pytest.raises((TypeError, ValueError), match=words):
        Node(**options)


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"group": "ä" * 257}, "514 bytes"),
        ({"priority": 2**31}, "2147483647"),
        ({"metadata": {"key": "x" * 70_000}}, "65536"),
    ],
)
def test_a_bad_option_of_a_campaign_fails_at_once(options: dict[str, Any], words: str) -> None:
    options.setdefault("group", "a")
    with Node(NOWHERE) as node, pytest.raises(ValueError, match=words):
        node.campaign(**options)


def test_a_node_must_be_entered() -> None:
    with pytest.raises(RuntimeError, match="`with`"):
        Node(NOWHERE).campaign("a")


def test_a_campaign_after_resigning_ends_at_once() -> None:
    with Node(NOWHERE) as node:
        node.resign()
        assert list(node.campaign("a")) == []


def test_a_fence_refuses_older_tokens() -> None:
    fence = Fence(7)
    fence.admit(7)
    fence.admit(9)
    with pytest.raises(StaleTokenError, match="7 is older than 9"):
        fence.admit(7)
    assert fence.highest == 9


def test_only_tokens_below_those_of_an_earlier_session_are_refused() -> None:
    tokens = Tokens()
    tokens.admit_session(1)
    tokens.admit("a", 7)
    tokens.admit("a", 5)
    with pytest.raises(Error, match="--epoch"):
        tokens.admit_session(6)
    tokens.admit_session(8)
    tokens.admit("b", 5)
    tokens.admit("a", 7)
    with pytest.raises(Error, match="tokens-gone-back"):
        tokens.admit("a", 6)


def test_routes_replace_those_that_they_overlap_once_the_update_is_whole() -> None:
    table = _Table("set")

    def update(is_last: bool, *bounds: tuple[int, int]) -> list[range]:
        routes = [Route(slots=Slots(**{"from": start, "to": stop})) for start, stop in bounds]
        table.apply(RouteUpdate(routes=routes, is_last=is_last))
        return [route.slots for route in table.routes]

    assert update(True, (0, 4), (4, 8)) == [range(4), range(4, 8)]
    assert update(False, (2, 4)) == [range(4), range(4, 8)]
    assert update(True, (0, 2)) == [range(2), range(2, 4), range(4, 8)]
    assert update(True, (2, 8)) == [range(2), range(2, 8)]
