"""What a session may believe, and until when: rules 2 to 7 of node.proto.

It has no clock, no network and no threads. Times are nanoseconds.
"""

from dataclasses import dataclass
from enum import StrEnum, auto
from typing import NamedTuple

from quorate.v1 import node_pb2, tenure_pb2
from quorate.v1.tenure_pb2 import (
    PART_ACTIVE,
    PART_DRAINING,
    PART_POLLED,
    PART_PREPARING,
    PART_REVOKING,
    PART_SUCCESSOR,
)

# Bounds both the unanswered keep-alives and the answers that wait for directives. Forgetting one
# can only end belief earlier.
_REMEMBERED_MAX = 64
_MILLION = 1_000_000
_LEADING = (PART_ACTIVE, PART_DRAINING)

# The group, its incarnation, and the tenure's number.
type Tenure = tuple[str, int, int]


def tenure_of(message: tenure_pb2.TenureId) -> Tenure:
    return (message.group, message.incarnation, message.number)


class Kind(StrEnum):
    POLL = auto()
    ELECTED = auto()
    ACTIVATED = auto()
    CATCH_UP = auto()
    STAND_BY = auto()
    DRAINING = auto()
    CONTINUE = auto()
    UNCONFIRMED = auto()
    CONFIRMED = auto()
    REVOKED = auto()
    LOST = auto()
    NEED_RESYNC = auto()
    SESSION_LOST = auto()


class Event(NamedTuple):
    kind: Kind
    tenure: Tenure | None = None
    token: int = 0
    successor: str = ""


@dataclass(slots=True)
class Held:
    """The session's part in one tenure."""

    part: int
    token: int = 0
    is_announced: bool = False
    is_confirmed: bool = False
    # The successor in a handover that began before the tenure was announced.
    early_successor: str | None = None


class Lease:
    """One session's belief. Pass in everything that happens, and call `poll` afterwards.

    One thread drives it. Any thread may call `believed_until`.
    """

    def __init__(self, drift_ppm: int) -> None:
        # 0 before the first confirmation, and once the session is over.
        self.valid_until = 0
        self.processed = 0
        self.held: dict[Tenure, Held] = {}
        self.is_over = False
        self._drift_ppm = drift_ppm
        self._seq = 0
        self._sent: dict[int, int] = {}
        # By the directive that each waits for: how far answers will extend `valid_until`.
        self._answers: dict[int, int] = {}
        self._has_gap = False
        self._leading: set[Tenure] = set()
        # Released or revoked: never believed again.
        self._stopped: set[Tenure] = set()
        self._events: list[Event] = []
        # Spares `poll` a pass over all tenures.
        self._fresh: list[Tenure] = []
        self._was_believed = False

    def believed_until(self, tenure: Tenure) -> int:
        """Until when the session may act under the tenure; 0 if it does not lead."""
        # Read first: an extension that follows a revocation must not count for this tenure.
        until = self.valid_until
        return until if tenure in self._leading else 0

    def is_stopped(self, tenure: Tenure) -> bool:
        """Whether the tenure was released or revoked."""
        return tenure in self._stopped

    def widen_drift(self, drift_ppm: int) -> None:
        self._drift_ppm = max(self._drift_ppm, drift_ppm)

    def keep_alive_sent(self, now: int) -> int:
        """Numbers a keep-alive that is sent at `now` or later."""
        self._seq += 1
        self._sent[self._seq] = now
        if len(self._sent) > _REMEMBERED_MAX:
            del self._sent[min(self._sent)]
        return self._seq

    def on_kept_alive(self, answer: node_pb2.KeptAlive) -> None:
        sent = self._sent.pop(answer.seq, None)
        if sent is None or self.is_over:
            return
        until = sent + answer.ttl_ms * max(0, _MILLION - self._drift_ppm)
        needs = answer.directive_seq
        if any(seq <= needs and known >= until for seq, known in self._answers.items()):
            return
        self._answers = {
            seq: known for seq, known in self._answers.items() if seq < needs or known > until
        }
        self._answers[needs] = until
        if len(self._answers) > _REMEMBERED_MAX:
            del self._answers[min(self._answers)]
        self._extend()

    def on_directive(self, directive: tenure_pb2.Directive) -> None:
        seq, tenure = directive.seq, tenure_of(directive.tenure)
        if self.is_over or seq <= self.processed:
            return
        if seq == self.processed + 1:
            self._process(tenure, directive)
            self._note_processed(seq)
            return
        # Ending belief early is always safe. All else waits for the missing directives.
        if directive.HasField("revoke"):
            self._revoke(tenure)
        self._note_gap()

    def on_other_directive(self, seq: int) -> bool:
        """Counts a directive that is not about a tenure. Returns whether to act on it."""
        if self.is_over or seq <= self.processed:
            return False
        if seq != self.processed + 1:
            self._note_gap()
            return False
        self._note_processed(seq)
        return True

    def on_standing(self, standing: node_pb2.Standing) -> None:
        # An older one comes from a server that lags, and would revive tenures that have ended.
        if self.is_over or standing.directive_seq < self.processed:
            return
        missing = dict.fromkeys(self.held)
        for listed in standing.tenures:
            tenure = tenure_of(listed.tenure)
            missing.pop(tenure, None)
            self._adopt(tenure, listed)
        for tenure in missing:
            self._forget(tenure, Kind.LOST)
        self._stopped.intersection_update(self.held)
        self._note_processed(standing.directive_seq)

    def release(self, tenure: Tenure) -> None:
        """Ends belief in a tenure for good. Call it before reporting `released`."""
        if tenure in self.held:
            self._leading.discard(tenure)
            self._stopped.add(tenure)

    def end(self) -> None:
        """Ends all belief for good: after `SessionGone`, or before sending `Close`."""
        if self.is_over:
            return
        self.is_over = True
        self.valid_until = 0
        for tenure in list(self.held):
            self._forget(tenure, Kind.LOST)
        self._events.append(Event(Kind.SESSION_LOST))

    def poll(self, now: int) -> list[Event]:
        """What has happened since the last call. A tenure is announced once it is believed."""
        is_believed = now < self.valid_until
        for tenure in self._fresh if is_believed == self._was_believed else self.held:
            if tenure in self._leading:
                self._announce(tenure, self.held[tenure], is_believed)
        events, self._events, self._fresh = self._events, [], []
        self._was_believed = is_believed
        return events

    def _announce(self, tenure: Tenure, held: Held, is_believed: bool) -> None:
        if held.is_confirmed == is_believed:
            return
        held.is_confirmed = is_believed
        if held.is_announced:
            self._events.append(Event(Kind.CONFIRMED if is_believed else Kind.UNCONFIRMED, tenure))
            return
        held.is_announced = True
        self._events.append(Event(Kind.ACTIVATED, tenure, held.token))
        if held.early_successor is not None:
            self._events.append(Event(Kind.DRAINING, tenure, successor=held.early_successor))
            held.early_successor = None

    def _extend(self) -> None:
        if self._has_gap or not self._answers:
            return
        for needs in [seq for seq in self._answers if seq <= self.processed]:
            self.valid_until = max(self.valid_until, self._answers.pop(needs))

    def _note_processed(self, seq: int) -> None:
        self.processed = seq
        self._has_gap = False
        self._extend()

    def _note_gap(self) -> None:
        if not self._has_gap:
            self._has_gap = True
            self._events.append(Event(Kind.NEED_RESYNC))

    def _process(self, tenure: Tenure, directive: tenure_pb2.Directive) -> None:
        held = self.held.get(tenure)
        match directive.WhichOneof("kind"):
            case "activate":
                self._hold(tenure, Held(PART_ACTIVE, directive.activate.token))
                self._fresh.append(tenure)
            case "poll":
                self._hold(tenure, Held(PART_POLLED, directive.poll.token))
                self._events.append(Event(Kind.POLL, tenure, directive.poll.token))
            case "prepare":
                self._hold(tenure, Held(PART_PREPARING, directive.prepare.token))
                self._events.append(Event(Kind.ELECTED, tenure, directive.prepare.token))
            case "catch_up":
                self._hold(tenure, Held(PART_SUCCESSOR))
                self._events.append(Event(Kind.CATCH_UP, tenure))
            case "drain" if held:
                held.part = PART_DRAINING
                self._hold(tenure, held)
                self._drain(tenure, held, directive.drain.successor)
            case "continue" if held:
                held.part, held.early_successor = PART_ACTIVE, None
                self._hold(tenure, held)
                if held.is_announced:
                    self._events.append(Event(Kind.CONTINUE, tenure))
            case "revoke" if held:
                self._revoke(tenure)
                held.part = PART_REVOKING
            case "stand_by":
                self._forget(tenure, Kind.STAND_BY)
            case "ended":
                self._forget(tenure, Kind.LOST)
                self._stopped.discard(tenure)

    def _adopt(self, tenure: Tenure, listed: tenure_pb2.StandingTenure) -> None:
        """Takes over one tenure of a `Standing`, and announces what is new about it."""
        known, part = self.held.get(tenure), listed.part
        held = Held(part, listed.token)
        if known and known.part in (*_LEADING, PART_REVOKING):
            held.is_announced, held.is_confirmed = known.is_announced, known.is_confirmed
        self._hold(tenure, held)
        self._fresh.append(tenure)
        before = known.part if known else None
        if part == PART_DRAINING and (before != part or not held.is_announced):
            self._drain(tenure, held, listed.successor)
        elif part == before:
            return
        elif part == PART_ACTIVE and before == PART_DRAINING and held.is_announced:
            self._events.append(Event(Kind.CONTINUE, tenure))
        elif part == PART_POLLED:
            self._events.append(Event(Kind.POLL, tenure, held.token))
        elif part == PART_PREPARING:
            self._events.append(Event(Kind.ELECTED, tenure, held.token))
        elif part == PART_SUCCESSOR:
            self._events.append(Event(Kind.CATCH_UP, tenure))
        elif part == PART_REVOKING:
            self._revoke(tenure)

    def _hold(self, tenure: Tenure, held: Held) -> None:
        self.held[tenure] = held
        if held.part in _LEADING and tenure not in self._stopped:
            self._leading.add(tenure)
        else:
            self._leading.discard(tenure)

    def _drain(self, tenure: Tenure, held: Held, successor: str) -> None:
        if held.is_announced:
            self._events.append(Event(Kind.DRAINING, tenure, successor=successor))
        else:
            held.early_successor = successor

    def _revoke(self, tenure: Tenure) -> None:
        if tenure in self.held and tenure not in self._stopped:
            self.release(tenure)
            self._events.append(Event(Kind.REVOKED, tenure))

    def _forget(self, tenure: Tenure, kind: Kind) -> None:
        self._leading.discard(tenure)
        self.held.pop(tenure, None)
        self._events.append(Event(kind, tenure))
