"""Networks and servers that fail."""

import logging
import signal
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
import pytest
from servers import PATIENCE, Relay, Servers, processes, until
from workers import Worker

from quorate import Node


def test_a_node_that_is_cut_off_stops_before_its_lease_ends(
    servers: Servers, rival: Node, group: str, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.WARNING, "quorate")
    with Relay(servers.endpoints[0]) as relay, Node(relay.endpoint, ttl=2) as node:
        holder = Worker(node.campaign(group))
        holder.may_return.clear()
        first = holder.next_run()
        successor = Worker(campaign := rival.campaign(group))
        relay.is_open.clear()
        assert first.stopping.wait(PATIENCE)
        assert 0 < first.time_left() <= 0.5
        second = successor.next_run()
        assert not first.is_valid()
        assert second.token > first.token
        until(lambda: "still trying" in caplog.text)
        holder.may_return.set()
        relay.is_open.set()
        campaign.resign()
        assert holder.next_run().token > second.token


def test_requests_survive_broken_connections(servers: Servers, group: str) -> None:
    with Relay(servers.endpoints[0]) as relay, Node(relay.endpoint, ttl=20) as node:
        first = Worker(node.campaign(group)).next_run()
        for number in range(5):
            worker = Worker(node.campaign(f"{group}/{number}"))
            relay.disconnect()
            worker.next_run()
        assert first.should_continue()


def test_an_endpoint_of_another_program_is_passed_over(servers: Servers, group: str) -> None:
    stranger = grpc.server(ThreadPoolExecutor(1))
    address = f"127.0.0.1:{stranger.add_insecure_port('127.0.0.1:0')}"
    stranger.start()
    try:
        with Relay(servers.endpoints[0]) as relay, Node([address, relay.endpoint], ttl=20) as node:
            first = Worker(node.campaign(group)).next_run()
            relay.disconnect()
            Worker(node.campaign(f"{group}/later")).next_run()
            assert first.should_continue()
    finally:
        stranger.stop(None)


def test_a_node_closes_while_no_server_answers(servers: Servers, group: str) -> None:
    with Relay(servers.endpoints[0]) as relay:
        relay.is_open.clear()
        with Node(relay.endpoint) as node:
            worker = Worker(campaign := node.campaign(group))
            until(lambda: campaign._has_begun)
        worker.ended.result(PATIENCE)


@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP], ids=["killed", "frozen"])
def test_a_run_outlives_its_server(tmp_path: Path, fault: signal.Signals) -> None:
    with processes(tmp_path, 3) as servers, Node(servers.endpoints) as node:
        run = Worker(node.campaign("first")).next_run()
        servers.processes[node._cluster.preferred].send_signal(fault)
        assert not run.finishing.wait(run.time_left())
        assert Worker(node.campaign("second")).next_run().is_valid()
        assert run.should_continue()
