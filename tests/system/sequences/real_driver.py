"""Performs actions with real processes, in a temporary directory."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO

import psutil
import trio

from tests.support.real_engine.container_engine import OwnEngine
from tests.system.sequences.actions import Command, PowerCut
from tests.system.sequences.driver import COMMAND_LIMIT_S, POLL_S, Driver, Entry, Finding, Result

KILL_AFTER = Path(__file__).with_name("kill_after.py")
POWER_CUT = Path(__file__).with_name("power_cut.py")


class RealDriver(Driver):
    def __init__(self, root: Path, command: Sequence[str], engine: OwnEngine | None) -> None:
        super().__init__(root)
        self._command = command
        self._engine = engine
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
        return [entry for entry in self.journal() if entry.id in ids and entry.event == "ready"]

    async def update_states(self, directory: str, names: list[str]) -> dict[str, str]:
        rows = await self._query(directory, "service", "inspect", *names)
        return {row["Spec"]["Name"]: row["UpdateStatus"].get("State") for row in rows if row.get("UpdateStatus")}

    async def task_states(self, directory: str, name: str) -> set[str]:
        rows = await self._query(directory, "service", "ps", name)
        return {row["CurrentState"].split()[0].lower() for row in rows}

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

    def _start(self, command: Command, output: IO[str]) -> subprocess.Popen[bytes]:
        program = self._command
        if command.kill:
            program = (sys.executable, str(KILL_AFTER), str(command.kill.writes))
        return subprocess.Popen(
            [*program, *command.words],
            cwd=self.root / command.directory,
            env=self._environment,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
        )

    async def _cut_power(self, cut: PowerCut) -> None:
        script = [sys.executable, POWER_CUT, self.root / cut.directory]
        if not cut.words:
            await trio.run_process(script)
            return
        command = Command(cut.directory, cut.words, frozenset())
        with tempfile.TemporaryFile("w+") as output, self._start(command, output) as process:
            await trio.run_process([*script, str(cut.delay_s), str(process.pid)])

    async def _run(self, command: Command) -> Result:
        with tempfile.TemporaryFile("w+") as output:
            process = self._start(command, output)
            try:
                if command.signal:
                    number, event = command.signal
                    await self._wait_for(event, unless=lambda: process.poll() is not None)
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

    async def _query(self, directory: str, *words: str) -> list[dict]:
        """Return the rows that a read-only command prints, or none if it fails."""
        code, output = await self._run(Command(directory, (*words, "--format", "json"), frozenset()))
        return [] if code else [json.loads(line) for line in output.splitlines() if line.startswith("{")]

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
def driving(command: Sequence[str], engine: OwnEngine | None) -> Iterator[RealDriver]:
    root = Path(tempfile.mkdtemp(prefix="sequence-", dir="/tmp"))  # short, because it holds Unix sockets
    (root / "run").mkdir(mode=0o700)
    driver = RealDriver(root, command, engine)
    try:
        yield driver
    finally:
        driver.clean_up()
        shutil.rmtree(root, ignore_errors=True)
