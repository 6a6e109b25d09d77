"""Runs a real command as a simulated process."""

from __future__ import annotations

import io
import os
import shlex
import time
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from swarmtui.cli.run_command import execute
from swarmtui.client.discovery import CLUSTER_VARIABLE
from swarmtui.commands.framework.command import Context, Place
from swarmtui.interpreter.execution import with_global_options
from swarmtui.interpreter.grammar import parse
from swarmtui.interpreter.terminal import Terminal
from swarmtui.util.exception_groups import primary_error
from swarmtui.wire.codec import decode_message
from swarmtui.wire.frames import FrameReader
from swarmtui.wire.node_calls import Propose
from tests.virtual.machine import VirtualMachine

if TYPE_CHECKING:
    from tests.virtual.world import World


class Result(NamedTuple):
    code: int
    out: str
    error: str


class RunningCommand:
    """A command line without the word `swarmtui`. It is killed once it has sent `kill_after_writes` writes."""

    def __init__(
        self, world: World, line: str, directory: Path, environment: Mapping[str, str], kill_after_writes: int = 0
    ) -> None:
        self._parsed = parse(shlex.split(line))
        self._place = Place(environment.get(CLUSTER_VARIABLE), directory, environment)
        self._machine = VirtualMachine(world, environment)
        self._terminal = Terminal(io.StringIO(), io.StringIO(), self._parsed.format, self._parsed.is_quiet)
        self._writes_left = kill_after_writes
        self.process = world.start_process(line, self._main)
        if kill_after_writes:
            self.process.on_send = self._count_writes

    async def _main(self) -> int:
        os.chdir(self._place.start)
        place, arguments = with_global_options(self._parsed, self._place)
        context = Context(out=self._terminal, place=place, machine=self._machine, wall=time.time)
        try:
            await execute(self._parsed.command, context, arguments)
        except Exception as error:
            return self._terminal.report(primary_error(error))
        self._terminal.close()
        return 0

    def _count_writes(self, data: bytes) -> None:
        frames = FrameReader()
        frames.feed(data)
        for _, body in iter(frames.next_frame, None):
            if isinstance(getattr(decode_message(body), "call", None), Propose):
                self._writes_left -= 1
        if self._writes_left <= 0:
            self.process.kill()

    async def wait(self) -> Result:
        code = await self.process.wait()
        return Result(code, self._terminal.out.getvalue(), self._terminal.error.getvalue())
