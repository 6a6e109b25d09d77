"""Runs one health check of a container: commands run inside it, HTTP and TCP checks from the node."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

import trio

from swarmtui.agent.containers.create import Made
from swarmtui.agent.processes.probes import Probe, probe_from_outside
from swarmtui.agent.task.port_probes import NotConnected, NothingListens
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.objects.health import Kind
from swarmtui.objects.states import PublishMode
from swarmtui.util import loopback

SHELL = "/bin/sh"


def make_container_probe(made: Made, engine: Engine, container: Callable[[], str]) -> Probe:
    """Return the function that runs the container's health check. `container` returns the container's ID."""
    match made.check.test if made.check is not None else ():
        case ():
            return _nothing
        case (Kind.SHELL, line):
            return _Program(engine, container, (SHELL, "-c", line)).look
        case (Kind.COMMAND, *argv):
            return _Program(engine, container, tuple(argv)).look
        case test:
            return probe_from_outside(test, partial(_connect, made), made.output, loopback.HANG_UP_S)


async def _connect(made: Made, named: int) -> tuple[trio.SocketStream, int]:
    """Connect through a host port that is bound for this container, so that no other program can answer.

    `named` is the port in the health check: a container port, or else a published one.
    """
    published = [one for one in made.task.ports if one.protocol == "tcp"]
    bound = [*made.ports, *(one for one in published if one.publish_mode is PublishMode.HOST)]
    targets = [named, *(one.target_port for one in published if one.published_port == named)]
    binding = next((one for target in targets for one in bound if target in (0, one.target_port)), None)
    if binding is None:
        what = f"container port {named}" if named else "the container's TCP port"
        raise NotConnected(f"{what} is not published; add it to `ports`")
    if stream := await loopback.connect(binding.published_port, loopback.reaching(binding.address or loopback.IPV4)):
        return stream, binding.published_port
    raise NothingListens(binding.published_port)


async def _nothing() -> str:
    return ""


class _Program:
    """A health check that runs a command in the container.

    An engine cannot kill such a command, so no new one is started while the previous one hangs.
    """

    def __init__(self, engine: Engine, container: Callable[[], str], argv: tuple[str, ...]) -> None:
        self._engine, self._container, self._argv = engine, container, argv
        self._hangs = ""

    async def look(self) -> str:
        try:
            if self._hangs and await self._engine.exec_exit_code(self._hangs) is None:
                return "the previous health check is still running"
            self._hangs = await self._engine.create_exec(self._container(), self._argv)
            last_line = await self._engine.run_exec(self._hangs)
            code = await self._engine.exec_exit_code(self._hangs)
        except (EngineAway, EngineRefused) as error:
            return str(error)
        self._hangs = ""
        return "" if code == 0 else last_line or f"the health check exited with code {code}"
