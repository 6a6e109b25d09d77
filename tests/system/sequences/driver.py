"""What the real and the virtual driver share: they perform actions, and observe without the command under test."""

import shutil
import subprocess
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import NamedTuple

import trio

from tests.system.sequences.actions import Await, Command, PowerCut, Shell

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
    time: str  # in seconds


class Result(NamedTuple):
    code: int
    output: str


async def wait_until_no_problem(find_problem: Callable[..., Awaitable[str | None]], *arguments: object) -> None:
    deadline = trio.current_time() + TIMEOUT_S
    while text := await find_problem(*arguments):
        if trio.current_time() > deadline:
            raise Finding(f"after {TIMEOUT_S:g} s, {text}")
        await trio.sleep(POLL_S)


class Driver(ABC):
    """Works in `root`, the directory that holds all projects."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.last_output = ""
        self._step_start = 0
        (root / "shared").mkdir()
        (root / "shared/journal").touch()
        shutil.copy(PROGRAM, root / "shared")

    @abstractmethod
    def journal(self) -> list[Entry]:
        """Return what the programs have done so far."""

    @abstractmethod
    def serving(self) -> list[Entry]:
        """Return the `ready` entries of the programs that still run."""

    @abstractmethod
    async def _run(self, command: Command) -> Result:
        """Run the command to its end. Raises Finding if it hangs."""

    @abstractmethod
    async def _cut_power(self, cut: PowerCut) -> None:
        """Start the command, if there is one, and kill it with the cluster after the delay."""

    @abstractmethod
    async def update_states(self, directory: str, names: list[str]) -> dict[str, str]:
        """Return the state of each service's last update, if it had one, as the cluster has recorded it."""

    @abstractmethod
    async def task_states(self, directory: str, name: str) -> set[str]:
        """Return the states of a service's tasks as the cluster has recorded them, in lower case."""

    def begin_step(self) -> None:
        self._step_start = len(self.journal())

    async def perform(self, action: Shell | Await | PowerCut) -> None:
        if isinstance(action, Shell):
            self._run_shell(action.line)
        elif isinstance(action, PowerCut):
            await self._cut_power(action)
        else:
            await self._wait_for(action)

    async def run(self, command: Command) -> Result:
        result = await self._run(command)
        self.last_output = result.output
        if command.kill:
            await trio.sleep(command.kill.pause_s)
        return result

    def _run_shell(self, line: str) -> None:
        """This blocks, so that no virtual time passes meanwhile."""
        subprocess.run(["sh", "-c", line], cwd=self.root, check=True)

    async def _wait_for(self, event: Await, unless: Callable[[], bool] = lambda: False) -> None:
        async def find_problem() -> str | None:
            lines = map(" ".join, self.journal()[self._step_start :])
            if unless() or any(line.startswith(f"{event.words} ") for line in lines):
                return None
            return f"the journal has no `{event.words}`"

        await wait_until_no_problem(find_problem)
