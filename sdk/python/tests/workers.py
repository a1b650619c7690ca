"""Campaigns on threads, which a test steers."""

import threading
from concurrent.futures import Future
from queue import SimpleQueue

from servers import PATIENCE, Servers, until

from quorate import Campaign, Leadership


class Worker:
    """Each run waits until it is asked to finish, and then until `may_return` is set."""

    def __init__(self, campaign: Campaign) -> None:
        self.runs: SimpleQueue[Leadership] = SimpleQueue()
        self.may_return = threading.Event()
        self.may_return.set()
        self.ended: Future[None] = Future()
        threading.Thread(target=self._work, args=[campaign], daemon=True).start()

    def next_run(self) -> Leadership:
        until(lambda: not self.runs.empty() or self.ended.done())
        if self.runs.empty():
            self.ended.result()
        return self.runs.get_nowait()

    def _work(self, campaign: Campaign) -> None:
        try:
            for leadership in campaign:
                with leadership:
                    self.runs.put(leadership)
                    leadership.finishing.wait()
                    self.may_return.wait(PATIENCE)
        except Exception as error:
            self.ended.set_exception(error)
        else:
            self.ended.set_result(None)


def contenders(servers: Servers, group: str) -> set[str]:
    return {entry["node"] for entry in servers.query("group", "show", group)["contenders"]}
