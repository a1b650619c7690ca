"""Milvus over the etcd API: one server keeps its metadata and its sessions in the cluster."""

import json
import lzma
import re
from pathlib import Path
from typing import Any

from harness import install
from harness.cluster import Quorate
from harness.failover import Writer
from harness.trial import Command, Failure, Trial, Unavailable, free_port, http

PROGRAMS = install.TARGET / "milvus-programs"


def package_data() -> Path:
    return next((install.TARGET / "milvus").glob("lib/*/site-packages/milvus/data"))


class Milvus:
    """The package's launcher always embeds an etcd, so this starts the package's server itself."""

    def __init__(self, trial: Trial, cluster: Quorate) -> None:
        self._trial = trial
        self._port = free_port()

        def fill_in(placeholder: re.Match[str]) -> str:
            name, default = placeholder[1], placeholder[2]
            if name.endswith("_port"):
                return str(self._port if name == "proxy_port" else free_port())
            if name == "system_log_path":
                return ""
            return default or str(trial.work / name)

        config = (package_data() / "config.yaml.template").read_text()
        config = re.sub(r"\{\{ (\w+)[^:}]*(?:: (\S+))? \}\}", fill_in, config)
        config = re.sub(r"endpoints: .*", f"endpoints: {','.join(cluster.etcd_addresses)}", config)
        config = config.replace("embed: true", "embed: false").replace(" ip: #", " ip: 127.0.0.1 #")
        trial.write("configs/milvus.yaml", config)
        trial.write("configs/glog.conf", (package_data() / "glog.conf").read_text())

    def start(self) -> None:
        env = {"DEPLOY_MODE": "STANDALONE", "LD_LIBRARY_PATH": str(PROGRAMS),
               "METRICS_PORT": str(free_port()), "MILVUS_RUN_DIR": str(self._trial.work / "run")}
        command: Command = [PROGRAMS / "milvus", "run", "standalone"]
        self._process = self._trial.start("milvus", command, env=env)
        self._trial.wait_for("Milvus", lambda: self.call("collections") is not None)

    def restart(self) -> None:
        self._trial.kill(self._process)
        self.start()

    def call(self, path: str, **fields: object) -> Any:
        body = json.dumps(fields).encode() if fields else None
        answer = json.loads(http(self._port, f"/v1/vector/{path}", body))
        if answer["code"] != 200:
            raise Unavailable(f"{path}: {answer}")
        return answer["data"]

    def create(self, collection: str) -> None:
        self.call("collections/create", collectionName=collection, dimension=32)

    def write(self, key: str) -> None:
        self.call("insert", collectionName="keys", data=[{"key": key, "vector": [0.5] * 32}])

    def read(self) -> set[str]:
        rows = self.call("query", collectionName="keys", filter="id > 0", outputFields=["key"],
                         limit=16000)
        return {row["key"] for row in rows}


def prepare() -> None:
    def unpack() -> None:
        for packed in (package_data() / "bin").glob("*.lzma"):
            (PROGRAMS / packed.stem).write_bytes(lzma.decompress(packed.read_bytes()))
            (PROGRAMS / packed.stem).chmod(0o755)

    install.venv("milvus")
    install.build(PROGRAMS, [install.TRIALS / "milvus" / "requirements.txt"], unpack)


def run(trial: Trial, cluster: Quorate) -> None:
    cluster.start()
    milvus = Milvus(trial, cluster)
    milvus.start()
    milvus.create("keys")
    writer = Writer(trial, milvus.write)
    writer.step("Milvus runs", lambda: None)
    writer.step("the coordinator's leader was killed", cluster.kill_leader)
    writer.step("a second collection was created", lambda: milvus.create("second"))
    writer.step("Milvus was killed, and started again", milvus.restart)
    writer.stop()
    writer.verify(milvus.read)
    if sorted(collections := milvus.call("collections")) != ["keys", "second"]:
        raise Failure(f"expected two collections, found {collections}")
