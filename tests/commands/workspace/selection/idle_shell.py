"""Runs the real CLI on cluster directories, up to the point where it would use a cluster."""

import io
import shlex
import sys
from collections.abc import Callable
from pathlib import Path

import attrs
import pytest

from swarmtui.cli import run_command
from swarmtui.client.discovery import register_cluster
from swarmtui.commands.machine.machine import ThisMachine
from swarmtui.datadir.manifest_file import encode_manifest
from swarmtui.interpreter.grammar import parse
from swarmtui.interpreter.terminal import Terminal
from swarmtui.objects.manifest import Manifest


class Used(BaseException):
    """Raised when a command starts to use the cluster in this directory."""


class IdleMachine(ThisMachine):
    """Finds real directories, but starts, stops and connects to nothing."""

    def connect(self, directory):
        raise Used(directory.parent)

    def is_running(self, directory):
        raise Used(directory.parent)

    async def wake_host(self, directory):
        raise Used(directory.parent)

    def remove(self, directory, record=None, volumes=()):
        raise Used(directory.parent)

    def create(self, cluster_file, base, files, backup=None, former=None):
        raise Used(base)


@attrs.frozen
class Outcome:
    code: int | None = None
    out: str = ""
    error: str = ""
    used: Path | None = None


def write(path: Path, text: str) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    return path


def project(base: Path, service: str, name: str = "compose.yaml", more: str = "") -> Path:
    """Write a project file with one service, and return its directory."""
    texts = {"Procfile": f"{service}: serve\n", "cluster.toml": f"[services.{service}]\ncommand = 'serve'\n"}
    write(base / name, texts.get(name, f"{more}\nservices: {{{service}: {{command: serve}}}}\n"))
    return base


def make_cluster(base: Path, *files: str, is_noted: bool = True) -> Path:
    directory = base / ".swarmtui"
    directory.mkdir(parents=True, mode=0o700)
    (directory / "nodes").mkdir()
    manifest = Manifest(
        id=f"id-{base.name}",
        name=base.name,
        profile="fast",
        created_at=1.0,
        nodes=(),
        cluster_file=next(iter(files), ""),
        later_files=files[1:],
        compose_project=base.name if files and files[0].endswith(".yaml") else "",
    )
    (directory / "cluster.json").write_bytes(encode_manifest(manifest))
    if is_noted:
        register_cluster(directory)
    return directory


@pytest.fixture
def shell(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[..., Outcome]:
    """Run a command, as in `shell(directory, "down -v", VARIABLE="value")`. None keeps the working directory."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setattr("swarmtui.commands.verbs.console._require_screen", lambda context: None)

    def run(directory: Path | None, line: str, stdin: str = "", **variables: str) -> Outcome:
        out, error, parsed = io.StringIO(), io.StringIO(), parse(shlex.split(line))
        with monkeypatch.context() as patch:
            if directory is not None:
                patch.chdir(directory)
            patch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(stdin.encode())))
            for name, value in variables.items():
                patch.setenv(name, value)
            try:
                code = run_command.run(parsed, Terminal(out, error, form=parsed.format), IdleMachine())
            except Used as used:
                return Outcome(None, out.getvalue(), error.getvalue(), used.args[0])
        return Outcome(code, out.getvalue(), error.getvalue())

    return run
