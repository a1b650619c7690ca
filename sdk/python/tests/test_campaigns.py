"""Campaigns in threads, against `quorate dev`."""

import threading

import pytest
from servers import PATIENCE, Servers, until
from workers import Worker, contenders

from quorate import Error, Node, _connect, _scheduler


def test_a_new_group_has_the_defaults_of_the_command(
    servers: Servers, node: Node, group: str
) -> None:
    run = Worker(node.campaign(group, priority=7)).next_run()
    servers.run("group", "create", f"{group}-by-hand")
    ours, theirs = (servers.query("group", "show", name) for name in (group, f"{group}-by-hand"))
    assert ours["group"]["spec"] == theirs["group"]["spec"]
    assert ours["group"]["state"]["token"] == run.token
    assert ours["contenders"][0]["spec"]["priority"] == 7
    assert 0 < run.time_left() <= 5


@pytest.mark.parametrize("spec", ["--policy=priority", "--policy=freshest", "--readiness"])
def test_a_handover_waits_for_the_work(
    servers: Servers, node: Node, rival: Node, group: str, spec: str
) -> None:
    servers.run("group", "create", group, spec)
    holder = Worker(node.campaign(group))
    holder.may_return.clear()
    first = holder.next_run()
    successor = Worker(rival.campaign(group))
    until(lambda: rival.name in contenders(servers, group))
    servers.run("group", "transfer", group, "--to", rival.name, "--no-wait")
    assert first.finishing.wait(PATIENCE)
    assert servers.query("group", "show", group)["group"]["state"]["phase"] == "draining"
    assert first.is_valid()
    assert not first.should_continue()
    assert not first.stopping
    assert successor.runs.empty()
    holder.may_return.set()
    assert successor.next_run().token > first.token
    assert not first.is_valid()
    assert node.name in contenders(servers, group)


def test_a_cancelled_handover_starts_another_run_under_the_same_token(
    servers: Servers, node: Node, rival: Node, group: str
) -> None:
    holder = Worker(node.campaign(group))
    holder.may_return.clear()
    first = holder.next_run()
    Worker(rival.campaign(group))
    until(lambda: rival.name in contenders(servers, group))
    servers.run("group", "transfer", group, "--no-wait")
    assert first.finishing.wait(PATIENCE)
    servers.run("group", "transfer", group, "--abort")
    # Directives come in order, so the node has heard of the abort once it leads another group.
    Worker(node.campaign(f"{group}-later")).next_run()
    holder.may_return.set()
    assert holder.next_run().token == first.token
    assert not first.is_valid()


@pytest.mark.parametrize("way", ["break", "return unasked", "raise", "never enter"])
def test_leaving_gives_the_group_up(servers: Servers, node: Node, group: str, way: str) -> None:
    def lead() -> None:
        for leadership in node.campaign(group):
            if way == "never enter":
                break
            with leadership:
                if way == "break":
                    break
                if way == "raise":
                    raise KeyError

    if way == "raise":
        with pytest.raises(KeyError):
            lead()
    else:
        lead()
    until(lambda: servers.query("group", "show", group)["group"]["state"]["phase"] == "vacant")
    assert not contenders(servers, group)
    assert Worker(node.campaign(group)).next_run().is_valid()


def test_a_loop_that_stays_away_is_withdrawn_until_it_returns(servers: Servers, group: str) -> None:
    with Node(servers.endpoints, ttl=1) as node:
        runs = iter(node.campaign(group))
        with next(runs) as first:
            servers.run("group", "transfer", group, "--force", "--no-wait")
            assert first.stopping.wait(PATIENCE)
        until(lambda: not contenders(servers, group))
        with next(runs) as second:
            assert second.token > first.token


def test_a_node_holds_no_tenure_while_a_run_outlives_its_own(servers: Servers, group: str) -> None:
    with Node(servers.endpoints, ttl=1) as node:
        runs = iter(node.campaign(group))
        with next(runs) as first:
            servers.run("group", "transfer", group, "--force", "--no-wait")
            # The only contender is elected again as soon as its lease is waited out.
            until(lambda: not contenders(servers, group))
        with next(runs) as second:
            assert second.token > first.token


def test_an_error_after_a_stop_is_logged_and_the_campaign_goes_on(
    servers: Servers, node: Node, group: str, caplog: pytest.LogCaptureFixture
) -> None:
    runs = iter(node.campaign(group))
    with next(runs) as first:
        servers.run("group", "transfer", group, "--force", "--no-wait")
        first.stopping.wait(PATIENCE)
        message = "the token is refused"
        raise KeyError(message)
    assert message in caplog.text
    with next(runs) as second:
        assert second.token > first.token


def test_a_handover_waits_for_the_readiness_callback(
    servers: Servers, node: Node, rival: Node, group: str
) -> None:
    servers.run("group", "create", group)
    has_begun, may_return = threading.Event(), threading.Event()

    def ready(_token: int) -> bool:
        has_begun.set()
        return may_return.wait(PATIENCE)

    Worker(node.campaign(group, ready=ready))
    assert has_begun.wait(PATIENCE)
    successor = Worker(rival.campaign(group))
    until(lambda: rival.name in contenders(servers, group))
    servers.run("group", "transfer", group, "--no-wait")
    # Directives and requests keep their order, so an early release would precede this.
    Worker(node.campaign(f"{group}-later")).next_run()
    assert servers.query("group", "show", group)["group"]["state"]["phase"] == "draining"
    may_return.set()
    successor.next_run()


def test_a_leadership_must_be_entered(node: Node, group: str) -> None:
    runs = iter(node.campaign(group))
    with pytest.raises(RuntimeError, match="with leadership"):
        next(runs).should_continue()
    with pytest.raises(RuntimeError, match="with leadership"):
        next(runs)


def test_a_group_never_has_two_runs_in_one_node(node: Node, group: str) -> None:
    old = Worker(campaign := node.campaign(group))
    old.may_return.clear()
    first = old.next_run()
    with pytest.raises(ValueError, match="already campaigns"):
        Worker(node.campaign(group)).next_run()
    campaign.resign()
    new = Worker(node.campaign(group))
    Worker(node.campaign(f"{group}-later")).next_run()
    assert new.runs.empty()
    assert first.is_valid()
    old.may_return.set()
    new.next_run()
    assert not first.is_valid()
    old.ended.result(PATIENCE)


def test_closing_waits_for_the_run_and_ends_the_session(servers: Servers, group: str) -> None:
    was_valid = []
    with Node(servers.endpoints) as node:
        worker = Worker(node.campaign(group))
        worker.may_return.clear()
        run = worker.next_run()

        def finish() -> None:
            run.finishing.wait(PATIENCE)
            servers.run("group", "show", group)
            was_valid.append(run.is_valid())
            worker.may_return.set()

        threading.Thread(target=finish).start()
    assert was_valid == [True]
    assert servers.query("group", "show", group)["group"]["state"]["vacancy"] == "released"
    assert node.name not in [session["node"] for session in servers.query("session", "list")]
    with pytest.raises(RuntimeError, match="closed"):
        node.campaign(group)


def test_a_revoked_session_is_replaced_but_contends_only_after_the_run(
    servers: Servers, group: str
) -> None:
    with Node(servers.endpoints, ttl=1) as node:
        worker = Worker(node.campaign(group))
        worker.may_return.clear()
        first = worker.next_run()
        other = Worker(node.campaign(f"{group}-other"))
        other.next_run()
        session = servers.query("group", "show", group)["contenders"][0]["session"]
        servers.run("session", "revoke", str(session))
        assert first.stopping.wait(PATIENCE)
        assert not first.is_valid()
        other.next_run()
        assert not contenders(servers, group)
        worker.may_return.set()
        assert worker.next_run().token > first.token


def test_a_deleted_group_stays_deleted(
    servers: Servers, node: Node, group: str, caplog: pytest.LogCaptureFixture
) -> None:
    worker = Worker(node.campaign(group))
    first = worker.next_run()
    servers.attempt("--timeout", "1s", "group", "delete", group)
    until(lambda: "was deleted" in caplog.text)
    # This fails if the node has created it.
    servers.run("group", "create", group)
    assert worker.next_run().token > first.token


def test_a_standby_notices_a_deletion(
    servers: Servers, node: Node, group: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_scheduler, "_CONTEND_AGAIN_AFTER", 3600.0)
    Worker(node.campaign(f"{group}-first")).next_run()
    servers.run("node", "cordon", node.name)
    servers.run("group", "create", group)
    Worker(node.campaign(group))
    until(lambda: contenders(servers, group))
    servers.run("group", "delete", group)
    servers.run("group", "create", group)
    until(lambda: contenders(servers, group))


@pytest.mark.parametrize("has_readiness", [True, False])
def test_a_node_that_is_not_ready_passes_and_is_asked_again(
    servers: Servers, node: Node, group: str, has_readiness: bool
) -> None:
    if not has_readiness:
        servers.run("group", "create", group)
    tokens: list[int] = []

    def ready(token: int) -> bool:
        tokens.append(token)
        if len(tokens) == 1 and has_readiness:
            raise OSError("the cache is cold")
        return len(tokens) > 1

    run = Worker(node.campaign(group, ready=ready)).next_run()
    assert tokens[0] < tokens[1] == run.token
    assert servers.query("group", "show", group)["group"]["spec"]["readiness"] == has_readiness


@pytest.mark.parametrize("sickness", ["false", "hangs"])
def test_an_unhealthy_node_loses_its_groups_until_it_recovers(
    servers: Servers, group: str, sickness: str
) -> None:
    healthy = threading.Event()
    healthy.set()
    callback = healthy.is_set if sickness == "false" else healthy.wait
    with Node(servers.endpoints, ttl=1, healthy=callback) as node:
        worker = Worker(node.campaign(group))
        first = worker.next_run()
        healthy.clear()
        assert first.stopping.wait(PATIENCE)
        until(lambda: not contenders(servers, group))
        healthy.set()
        assert worker.next_run().token > first.token


def test_a_name_that_stays_in_use_ends_the_campaigns(
    servers: Servers, node: Node, group: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_connect, "_NAME_IN_USE_MIN", 0)
    Worker(node.campaign(group)).next_run()
    with Node(servers.endpoints, name=node.name, ttl=0.2) as twin, pytest.raises(Error) as raised:
        Worker(twin.campaign(group)).next_run()
    assert raised.value.code == "node-live"
    assert node.name in raised.value.message


def test_labels_decide_who_may_lead(servers: Servers, group: str) -> None:
    servers.run("group", "create", group, "--require", "zone=a")
    with Node(servers.endpoints, name=group, labels={"zone": "a"}) as node:
        assert Worker(node.campaign(group)).next_run().is_valid()
