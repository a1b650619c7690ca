"""Installs the SDK in an empty folder as README.md says, and runs its first example."""

import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from servers import PATIENCE, Servers, environment

SDK = Path(__file__).parents[1]


def first_block(language: str) -> str:
    blocks: list[str] = re.findall(f"(?s)```{language}\n(.*?)```", (SDK / "README.md").read_text())
    return blocks[0]


@pytest.mark.timeout(300)
def test_the_first_example(servers: Servers, tmp_path: Path) -> None:
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", tmp_path / "venv"], check=True)
    variables = environment() | {
        # The pip of the tests installs into the new environment, which saves installing another.
        "PATH": f"{tmp_path}/venv/bin:{Path(sys.executable).parent}:{os.environ['PATH']}",
        "PIP_PYTHON": f"{tmp_path}/venv/bin/python",
        "PYTHONPATH": "",
        "CHECKOUT": str(SDK.parents[1]),
        "QUORATE_ENDPOINTS": ",".join(servers.endpoints),
    }
    install = first_block("sh").replace("PATH", '"$CHECKOUT"')
    subprocess.run(["bash", "-ec", install], cwd=tmp_path, env=variables, check=True)
    assert list(tmp_path.glob("venv/lib/*/site-packages/quorate/py.typed"))
    (tmp_path / "main.py").write_text(first_block("python"))
    for number in (signal.SIGTERM, signal.SIGINT):
        with subprocess.Popen(
            ["python", "main.py"],
            cwd=tmp_path,
            env=variables,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        ) as example:
            try:
                assert example.stdout
                assert example.stdout.readline().startswith("leading with token")
                example.send_signal(number)
                assert example.communicate(timeout=PATIENCE)[1] == ""
            finally:
                example.kill()
        assert example.returncode == 0
        assert servers.query("group", "show", "reports")["group"]["state"]["vacancy"] == "released"
