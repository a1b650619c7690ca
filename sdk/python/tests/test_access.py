"""TLS, logging in, and the cluster's identity."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from servers import PATIENCE, Relay, Servers, processes, until
from workers import Worker

from quorate import Client, Error, Node


def refusal(node: Node, group: str) -> Error:
    with pytest.raises(Error) as raised:
        Worker(node.campaign(group)).next_run()
    return raised.value


def certify(folder: Path, name: str, *options: str) -> tuple[str, str]:
    cert, key = str(folder / f"{name}.pem"), str(folder / f"{name}.key")
    command = ["openssl", "req", "-x509", "-nodes", "-subj", f"/CN={name}", "-days", "1"]
    command += ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
    subprocess.run([*command, "-out", cert, "-keyout", key, *options], check=True)
    return cert, key


def test_tls(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    ca, ca_key = certify(tmp_path, "ca")
    signed = ("-CA", ca, "-CAkey", ca_key, "-addext", "basicConstraints=CA:FALSE")
    server = certify(tmp_path, "server", *signed, "-addext", "subjectAltName=IP:127.0.0.1")
    cert, key = certify(tmp_path, "client", *signed)
    tls = ("--client-tls-cert", server[0], "--client-tls-key", server[1], "--client-tls-ca", ca)
    with processes(tmp_path, 1, tls, ("--cacert", ca, "--cert", cert, "--key", key)) as servers:
        address = servers.endpoints[0].removeprefix("https://")
        with Node(address, ca_file=ca, cert_file=cert, key_file=key) as node:
            assert Worker(node.campaign("by-file")).next_run().is_valid()
        caplog.set_level("DEBUG", "quorate")
        with Node(address, cert_file=cert, key_file=key) as node:
            worker = Worker(node.campaign("untrusted"))
            until(lambda: "CERTIFICATE_VERIFY_FAILED" in caplog.text)
            assert worker.runs.empty()
        renewed, _ = certify(tmp_path, "old-ca")
        with Node(address, ca_file=renewed, cert_file=cert, key_file=key) as node:
            caplog.clear()
            worker = Worker(node.campaign("renewed"))
            until(lambda: "CERTIFICATE_VERIFY_FAILED" in caplog.text)
            Path(renewed).write_bytes(Path(ca).read_bytes())
            assert worker.next_run().is_valid()
        monkeypatch.setenv("SSL_CERT_FILE", ca)
        with Node(servers.endpoints, cert_file=cert, key_file=key) as node:
            assert Worker(node.campaign("by-system")).next_run().is_valid()
        with pytest.raises(ValueError, match="key_file"):
            Node(address, cert_file=cert, key_file=ca_key)


@pytest.fixture(scope="module")
def guarded(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Servers]:
    """One server with access control. Each user's password is `secret`."""
    with processes(tmp_path_factory.mktemp("guarded"), 1, ("--bcrypt-cost", "4")) as servers:
        for user in ("admin", "orders", "rotating"):
            servers.run("access", "add-user", user, stdin="secret\n")
        servers.run("access", "grant", "admin", "admin")
        servers.run("access", "grant", "orders", "node", "orders/")
        servers.run("access", "grant", "orders", "operator", "orders/own/")
        servers.run("access", "grant", "rotating", "admin")
        servers.run("group", "create", "orders/1", "billing/1")
        servers.run("access", "enable")
        servers.options = ["--user", "admin", "--password", "secret"]
        yield servers


def test_a_missing_role_ends_only_its_campaign(guarded: Servers) -> None:
    allowed, denied = ["orders/1", "orders/own/1"], ["billing/1", "orders/missing"]
    with Node(guarded.endpoints, user="orders", password="secret") as node:
        workers = {group: Worker(node.campaign(group)) for group in denied + allowed}
        for group in allowed:
            assert workers[group].next_run().is_valid()
        for group in denied:
            with pytest.raises(Error, match=group) as raised:
                workers[group].next_run()
            assert raised.value.code == "permission-denied"
        with pytest.raises(Error, match="permission-denied"):
            next(iter(node.observe("billing/1")))


def test_a_wrong_password_and_no_user_are_refused(guarded: Servers) -> None:
    with Node(guarded.endpoints, user="orders", password="wrong") as node:
        assert "password of user 'orders'" in refusal(node, "orders/1").message
    with Node(guarded.endpoints) as node:
        assert refusal(node, "orders/1").code in ("unauthenticated", "permission-denied")


def test_a_token_that_has_ended_is_replaced(guarded: Servers) -> None:
    with Node(guarded.endpoints, user="rotating", password="secret") as node:
        Worker(node.campaign("before")).next_run()
        token = node._cluster._token
        guarded.run("access", "set-password", "rotating", stdin="secret\n")
        assert Worker(node.campaign("after")).next_run().is_valid()
        assert node._cluster._token != token


def test_an_outdated_password_ends_the_node(guarded: Servers) -> None:
    guarded.run("access", "add-user", "outdated", stdin="secret\n")
    guarded.run("access", "grant", "outdated", "admin")
    with (
        Relay(guarded.endpoints[0]) as relay,
        Node(relay.endpoint, user="outdated", password="secret") as node,
    ):
        worker = Worker(node.campaign("outdated"))
        worker.next_run()
        guarded.run("access", "set-password", "outdated", stdin="renewed\n")
        relay.disconnect()
        with pytest.raises(Error, match="wrong name or password"):
            worker.ended.result(PATIENCE)


def test_a_user_does_no_harm_while_authentication_is_off(servers: Servers, group: str) -> None:
    with Node(servers.endpoints, user="orders", password="secret") as node:
        assert Worker(node.campaign(group)).next_run().is_valid()


def test_only_one_cluster_is_used(servers: Servers, guarded: Servers, group: str) -> None:
    identity = servers.query("status")["cluster_identity"]
    with Node(guarded.endpoints + servers.endpoints) as node:
        run = Worker(node.campaign(group)).next_run()
        with Client(guarded.endpoints + servers.endpoints[:1], cluster_identity=identity) as client:
            assert run.token in (state.token for state in client.observe(group))
    with Node(guarded.endpoints, cluster_identity=identity) as node:
        assert refusal(node, group).code == "other-cluster"
    with Node(guarded.endpoints + servers.endpoints[:1]) as node:
        assert "different clusters" in refusal(node, group).message
