"""Performs actions in a temporary directory, and observes what runs there without using the command under test."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

import psutil

from tests.container_engine import OwnEngine
from tests.sequences.actions import Await, Command, Shell

PROGRAM = Path(__file__).with_name("program.sh")
COMMAND_LIMIT_S = 90.0
TIMEOUT_S = 40.0
POLL_S = 0.1


class Finding(AssertionError):
    """The command under test did something that the manual rules out."""


class Entry(NamedTuple):
    """One line of the journal that `program.sh` writes."""

    event: str
    project: str
    service: str
    version: str
    id: str
    data: str


class Result(NamedTuple):
    code: int
    output: str


def wait_until_no_problem(find_problem: Callable[[], str | None]) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while text := find_problem():
        if time.monotonic() > deadline:
            raise Finding(f"after {TIMEOUT_S:g} s, {text}")
        time.sleep(POLL_S)


class Driver:
    def __init__(self, root: Path, command: Sequence[str], engine: OwnEngine | None) -> None:
        self.root, self._command, self._engine = root, command, engine
        inherited = {key: value for key, value in os.environ.items() if not key.startswith(("SWARMTUI_", "COMPOSE_"))}
        inherited.pop("PYTHONDONTWRITEBYTECODE", None)
        self._environment = inherited | {
            "XDG_STATE_HOME": str(root / "state"),
            "XDG_CACHE_HOME": str(root / "cache"),
            "XDG_RUNTIME_DIR": str(root / "run"),  # gives the sequence its own warm process
            "DOCKER_CONFIG": str(root / "docker"),
            "DOCKER_HOST": engine.address if engine else "unix:///nowhere/docker.sock",
            "NO_COLOR": "1",
        }
        self._step_start = 0
        self.last_output = ""

    def begin_step(self) -> None:
        self._step_start = len(self.journal())

    def perform(self, action: Shell | Await) -> None:
        if isinstance(action, Shell):
            subprocess.run(["sh", "-c", action.line], cwd=self.root, check=True)
        else:
            wait_until_no_problem(
                lambda: None if self._has_happened(action) else f"the journal has no `{action.words}`"
            )

    def run(self, command: Command) -> Result:
        result = self._run(command)
        self.last_output = result.output
        return result

    def query(self, directory: str, *words: str) -> list[dict]:
        """Return the rows that a read-only command prints, or none if it fails."""
        code, output = self._run(Command(directory, (*words, "--format", "json"), frozenset()))
        return [] if code else [json.loads(line) for line in output.splitlines() if line.startswith("{")]

    def journal(self) -> list[Entry]:
        lines = (self.root / "shared/journal").read_text().split("\n")[:-1]
        return [Entry(*line.split()) for line in lines]

    def serving(self) -> list[Entry]:
        """Return the programs that are ready. The processes of containers are visible here too."""
        ids = set()
        for process in psutil.process_iter():
            with suppress(psutil.Error):
                if process.name() in ("sh", "sleep"):
                    ids.add(process.environ().get("SERVING"))
        return [entry for entry in self.journal() if entry.id in ids]

    def containers(self) -> list[str]:
        return self._docker("ps", "--quiet")

    def volumes(self) -> list[str]:
        return sorted(self._docker("volume", "ls", "--quiet"))

    def clean_up(self) -> None:
        """Kill what the sequence started. After a finding, `down` cannot be trusted to do that."""
        while processes := self._processes():
            for process in processes:
                with suppress(psutil.Error):
                    process.kill()
            time.sleep(POLL_S)
        if self._engine:
            for listing, removal in (
                ("ps --all --quiet", "rm --force"),
                ("volume ls --quiet", "volume rm"),
                ("network ls --quiet --filter type=custom", "network rm"),
                ("images --quiet --filter since=box:1", "rmi --force"),
            ):
                if ids := self._docker(*listing.split()):
                    self._docker(*removal.split(), *ids)

    def _run(self, command: Command) -> Result:
        with tempfile.TemporaryFile("w+") as output:
            process = subprocess.Popen(
                [*self._command, *command.words],
                cwd=self.root / command.directory,
                env=self._environment,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
            )
            try:
                if command.signal:
                    number, event = command.signal
                    wait_until_no_problem(
                        lambda: (
                            None if process.poll() is not None or self._has_happened(event) else f"no `{event.words}`"
                        )
                    )
                    process.send_signal(number)
                process.wait(COMMAND_LIMIT_S)
            except (subprocess.TimeoutExpired, Finding) as error:
                process.kill()
                process.wait()
                output.seek(0)
                self.last_output = output.read()
                raise Finding(f"`{' '.join(command.words)}` hangs: {error}") from None
            output.seek(0)
            return Result(process.returncode, output.read())

    def _has_happened(self, event: Await) -> bool:
        return any(" ".join(entry).startswith(f"{event.words} ") for entry in self.journal()[self._step_start :])

    def _docker(self, *words: str) -> list[str]:
        return self._engine.docker(*words, check=False).stdout.decode().split() if self._engine else []

    def _processes(self) -> list[psutil.Process]:
        """Return the processes that inherited this driver's environment or name its directory."""
        found = []
        for process in psutil.process_iter():
            with suppress(psutil.Error):
                inherits = process.environ().get("XDG_STATE_HOME") == self._environment["XDG_STATE_HOME"]
                if inherits or any(f"{self.root}/" in word for word in process.cmdline()):
                    found.append(process)
        return found


@contextmanager
def driving(command: Sequence[str], engine: OwnEngine | None) -> Iterator[Driver]:
    root = Path(tempfile.mkdtemp(prefix="sequence-", dir="/tmp"))  # short, because it holds Unix sockets
    (root / "run").mkdir(mode=0o700)
    (root / "shared").mkdir()
    (root / "shared/journal").touch()
    shutil.copy(PROGRAM, root / "shared")
    driver = Driver(root, command, engine)
    try:
        yield driver
    finally:
        driver.clean_up()
        shutil.rmtree(root, ignore_errors=True)
