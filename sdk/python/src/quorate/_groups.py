"""Creates the groups that campaigns find missing."""

import asyncio
import os
from collections.abc import Callable
from itertools import batched

from quorate._cluster import CONTRACT, Cluster
from quorate._errors import Error
from quorate._requests import BATCH_MAX
from quorate.v1 import group_pb2
from quorate.v1.service_pb2 import CreateGroupsRequest, Mutation, MutationReply, NamedSpec


class GroupCreator:
    """Calls `on_done` for each group with a refusal, or with None if it may exist now."""

    def __init__(self, cluster: Cluster, on_done: Callable[[str, Error | None], None]) -> None:
        self._cluster = cluster
        self._on_done = on_done
        self._waiting: dict[str, bool] = {}
        self._task: asyncio.Task[None] | None = None

    def add(self, group: str, readiness: bool) -> None:
        self._waiting[group] = readiness
        if self._task is None or self._task.done():
            self._task = asyncio.create_task(self._run())

    async def _run(self) -> None:
        while self._waiting:
            waiting, self._waiting = self._waiting, {}
            specs = (NamedSpec(name=name, spec=_SPECS[ready]) for name, ready in waiting.items())
            for batch in batched(specs, BATCH_MAX, strict=False):
                await self._create(batch)

    async def _create(self, groups: tuple[NamedSpec, ...]) -> None:
        # An attempt that is applied twice, or late, does no harm: it needs no headers for retries.
        mutation = Mutation(request_id=os.urandom(16), contract=CONTRACT)
        request = CreateGroupsRequest(mutation=mutation, groups=groups)
        refusal = None
        try:
            await self._cluster.call("CreateGroups", request, MutationReply)
        except Error as error:
            # Contending again tells which groups of the batch are still missing.
            if error.code not in ("group-exists", "group-deleting"):
                refusal = error._during("create the group")
        if refusal and len(groups) > 1:
            # One group has the whole batch refused, and must not end the other campaigns.
            await self._create(groups[: len(groups) // 2])
            await self._create(groups[len(groups) // 2 :])
            return
        for group in groups:
            self._on_done(group.name, refusal)


def _default_spec(readiness: bool) -> group_pb2.GroupSpec:
    """The defaults of `quorate group create`."""
    return group_pb2.GroupSpec(
        policy=group_pb2.ElectionPolicy(priority=group_pb2.PriorityPolicy()),
        readiness=readiness,
        prepare_deadline_ms=10_000,
        handover_deadline_ms=30_000,
        handover_overdue=group_pb2.OVERDUE_POLICY_ABORT,
        minimum_tenure_ms=5_000,
        cooldown_ms=1_000,
        cooldown_max_ms=60_000,
        spread=True,
        weight=1,
    )


_SPECS = {readiness: _default_spec(readiness) for readiness in (False, True)}
