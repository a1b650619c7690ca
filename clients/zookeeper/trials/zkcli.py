"""ZooKeeper's own shell, before and after a kill of the leader."""

import re

from harness import install
from harness.cluster import Cluster
from harness.trial import Failure, Trial

# Each command, with a pattern for what it prints.
BEFORE = [
    ("create /cli one", "Created /cli"),
    ("create /cli", "Node already exists: /cli"),
    ("create -s /cli/n- two", "Created /cli/n-0000000000"),
    ("create -e /cli/ephemeral", "Created /cli/ephemeral"),
    ("create -c /cli/container", "Created /cli/container"),
    ("create -t 3600000 /cli/ttl", "Created /cli/ttl"),
    ("ls /cli", r"\[container, ephemeral, n-0000000000, ttl\]"),
    ("getAllChildrenNumber /cli", "^4$"),
    ("getEphemerals /cli", r"\[/cli/ephemeral\]"),
    ("set -v 0 /cli three", ""),
    ("set -v 0 /cli four", "version No is not valid"),
    ("get -s /cli", r"^three$[\s\S]*?dataVersion = 1[\s\S]*?numChildren = 4"),
    ("sync /cli", "Sync is OK"),
    ("addWatch -m PERSISTENT_RECURSIVE /cli", ""),
    ("removewatches /cli -a", ""),
    ("addauth digest ann:secret", ""),
    ("whoami", "digest: ann"),
    ("create /private hidden auth::cdrwa", "Created /private"),
    ("getAcl /private", r"'digest,'ann:\S+\n: cdrwa"),
    ("config", r"\A\s*\Z|^server"),
    ("delete /cli", "Node not empty: /cli"),
]
AFTER = [
    ("sync /", "Sync is OK"),
    ("ls -R /cli", r"^/cli\n/cli/container\n/cli/n-0000000000\n/cli/ttl$"),
    ("get /private", "Insufficient permission"),
    ("addauth digest ann:secret", ""),
    ("setAcl /private world:anyone:r", ""),
    ("get /private", "^hidden$"),
    ("deleteall /cli", ""),
    ("stat /cli", "Node does not exist: /cli"),
]


def prepare() -> None:
    install.java("zookeeper")


def run(trial: Trial, cluster: Cluster) -> None:
    cluster.start()
    run_script(trial, cluster, BEFORE)
    cluster.kill_leader()
    run_script(trial, cluster, AFTER)
    trial.say(f"{len(BEFORE)} commands before a kill of the leader, and {len(AFTER)} after it")


def run_script(trial: Trial, cluster: Cluster, script: list[tuple[str, str]]) -> None:
    # The local command `version` marks where the output of the next command begins.
    commands = "".join(f"version\n{command}\n" for command, _ in script) + "version\nquit\n"
    shell = trial.spawn("shell", [
        "sh", "-c", 'exec "$@" 2>&1', "sh", *install.jvm("zookeeper", 48),
        "-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "org.apache.zookeeper.ZooKeeperMain",
        "-waitforconnection", "-server", cluster.connection_string], piped=True)
    output = shell.communicate(commands.encode(), timeout=120)[0].decode()
    trial.log("shell").write_text(output)
    # Another thread prints events, at any moment.
    output = re.sub(r"\n?WATCHER::\n|\n?WatchedEvent .*\n", "", output)
    answers = re.split(r"ZooKeeper CLI version: .*\n", output)[1:-1]
    if len(answers) != len(script):
        raise Failure(f"the shell answered {len(answers)} of {len(script)} commands")
    for (command, pattern), answer in zip(script, answers):
        if not re.search(pattern or r"\A\s*\Z", answer, re.MULTILINE):
            raise Failure(f"`{command}`: expected {pattern!r}, found {answer!r}")
