"""Campaigns in asyncio tasks, against `quorate dev`."""

import asyncio
import threading
from functools import partial

import pytest
from servers import Servers, dev, until
from workers import Worker, contenders

from quorate import Leadership, Node


def test_a_stop_cancels_the_block_and_the_loop_goes_on(servers: Servers, group: str) -> None:
    revoke = partial(servers.run, "group", "transfer", group, "--force", "--no-wait")

    async def main() -> None:
        runs: list[Leadership] = []
        async with Node(servers.endpoints) as node:
            async for leadership in node.campaign(group):
                async with leadership:
                    runs.append(leadership)
                    if len(runs) == 1:
                        await asyncio.to_thread(revoke)
                        await asyncio.Event().wait()
        assert runs[0].token < runs[1].token
        task = asyncio.current_task()
        assert task
        assert task.cancelling() == 0

    asyncio.run(main())


def test_a_handover_cancels_nothing(servers: Servers, rival: Node, group: str) -> None:
    async def main() -> None:
        has_finished = False
        async with Node(servers.endpoints) as node:
            async for leadership in node.campaign(group):
                async with leadership:
                    successor = Worker(rival.campaign(group))
                    await asyncio.to_thread(until, lambda: len(contenders(servers, group)) == 2)
                    assert not await leadership.finishing.wait_async(0.01)
                    node.resign()
                    await leadership.finishing
                    await asyncio.to_thread(servers.run, "group", "show", group)
                    has_finished = leadership.is_valid() and successor.runs.empty()
        assert has_finished
        assert successor.next_run().token > leadership.token

    asyncio.run(main())


@pytest.mark.parametrize("way", ["cancel", "time out", "break before the block"])
def test_a_task_that_ends_gives_the_group_up(servers: Servers, group: str, way: str) -> None:
    async def lead(node: Node) -> None:
        async for leadership in node.campaign(group):
            if way == "break before the block":
                break
            async with leadership, asyncio.timeout(0 if way == "time out" else None):
                if way == "cancel" and (task := asyncio.current_task()):
                    task.cancel()
                await asyncio.Event().wait()

    async def main() -> None:
        async with Node(servers.endpoints) as node:
            [result] = await asyncio.gather(lead(node), return_exceptions=True)
            expected = {"cancel": asyncio.CancelledError, "time out": TimeoutError}
            assert isinstance(result, expected.get(way, type(None)))
            await asyncio.to_thread(until, lambda: not contenders(servers, group))

    asyncio.run(main())


def test_coroutine_callbacks_run_on_the_application_loop(servers: Servers, group: str) -> None:
    loops = {}

    async def healthy() -> bool:
        loops["healthy"] = asyncio.get_running_loop()
        return True

    async def ready(_token: int) -> None:
        loops["ready"] = asyncio.get_running_loop()

    async def main() -> None:
        async with Node(servers.endpoints, healthy=healthy) as node:
            async for leadership in node.campaign(group, ready=ready):
                async with leadership:
                    assert loops == dict.fromkeys(["healthy", "ready"], asyncio.get_running_loop())
            with pytest.raises(TypeError, match="async for"):
                next(iter(node.campaign(group, ready=ready)))

    asyncio.run(main())
    with pytest.raises(TypeError, match="async with"):
        Node(servers.endpoints, healthy=healthy).__enter__()


def test_ten_thousand_groups_need_no_thread_each() -> None:
    count = 10_000
    leading: set[str] = set()

    async def lead(node: Node, group: str) -> None:
        async for leadership in node.campaign(group):
            async with leadership:
                leading.add(group)
                if len(leading) == count:
                    assert threading.active_count() < 100
                    node.resign()
                await leadership.finishing

    async def main(servers: Servers) -> None:
        async with Node(servers.endpoints) as node, asyncio.TaskGroup() as tasks:
            for number in range(count):
                tasks.create_task(lead(node, f"tenants/{number}"))

    with dev() as servers:
        asyncio.run(main(servers))
        assert len(leading) == count
        assert servers.query("session", "list") == []
