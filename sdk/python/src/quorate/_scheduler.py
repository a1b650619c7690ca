"""A node's campaigns, over one session after another. All of it runs on the driver's thread."""

import asyncio
from collections import OrderedDict
from functools import partial

from quorate import _clock
from quorate._campaign import Campaign
from quorate._cluster import Cluster, log
from quorate._connect import open_session
from quorate._driver import Driver
from quorate._errors import Error
from quorate._groups import GroupCreator
from quorate._health import Health
from quorate._leadership import Leadership, Outcome, Turn
from quorate._lease import Event, Kind
from quorate._seat import Seat, Situation, Term
from quorate._session import Owner, Session
from quorate._tokens import Tokens
from quorate.v1.group_pb2 import NodeSpec
from quorate.v1.node_pb2 import ContendEntry
from quorate.v1.tenure_pb2 import PART_PREPARING

# Timers stand still during a suspend, so the clock is read this often while there are turns.
_TICK = 0.1
_CONTEND_AGAIN_AFTER = 30.0
_PAUSE = 1.0
# A closing session that gets no answer for this long is left to expire.
_CLOSE_TIMEOUT = 3.0


class Scheduler:
    """Inputs mark seats as dirty, and `_settle` visits only those, once for a burst of inputs."""

    def __init__(
        self, driver: Driver, cluster: Cluster, node: NodeSpec, ttl: float, health: Health
    ) -> None:
        self._driver = driver
        self._node = node
        self._ttl = ttl
        self._owner = Owner(
            cluster,
            Tokens(),
            health,
            self._schedule,
            self._on_standing,
            self._contend_again,
            self._on_accepted,
            self._on_refused,
            self._on_repeat,
        )
        self._creator = GroupCreator(cluster, self._on_created)
        self._session: Session | None = None
        self._sessions: asyncio.Task[None] | None = None
        self._seats: dict[str, Seat] = {}
        self._dirty: dict[Seat, None] = {}
        self._turns: dict[Turn, Seat] = {}
        # By when the user must have claimed each turn, the earliest first.
        self._claim_deadlines: OrderedDict[Turn, float] = OrderedDict()
        self._runs = 0
        self._was_fresh = False
        self._is_scheduled = False
        self._timer: asyncio.TimerHandle | None = None
        self._has_resigned = False
        self._settled = asyncio.Event()

    def begin(self, campaign: Campaign) -> None:
        if self._has_resigned or campaign._is_over:
            campaign._finish(None)
            return
        seat = self._seat(campaign.group)
        if seat.campaign:
            message = f"this node already campaigns for {seat.group!r}; end that campaign first"
            campaign._finish(ValueError(message))
            return
        seat.campaign, seat.is_absent = campaign, False
        if seat.term:
            seat.term.is_ready = None
        self._touch(seat)
        if self._sessions is None or self._sessions.done():
            self._sessions = asyncio.create_task(self._keep_session())

    def end(self, campaign: Campaign, error: Exception | None = None) -> None:
        campaign._finish(error)
        if (seat := self._seats.get(campaign.group)) and seat.campaign is campaign:
            seat.campaign = None
            self._touch(seat)

    def abandon(self, campaign: Campaign) -> None:
        """The campaign's loop has ended, so it takes no more turns."""
        self.end(campaign)
        seat = self._seats.get(campaign.group)
        if seat and seat.offer and seat.offer.campaign is campaign:
            self._retract(seat.offer.turn)

    def wake(self, campaign: Campaign) -> None:
        seat = self._seats.get(campaign.group)
        if seat and seat.campaign is campaign and seat.is_absent:
            seat.is_absent = False
            self._touch(seat)

    def resign(self) -> None:
        self._has_resigned = True
        self._end_all(None)

    async def close(self) -> None:
        """Ends all campaigns, and then the session once all runs have returned."""
        self.resign()
        while self._runs or self._dirty:
            self._settled.clear()
            await self._settled.wait()
        if (session := self._session) and self._sessions:
            session.lease.end()
            session.requests.is_closing = True
            session.flush()
            seq = None
            while seq != session.requests.seq and not self._sessions.done():
                seq = session.requests.seq
                await asyncio.wait([self._sessions], timeout=_CLOSE_TIMEOUT)

    async def _keep_session(self) -> None:
        owner = self._owner
        try:
            while not self._has_resigned:
                await owner.health.wait(min(self._ttl / 12, 1))
                stream = await open_session(owner.cluster, self._node, self._ttl, owner.tokens)
                log.info("node %r has a session at %s", self._node.name, stream.call.address)
                await self._use(Session(owner, stream))
                if not self._has_resigned:
                    log.warning("node %r has lost its session", self._node.name)
        except Exception as error:
            self._end_all(error)

    async def _use(self, session: Session) -> None:
        self._session = session
        self._touch_all()
        refresh = asyncio.create_task(self._contend_regularly())
        try:
            await session.run()
        finally:
            refresh.cancel()
            self._session = None
            for seat in self._seats.values():
                seat.term = seat.contending = None
            self._touch_all()

    async def _contend_regularly(self) -> None:
        while True:
            await asyncio.sleep(_CONTEND_AGAIN_AFTER)
            for seat in self._seats.values():
                if not seat.term:
                    self._contend_again(seat.group)

    def _end_all(self, error: Exception | None) -> None:
        for seat in self._seats.values():
            if seat.campaign:
                self.end(seat.campaign, error)

    def _seat(self, group: str) -> Seat:
        if (seat := self._seats.get(group)) is None:
            seat = self._seats[group] = Seat(group)
        return seat

    def _touch(self, seat: Seat) -> None:
        self._dirty[seat] = None
        self._schedule()

    def _touch_all(self) -> None:
        self._dirty.update(dict.fromkeys(self._seats.values()))
        self._schedule()

    def _schedule(self) -> None:
        if not self._is_scheduled:
            self._is_scheduled = True
            asyncio.get_running_loop().call_soon(self._settle)

    def _settle(self) -> None:
        loop, session, now = asyncio.get_running_loop(), self._session, _clock.now()
        margin = round((session.ttl if session else self._ttl) * _clock.SECOND / 4)
        fresh_for = (session.lease.valid_until if session else 0) - margin - now
        if self._was_fresh != (fresh_for > 0):
            self._was_fresh = fresh_for > 0
            if self._runs and not self._was_fresh:
                log.warning("the lease of node %r is running out; stopping", self._node.name)
            self._touch_all()
        if session:
            for event in session.lease.poll(now):
                self._on_event(session, event)
        self._expire_turns(loop.time())
        situation = Situation(session, margin, self._was_fresh, self._post_end)
        self._visit(situation, claim_deadline=loop.time() + self._ttl)
        if session:
            session.flush()
        self._is_scheduled = False
        self._settled.set()
        if self._timer:
            self._timer.cancel()
        if self._turns:
            pause = min(_TICK, fresh_for / _clock.SECOND) if fresh_for > 0 else _TICK
            self._timer = loop.call_later(pause, self._schedule)

    def _visit(self, situation: Situation, claim_deadline: float) -> None:
        dirty, self._dirty = self._dirty, {}
        for seat in dirty:
            if offer := seat.settle(situation):
                self._turns[offer.turn] = seat
                self._claim_deadlines[offer.turn] = claim_deadline
                self._runs += isinstance(offer.turn, Leadership)
                offer.campaign._offer(offer.turn)
            elif seat.is_unused and self._seats.get(seat.group) is seat:
                del self._seats[seat.group]

    def _on_event(self, session: Session, event: Event) -> None:
        if event.kind is Kind.NEED_RESYNC:
            session.resync()
        if (tenure := event.tenure) is None:
            return
        if event.kind in (Kind.POLL, Kind.CATCH_UP):
            session.requests.report(tenure, "polled" if event.kind is Kind.POLL else "ready")
            return
        seat = self._seat(tenure[0])
        is_current = seat.term is not None and seat.term.tenure == tenure
        if event.kind in (Kind.LOST, Kind.STAND_BY):
            if is_current:
                seat.term = None
                # The group may have been deleted, and a `Standing` does not say so.
                self._contend_again(seat.group)
        elif not is_current and tenure in session.lease.held:
            seat.term, seat.joined = Term(tenure), seat.contending or seat.joined
        elif event.kind is Kind.CONTINUE and seat.offer:
            log.warning(
                "a handover of %r has ended before the work returned: see its --handover-deadline",
                seat.group,
            )
        self._dirty[seat] = None

    def _expire_turns(self, now: float) -> None:
        """Gives up the groups whose loops are busy elsewhere, so that other nodes can lead."""
        while self._claim_deadlines:
            turn, claim_deadline = next(iter(self._claim_deadlines.items()))
            if now < claim_deadline:
                return
            del self._claim_deadlines[turn]
            seat = self._turns[turn]
            assert seat.offer
            campaign = seat.offer.campaign
            if self._retract(turn) and seat.campaign is campaign:
                seat.is_absent = True
                log.warning("withdrawing from %r until its campaign's loop goes on", seat.group)

    def _retract(self, turn: Turn) -> bool:
        if not turn._claim():
            return False
        if isinstance(turn, Leadership):
            turn._stop()
        self._on_end(turn, Outcome.SKIPPED)
        return True

    def _post_end(self, turn: Turn, outcome: Outcome) -> None:
        """The only method that the user's threads call directly."""
        self._driver.post(partial(self._on_end, turn, outcome))

    def _on_end(self, turn: Turn, outcome: Outcome) -> None:
        seat = self._turns.pop(turn)
        self._claim_deadlines.pop(turn, None)
        offer, seat.offer = seat.offer, None
        assert offer
        if isinstance(turn, Leadership):
            self._runs -= 1
            if outcome is Outcome.QUIT:
                self.end(offer.campaign)
        elif outcome is not Outcome.SKIPPED and offer.campaign is seat.campaign:
            offer.term.is_ready = outcome is Outcome.DONE
            if offer.term is not seat.term:
                log.warning(
                    "the readiness callback of %r has outlived its tenure: "
                    "see the group's --prepare-deadline",
                    seat.group,
                )
            held = self._session and self._session.lease.held.get(offer.term.tenure)
            if held and held.part != PART_PREPARING and not offer.term.is_ready:
                seat.is_paused = True
                asyncio.get_running_loop().call_later(_PAUSE, self._unpause, seat)
        self._touch(seat)

    def _unpause(self, seat: Seat) -> None:
        seat.is_paused = False
        self._touch(seat)

    def _contend_again(self, group: str) -> None:
        if self._session and (seat := self._seats.get(group)) and seat.contending:
            self._session.requests.contend(seat.contending._entry)
            self._schedule()

    def _on_standing(self) -> None:
        """Rule 7 of node.proto: repeats the releases of tenures that are still listed."""
        assert self._session
        for seat in self._seats.values():
            if seat.term and seat.term.is_released and seat.term.tenure in self._session.lease.held:
                self._session.requests.report(seat.term.tenure, "released")

    def _on_repeat(self, entry: ContendEntry) -> None:
        self._contend_again(entry.group)

    def _on_accepted(self, entry: ContendEntry) -> None:
        if seat := self._seats.get(entry.group):
            seat.joined, seat.is_orphaned = seat.contending or seat.joined, False

    def _on_refused(self, entry: ContendEntry, error: Error) -> None:
        seat = self._seats.get(entry.group)
        if not seat or not seat.campaign or seat.campaign._entry != entry:
            return
        if error.code == "unknown-group" and seat.joined is seat.campaign:
            # Creating it would drop the rules that it had.
            if not seat.is_orphaned:
                seat.is_orphaned = True
                log.warning("%r was deleted; waiting until it is created again", seat.group)
            asyncio.get_running_loop().call_later(_PAUSE, self._contend_again, seat.group)
        elif error.code == "unknown-group":
            self._creator.add(seat.group, readiness=seat.campaign._ready is not None)
        elif error.code == "group-deleting" or self._owner.cluster.may_retry(error):
            asyncio.get_running_loop().call_later(_PAUSE, self._contend_again, seat.group)
        else:
            self.end(seat.campaign, error)

    def _on_created(self, group: str, error: Error | None) -> None:
        if error is None:
            self._contend_again(group)
        elif (seat := self._seats.get(group)) and seat.campaign:
            self.end(seat.campaign, error)
