"""The requests of a session: batched, and one at a time (rule 8 of node.proto)."""

from itertools import islice

from quorate._lease import Tenure
from quorate.v1.node_pb2 import Close, Contend, ContendEntry, NodeUp, Reports, Withdraw
from quorate.v1.tenure_pb2 import Report

BATCH_MAX = 1_000
# Far below the limit of a message, so that keep-alives do not wait long behind one.
_BATCH_BYTES_MAX = 1 << 20


class Requests:
    """Collects what the session has to say. `current` is repeated until it is answered."""

    def __init__(self) -> None:
        self.seq = 0
        self.current: NodeUp | None = None
        self.is_closing = False
        self._contends: dict[str, ContendEntry] = {}
        self._withdrawals: dict[str, None] = {}
        self._reports: dict[tuple[Tenure, str], None] = {}
        self._batch_max = BATCH_MAX

    def contend(self, entry: ContendEntry) -> None:
        self._withdrawals.pop(entry.group, None)
        self._contends[entry.group] = entry

    def withdraw(self, group: str) -> None:
        self._contends.pop(group, None)
        self._withdrawals[group] = None

    def report(self, tenure: Tenure, kind: str) -> None:
        """`kind` names a field of `Report`. Positions are 0."""
        self._reports[tenure, kind] = None

    def split(self, refused: int) -> None:
        """Halves the next batches of `Contend`, to find the entry that had one refused whole."""
        self._batch_max = max(1, refused // 2)

    def advance(self) -> NodeUp | None:
        """The next request to send, unless one is unanswered."""
        if self.current is not None:
            return None
        seq = self.seq + 1
        # Withdrawals come first: after a release, a contender may be elected again.
        if self._withdrawals:
            groups = _take(self._withdrawals)
            self.current = NodeUp(withdraw=Withdraw(request_seq=seq, groups=groups))
        elif self._reports:
            reports = [_report(*report) for report in _take(self._reports)]
            self.current = NodeUp(report=Reports(request_seq=seq, reports=reports))
        elif self.is_closing:
            self.current = NodeUp(close=Close(request_seq=seq))
        elif self._contends:
            self.current = NodeUp(contend=Contend(request_seq=seq, entries=self._take_contends()))
        else:
            self._batch_max = BATCH_MAX
            return None
        self.seq = seq
        return self.current

    def _take_contends(self) -> list[ContendEntry]:
        entries, size = [], 0
        for entry in islice(self._contends.values(), self._batch_max):
            entries.append(entry)
            size += entry.ByteSize()
            if size > _BATCH_BYTES_MAX:
                break
        for entry in entries:
            del self._contends[entry.group]
        return entries


def _take[Key](waiting: dict[Key, None]) -> list[Key]:
    keys = list(islice(waiting, BATCH_MAX))
    for key in keys:
        del waiting[key]
    return keys


def _report(tenure: Tenure, kind: str) -> Report:
    report = Report()
    report.tenure.group, report.tenure.incarnation, report.tenure.number = tenure
    if kind in ("polled", "ready"):
        setattr(report, kind, 0)
    else:
        getattr(report, kind).SetInParent()
    return report
