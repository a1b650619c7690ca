"""The trial node of docs/internals/sdks.md: work|hold NAME PREFIX COUNT TTL_MS."""

import asyncio
import os
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import quorate

JOB_SECONDS = 0.05
CHECKS = 100_000


def say(line: str) -> None:
    os.write(sys.stdout.fileno(), f"{line}\n".encode())


def record(event: str, leadership: quorate.Leadership) -> None:
    before = time.clock_gettime_ns(time.CLOCK_MONOTONIC)
    left = int(leadership.time_left() * 1e9)
    after = time.clock_gettime_ns(time.CLOCK_MONOTONIC)
    say(f"{event} {leadership.group} {leadership.token} {before} {after} {left}")


def work_in_thread(campaign: quorate.Campaign) -> None:
    for leadership in campaign:
        with leadership:
            while leadership.should_continue():
                record("begin", leadership)
                time.sleep(JOB_SECONDS)
                record("end", leadership)
            record("stop", leadership)


async def work_in_task(campaign: quorate.Campaign) -> None:
    async for leadership in campaign:
        async with leadership:
            try:
                while leadership.should_continue():
                    record("begin", leadership)
                    try:
                        await asyncio.sleep(JOB_SECONDS)
                    finally:
                        record("end", leadership)
            finally:
                record("stop", leadership)


class Holder:
    def __init__(self, count: int) -> None:
        self.count = count
        self.held: set[quorate.Leadership] = set()

    async def hold(self, campaign: quorate.Campaign) -> None:
        async for leadership in campaign:
            async with leadership:
                self.held.add(leadership)
                try:
                    if len(self.held) == self.count:
                        say("leading")
                    await leadership.finishing
                finally:
                    self.held.remove(leadership)

    def check_on_request(self) -> None:
        # Unbuffered: a daemon thread must not hold the lock of `sys.stdin` at exit.
        for _ in os.fdopen(sys.stdin.fileno(), "rb", buffering=0, closefd=False):
            leadership = next(iter(self.held.copy()), None)
            true, began = 0, time.monotonic_ns()
            if leadership:
                for _check in range(CHECKS):
                    true += leadership.is_valid()
            say(f"checked {true} {time.monotonic_ns() - began}")


async def main(mode: str, name: str, prefix: str, count: int, ttl: float) -> None:
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(count))
    holder = Holder(count)
    if mode == "hold":
        threading.Thread(target=holder.check_on_request, daemon=True).start()
    async with quorate.Node(name=name, ttl=ttl) as node, asyncio.TaskGroup() as tasks:
        node.resign_on_signals()
        for number in range(count):
            campaign = node.campaign(f"{prefix}{number}")
            if mode == "hold":
                tasks.create_task(holder.hold(campaign))
            # The trial judges both forms.
            elif number % 2:
                tasks.create_task(work_in_task(campaign))
            else:
                tasks.create_task(asyncio.to_thread(work_in_thread, campaign))


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["work" | "hold" as mode, name, prefix, count, ttl_ms]:
            asyncio.run(main(mode, name, prefix, int(count), int(ttl_ms) / 1000))
        case _:
            sys.exit(__doc__)
