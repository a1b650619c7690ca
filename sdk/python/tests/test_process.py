"""What the application does to its own process: busy threads, the GIL, forks and suspends."""

import asyncio
import ctypes
import subprocess
import sys
import time
from pathlib import Path

import pytest
from servers import PATIENCE, Servers, environment
from workers import Worker

from quorate import Node, _clock

TTL = 1.5


def test_a_busy_thread_does_not_starve_keep_alives(servers: Servers, group: str) -> None:
    with Node(servers.endpoints, ttl=TTL, healthy=lambda: True) as node:
        for leadership in node.campaign(group):
            with leadership:
                end = time.monotonic() + 3 * TTL
                while time.monotonic() < end:
                    pass
                assert leadership.should_continue()


def test_a_blocked_event_loop_does_not_starve_keep_alives(servers: Servers, group: str) -> None:
    async def main() -> None:
        async with Node(servers.endpoints, ttl=TTL) as node:
            async for leadership in node.campaign(group):
                async with leadership:
                    time.sleep(3 * TTL)  # noqa: ASYNC251
                    assert leadership.should_continue()

    asyncio.run(main())


def test_checks_are_false_after_a_call_that_holds_the_gil(servers: Servers, group: str) -> None:
    # Unlike `CDLL`, `PyDLL` keeps the GIL.
    sleep_with_gil = ctypes.PyDLL(None).usleep
    with Node(servers.endpoints, ttl=1) as node:
        runs = iter(node.campaign(group))
        with next(runs) as first:
            sleep_with_gil(1_800_000)
            assert not first.is_valid()
            assert not first.should_continue()
            assert first.time_left() == 0
        with next(runs) as second:
            assert second.is_valid()


def test_a_run_is_stopped_after_a_suspend(
    servers: Servers, group: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    # The timer for the end of this lease would come too late.
    with Node(servers.endpoints, ttl=3_600) as node:
        run = Worker(node.campaign(group)).next_run()
        now = _clock.now
        monkeypatch.setattr(_clock, "now", lambda: now() + 7_200 * _clock.SECOND)
        assert run.stopping.wait(PATIENCE)


FORK = """
import os, signal, sys, quorate

with quorate.Node(sys.argv[1]) as node:
    node.resign_on_signals()
    for leadership in node.campaign(sys.argv[2]):
        with leadership:
            if (child := os.fork()) == 0:
                assert not leadership.is_valid() and not leadership.should_continue()
                assert leadership.stopping.wait()
                sys.exit(7)
            assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 7
            if (child := os.fork()) == 0:
                signal.raise_signal(signal.SIGTERM)
                os._exit(0)
            assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == -signal.SIGTERM
            for other in node.campaign(sys.argv[2] + "-other"):
                with other:
                    assert leadership.should_continue()
                    print("the parent leads")
"""


def test_a_forked_child_believes_nothing_and_resigns_nothing(servers: Servers, group: str) -> None:
    done = subprocess.run(
        [sys.executable, "-c", FORK, ",".join(servers.endpoints), group],
        env=environment() | {"PYTHONPATH": str(Path(__file__).parents[1] / "src")},
        stdout=subprocess.PIPE,
        text=True,
        timeout=PATIENCE,
    )
    assert (done.returncode, done.stdout) == (0, "the parent leads\n")
