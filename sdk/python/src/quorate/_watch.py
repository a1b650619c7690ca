"""Follows a stream of updates from one server after another."""

from typing import Never, Protocol

from google.protobuf.message import Message

from quorate._cluster import ATTEMPT_TIMEOUT, Cluster, Retry, deadline
from quorate._errors import Error


class Watcher[Item](Protocol):
    def restart(self) -> Message:
        """Forgets what a broken stream left unfinished, and returns the request for a new one."""

    def apply(self, item: Item) -> None: ...

    def refused(self, error: Error) -> None:
        """Raises to end the watch."""


async def follow[Item: Message](
    cluster: Cluster, method: str, item: type[Item], silence_max: float, watcher: Watcher[Item]
) -> Never:
    retry = Retry(cluster, method)
    while True:
        try:
            await cluster.survey()
            async with deadline(ATTEMPT_TIMEOUT, cluster.address(retry.server)):
                call, message = await cluster.open(retry.server, method, watcher.restart(), item)
            with call:
                watcher.apply(message)
                while True:
                    async with deadline(silence_max, call.address):
                        watcher.apply(await call.receive())
                    retry.reset()
        except Error as error:
            if not cluster.forget_token(error) and not cluster.may_retry(error):
                watcher.refused(error)
                error.retry_after = 1
            await retry.failed(error)
