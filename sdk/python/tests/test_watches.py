"""The observer and the router."""

import asyncio
import os

import grpc
import pytest
from servers import PATIENCE, Relay, Servers, until
from workers import Worker

from quorate import Client, Error, GroupState, Leader, Node, slot_of
from quorate.v1.service_pb2 import HostShardsRequest, Mutation
from quorate.v1.service_pb2_grpc import QuorateStub


def test_an_observer_follows_one_group_across_connections(
    servers: Servers, node: Node, group: str
) -> None:
    with Relay(servers.endpoints[0]) as relay, Client(relay.endpoint) as client:
        states = iter(client.observe(group))
        assert next(states) == GroupState(group)
        Worker(node.campaign(f"{group}-longer")).next_run()
        campaign = node.campaign(group, endpoints=["db:1"], metadata={"zone": "a"})
        run = Worker(campaign).next_run()
        assert next(states) == GroupState(group, node.name, run.token, ("db:1",), {"zone": "a"})
        relay.disconnect()
        campaign.resign()
        assert next(states) == GroupState(group)
    assert list(states) == []


def test_an_observer_of_a_prefix_hears_of_a_deletion_that_it_missed(
    servers: Servers, group: str
) -> None:
    with Relay(servers.endpoints[0]) as relay, Client(relay.endpoint) as client:
        with Node(servers.endpoints) as node:
            Worker(node.campaign(f"{group}/a")).next_run()
            states = iter(client.observe(prefix=f"{group}/"))
            assert any(state.leader == node.name for state in states)
            relay.is_open.clear()
        servers.run("group", "delete", f"{group}/a")
        relay.disconnect()
        relay.is_open.set()
        assert next(states) == GroupState(f"{group}/a")


def host_shards(servers: Servers, node: Node, name: str) -> None:
    """Offers the node as a host, which the SDK has no call for."""
    Worker(node.campaign(f"{name}-session")).next_run()
    [view] = (view for view in servers.query("node", "list") if view["spec"]["name"] == node.name)
    mutation = Mutation(request_id=os.urandom(16), contract=1)
    with grpc.insecure_channel(servers.endpoints[0].removeprefix("http://")) as channel:
        stub = QuorateStub(channel)  # type: ignore[no-untyped-call]
        stub.HostShards(HostShardsRequest(mutation=mutation, session=view["session"], set=name))


def test_a_router_follows_the_leaders(servers: Servers, node: Node, group: str) -> None:
    servers.run("shards", "create", group, "--count", "2", "--replicas", "1", "--spread", "")
    with node.router(group) as router:
        assert [route.slots for route in router.routes] == [range(32_768), range(32_768, 65_536)]
        assert (router.route("a"), router.route(b"user/1")) == router.routes
        assert router.route("a").leader is None
        changed = router.changed
        host_shards(servers, node, group)
        until(lambda: servers.run("shards", "list", group).count("(loading)") == 2)
        run = Worker(node.campaign(router.route("a").shard, endpoints=["db:1"])).next_run()
        assert changed.wait(PATIENCE)
        until(lambda: router.route("a").leader == Leader(node.name, run.token, ("db:1",)))
        assert router.route("user/1").leader is None


def test_both_work_in_tasks(servers: Servers, group: str) -> None:
    servers.run("shards", "create", group, "--count", "1")

    async def main() -> None:
        async with Client(servers.endpoints) as client, client.router(group) as router:
            async for state in client.observe(prefix=f"{group}/"):
                assert state.group == router.route("a").shard
                break
            with pytest.raises(Error, match="missing"):
                await client.router("missing").__aenter__()

    asyncio.run(main())


def test_slots_are_those_of_the_servers() -> None:
    assert list(map(slot_of, ["", "a", "user/1", "größe"])) == [62_762, 704, 39_540, 48_784]
