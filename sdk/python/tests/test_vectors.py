"""Replays sdk/vectors/lease.jsonl, against the lease core and against copies with mistakes."""

import json
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Any

import pytest
from google.protobuf.json_format import ParseDict

from quorate import _lease
from quorate._lease import Event, Lease, Tenure, tenure_of
from quorate.v1.node_pb2 import NodeDown
from quorate.v1.tenure_pb2 import TenureId

VECTORS = Path(__file__).parents[2] / "vectors" / "lease.jsonl"

MISTAKES = {
    "counts from the newest keep-alive": (
        "until = sent + ",
        "until = max([sent, *self._sent.values()]) + ",
    ),
    "leaves out the drift": ("_MILLION - self._drift_ppm", "_MILLION"),
    "ignores a wider drift": ("max(self._drift_ppm, drift_ppm)", "self._drift_ppm"),
    "extends before the directive": ("needs = answer.directive_seq", "needs = 0"),
    "revives a released tenure": (
        " and tenure not in self._stopped:\n            self._l",
        ":\n            self._l",
    ),
    "takes an old standing": (" or standing.directive_seq < self.processed", ""),
    "skips a missing directive": ("if seq == self.processed + 1:", "if True:"),
    "believes after a revocation": ("            self.release(tenure)\n", ""),
}


@cache
def lines() -> list[dict[str, Any]]:
    return [json.loads(line) for line in VECTORS.read_text().splitlines()]


def key(tenure: Tenure) -> str:
    return "#".join(map(str, tenure))


def present(fields: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in fields.items() if value}


def describe(event: Event) -> dict[str, Any]:
    return present(event._asdict() | {"tenure": event.tenure and key(event.tenure)})


def receive(lease: Lease, message: NodeDown) -> bool:
    match message.WhichOneof("message"):
        case "kept_alive":
            lease.on_kept_alive(message.kept_alive)
        case "directive":
            lease.on_directive(message.directive)
        case "standing":
            lease.on_standing(message.standing)
        case "session_gone":
            lease.end()
        case "replica_directive":
            return lease.on_other_directive(message.replica_directive.seq)
        case other:
            raise ValueError(other)
    return False


def apply(lease: Lease, line: dict[str, Any], where: str) -> None:
    now = line.get("now", 0)
    match line["op"]:
        case "widen_drift":
            lease.widen_drift(line.get("drift_ppm", 0))
        case "keep_alive_sent":
            assert lease.keep_alive_sent(now) == line["seq"], where
        case "receive":
            is_accepted = receive(lease, ParseDict(line["message"], NodeDown()))
            assert is_accepted == bool(line.get("accepted")), where
        case "release":
            lease.release(tenure_of(ParseDict(line["tenure"], TenureId())))
        case "close":
            lease.end()
        case "check":
            believed = [key(held) for held in lease.held if now < lease.believed_until(held)]
            assert sorted(believed) == (line.get("believed") or []), where
        case "poll":
            events = sorted(map(describe, lease.poll(now)), key=lambda it: it.get("tenure", ""))
            assert events == [present(event) for event in line.get("events") or []], where
        case other:
            raise ValueError(other)


def replay(new_lease: Callable[[int], Lease]) -> None:
    lease = new_lease(0)
    state: dict[str, Any] = {}
    for number, line in enumerate(lines(), 1):
        where = f"{VECTORS.name}:{number}"
        if line["op"] == "new":
            lease, state = new_lease(line.get("drift_ppm", 0)), {}
        else:
            apply(lease, line, where)
        state = line.get("state", state)
        leads = {key(tenure): lease.held[tenure].token for tenure in lease._leading}
        found = {"valid_until": lease.valid_until, "processed": lease.processed, "leads": leads}
        assert present(found) == present(state), where


def test_the_core_answers_as_recorded() -> None:
    assert lines()
    replay(Lease)


@pytest.mark.parametrize("mistake", MISTAKES)
def test_the_vectors_catch_a_core_that(mistake: str) -> None:
    right, wrong = MISTAKES[mistake]
    source = Path(_lease.__file__).read_text()
    assert source.count(right) == 1
    module: dict[str, Any] = {"__name__": __name__}
    exec(source.replace(right, wrong), module)
    with pytest.raises(AssertionError, match=VECTORS.name):
        replay(module["Lease"])
