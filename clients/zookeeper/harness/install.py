"""Installs and builds what the trials run, into `target/`, once for each state of the sources."""

import hashlib
import os
import shutil
import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path

from harness.trial import Command, Failure

ROOT = Path(__file__).resolve().parents[1]
TRIALS = ROOT / "trials"
TARGET = ROOT / "target"
TOOLS = ROOT.parent / "tools"
SHARED_JAVA = ROOT / "harness" / "java"


def call(command: Command, cwd: Path = ROOT) -> None:
    if subprocess.run(command, cwd=cwd, stdin=subprocess.DEVNULL).returncode != 0:
        raise Failure(f"failed: {' '.join(map(str, command))}")


def require(*programs: str) -> None:
    """Fails unless these toolchains are installed, in recent enough versions."""
    call([TOOLS / "require", *programs])


def debian(package: str, provides: str) -> None:
    """Installs a package unless `provides`, a program or an absolute path, is there."""
    if not shutil.which(provides) and not (os.path.isabs(provides) and os.path.exists(provides)):
        call(["apt-get", "update"])
        call(["apt-get", "install", "-y", "--no-install-recommends", package])


def build(folder: Path, sources: Sequence[Path], fill: Callable[[], None]) -> None:
    """Calls `fill` with an empty `folder`, unless an earlier call succeeded for these sources."""
    digest = hashlib.sha256(b"".join(source.read_bytes() for source in sources)).hexdigest()
    stamp = folder.with_name(f"{folder.name}.built")
    if folder.exists() and stamp.exists() and stamp.read_text() == digest:
        return
    stamp.unlink(missing_ok=True)
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    fill()
    stamp.write_text(digest)


def java(name: str) -> None:
    """Fetches the libraries of `trials/NAME/pom.xml`, and compiles the programs beside it."""
    require("java", "javac", "mvn")
    pom = TRIALS / name / "pom.xml"
    jars, classes = TARGET / name / "jars", TARGET / name / "classes"
    build(jars, [pom], lambda: call([
        "mvn", "-q", "-B", "-f", pom, "dependency:copy-dependencies", f"-DoutputDirectory={jars}",
        "-Dmdep.prependGroupId", f"-DmarkersDirectory={jars}"]))
    sources = sorted(pom.parent.glob("*.java"))
    if sources:
        sources += sorted(SHARED_JAVA.glob("*.java"))
        # The two lints that are off report the libraries' manifests and annotations.
        build(classes, [pom, *sources], lambda: call([
            "javac", "--release", "25", "-Xlint:all,-path,-classfile", "-Werror", "-proc:none",
            "-cp", f"{jars}/*", "-d", classes, *sources]))


def jvm(name: str, heap_mb: int, *classpath: Path) -> list[str]:
    """The start of a command that runs a class of `java(name)`, tuned for a small machine."""
    entries = [*classpath, SHARED_JAVA, TARGET / name / "classes", TARGET / name / "jars" / "*"]
    return ["java", f"-Xmx{heap_mb}m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
            "-XX:-UsePerfData", "-Djava.net.preferIPv4Stack=true", "-Djava.io.tmpdir=.",
            "-cp", ":".join(map(str, entries))]


def venv(name: str) -> None:
    """Installs `trials/NAME/requirements.txt` into `target/NAME`."""
    call([TOOLS / "venv", TRIALS / name / "requirements.txt", TARGET / name])


def lint() -> None:
    call([TOOLS / "lint", "flake8", "--max-line-length", "100", "run", "harness", "trials"])
    call([TOOLS / "lint", "mypy", "--strict", "--cache-dir", TARGET / "mypy", "run",
          *sorted(TRIALS.glob("*.py")), *sorted(TRIALS.glob("*/*.py"))])
