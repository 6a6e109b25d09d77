"""Runs a real command as a simulated process."""

import io
import os
import shlex
import signal
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

import trio

from swarmtui.cli.run_command import execute
from swarmtui.client.discovery import CLUSTER_VARIABLE
from swarmtui.commands.framework.context import Context
from swarmtui.commands.framework.place import Place
from swarmtui.interpreter.execution import with_global_options
from swarmtui.interpreter.grammar import parse
from swarmtui.interpreter.terminal import Terminal
from swarmtui.util.exception_groups import primary_error
from swarmtui.wire.codec import decode_message
from swarmtui.wire.frames import FrameReader
from swarmtui.wire.host_calls import ShutDown
from swarmtui.wire.node_calls import Propose
from tests.system.virtual.machine import VirtualMachine
from tests.system.virtual.tasks import TaskProcess

if TYPE_CHECKING:
    from tests.system.virtual.world import World


class Result(NamedTuple):
    code: int
    out: str
    error: str


def count_writes(data: bytes) -> int:
    """Return how many of these frames ask to change the replicated state or to stop the cluster."""
    frames = FrameReader()
    frames.feed(data)
    calls = [getattr(decode_message(body), "call", None) for _, body in iter(frames.next_frame, None)]
    return sum(isinstance(call, Propose | ShutDown) for call in calls)


class _MachineWithPrograms(VirtualMachine):
    async def run_program(
        self,
        argv: Sequence[str],
        environment: Mapping[str, str],
        grace_s: float,
        *,
        directory: str,
        fails_on_signal: bool,
    ) -> int:
        """Run the program of `run`, which is simulated like a task's."""
        return await TaskProcess(self._world, "no node", list(argv), environment, directory).process.wait()


class RunningCommand:
    """A command line without the word `swarmtui`. It is killed once it has sent `kill_after_writes` writes."""

    def __init__(
        self, world: World, line: str, directory: Path, environment: Mapping[str, str], kill_after_writes: int = 0
    ) -> None:
        self._parsed = parse(shlex.split(line))
        self._place = Place(environment.get(CLUSTER_VARIABLE), directory, environment)
        self._machine = _MachineWithPrograms(world, environment)
        self._terminal = Terminal(io.StringIO(), io.StringIO(), self._parsed.format, self._parsed.is_quiet)
        self._writes_left = kill_after_writes
        self._interruption = trio.CancelScope()
        self.process = world.start_process(line, self._main)
        if kill_after_writes:
            self.process.on_send = self._count_writes

    async def _main(self) -> int:
        os.chdir(self._place.working_directory)
        place, arguments = with_global_options(self._parsed, self._place)
        context = Context(out=self._terminal, place=place, machine=self._machine, wall=time.time)
        try:
            with self._interruption:
                await execute(self._parsed.command, context, arguments)
        except Exception as error:
            return self._terminal.report(primary_error(error))
        self._terminal.close()
        if self._interruption.cancelled_caught:
            self._terminal.fail(f"interrupted; {context.interrupted}" if context.interrupted else "")
            return 128 + signal.SIGINT
        return 0

    def send_signal(self, number: int) -> None:
        """SIGINT lets the command clean up, and any other signal kills it."""
        if number == signal.SIGINT:
            self._interruption.cancel()
        else:
            self.process.kill(number)

    def _count_writes(self, data: bytes) -> None:
        self._writes_left -= count_writes(data)
        if self._writes_left <= 0:
            self.process.kill()

    async def wait(self) -> Result:
        code = await self.process.wait()
        return Result(code, self._terminal.out.getvalue(), self._terminal.error.getvalue())
