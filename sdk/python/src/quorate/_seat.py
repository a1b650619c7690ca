"""What a node does about one group: the table of campaigns in docs/internals/sdks.md."""

from collections.abc import Callable
from dataclasses import dataclass

from quorate._campaign import Campaign
from quorate._cluster import log
from quorate._leadership import Leadership, Outcome, Turn
from quorate._lease import Tenure
from quorate._session import Session
from quorate.v1.tenure_pb2 import PART_ACTIVE, PART_DRAINING, PART_PREPARING, PART_REVOKING


@dataclass(slots=True, eq=False)
class Term:
    """A tenure in which the node was elected."""

    tenure: Tenure
    # None until the readiness callback has answered.
    is_ready: bool | None = None
    has_reported: bool = False
    is_released: bool = False


@dataclass(frozen=True, slots=True)
class Offer:
    """A turn that has not ended."""

    turn: Turn
    campaign: Campaign
    term: Term


@dataclass(frozen=True, slots=True)
class Situation:
    """What is the same for all groups."""

    session: Session | None
    # A quarter of the TTL, in nanoseconds, and whether more than that is left.
    margin: int
    is_fresh: bool
    on_end: Callable[[Turn, Outcome], None]


@dataclass(slots=True, eq=False)
class Seat:
    """One group at one node. Change its fields, and then call `settle`.

    It outlives its campaign until the last turn and tenure have ended. So a group never has two
    runs, even if a new campaign begins at once.
    """

    group: str
    campaign: Campaign | None = None
    term: Term | None = None
    offer: Offer | None = None
    # The campaign with which the current session contends.
    contending: Campaign | None = None
    # The readiness callback has just failed in an active tenure.
    is_paused: bool = False
    # The campaign's loop has not come to take its turn.
    is_absent: bool = False
    # The campaign that has contended. For it, an unknown group was deleted.
    joined: Campaign | None = None
    # The group was deleted, and that was logged.
    is_orphaned: bool = False
    # A turn has outlived its tenure, and that was logged.
    is_late: bool = False

    @property
    def is_unused(self) -> bool:
        return not (self.campaign or self.term or self.offer or self.contending)

    def settle(self, now: Situation) -> Offer | None:
        """Sends the requests and signals that are due. Returns a new offer, if it makes one."""
        is_outlived = self.offer is not None and self.offer.term is not self.term
        wanted = None if is_outlived or self.is_paused or self.is_absent else self.campaign
        if now.session and wanted is not self.contending:
            self.contending = wanted
            if wanted:
                now.session.requests.contend(wanted._entry)
            else:
                now.session.requests.withdraw(self.group)
        if is_outlived and now.session and not self.is_late:
            log.warning("not contending for %r until its earlier code has returned", self.group)
        self.is_late = is_outlived and now.session is not None
        if self.offer and isinstance(self.offer.turn, Leadership):
            self._signal(now, self.offer, self.offer.turn)
        if self.offer and not is_outlived:
            return None
        if now.session and self.term and not self.term.is_released:
            return self._hold(now, now.session, self.term, wanted)
        return None

    def _signal(self, now: Situation, offer: Offer, run: Leadership) -> None:
        held = now.session and now.session.lease.held.get(offer.term.tenure)
        if not (held and now.is_fresh and run._lease.believed_until(offer.term.tenure)):
            run._stop()
        elif held.part != PART_ACTIVE or offer.campaign is not self.campaign:
            run.finishing._set()

    def _hold(
        self, now: Situation, session: Session, term: Term, wanted: Campaign | None
    ) -> Offer | None:
        """Decides about a tenure in which none of the user's code runs."""
        held = session.lease.held[term.tenure]
        is_ready = term.is_ready
        if not wanted:
            is_ready = False
        elif wanted._ready is None:
            is_ready = True
        turn = None
        if held.part == PART_PREPARING:
            if is_ready is None:
                turn = Turn(held.token, now.on_end)
            elif not term.has_reported:
                term.has_reported = True
                session.requests.report(term.tenure, "ready" if is_ready else "failed")
        elif held.part not in (PART_ACTIVE, PART_DRAINING, PART_REVOKING):
            return None
        elif held.part != PART_ACTIVE or is_ready is False or session.lease.is_stopped(term.tenure):
            term.is_released = True
            session.lease.release(term.tenure)
            session.requests.report(term.tenure, "released")
        elif now.is_fresh and is_ready:
            turn = Leadership(session.lease, term.tenure, held.token, now.margin, now.on_end)
        elif now.is_fresh:
            turn = Turn(held.token, now.on_end)
        if not turn or not wanted or self.offer:
            return None
        self.offer = Offer(turn, wanted, term)
        return self.offer
