"""Runs one health check of a container: commands run inside it, HTTP and TCP checks from the node."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

import trio

from swarmtui.agent.containers.request import ContainerPlan
from swarmtui.agent.processes.probes import Probe, make_builtin_probe
from swarmtui.agent.task.port_probes import NotConnected, NothingListens
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.objects.health import Kind
from swarmtui.objects.states import PublishMode
from swarmtui.util import loopback

SHELL = "/bin/sh"


def make_container_probe(plan: ContainerPlan, engine: Engine, container: Callable[[], str]) -> Probe:
    """Return the function that runs the container's health check. `container` returns the container's ID."""
    match plan.check.test if plan.check is not None else ():
        case ():
            return _always_pass
        case (Kind.SHELL, line):
            return _CommandProbe(engine, container, (SHELL, "-c", line)).run
        case (Kind.COMMAND, *argv):
            return _CommandProbe(engine, container, tuple(argv)).run
        case test:
            return make_builtin_probe(test, partial(_connect, plan), plan.output, loopback.HANG_UP_S)


async def _connect(plan: ContainerPlan, check_port: int) -> tuple[trio.SocketStream, int]:
    """Connect to the container through one of its own host ports, so that no other program can answer.

    `check_port` is the port that the health check names. It is matched against container ports, then published ports.
    """
    published = [one for one in plan.task.ports if one.protocol == "tcp"]
    bound = [*plan.ports, *(one for one in published if one.publish_mode is PublishMode.HOST)]
    targets = [check_port, *(one.target_port for one in published if one.published_port == check_port)]
    binding = next((one for target in targets for one in bound if target in (0, one.target_port)), None)
    if binding is None:
        what = f"container port {check_port}" if check_port else "the container's TCP port"
        raise NotConnected(f"{what} is not published; add it to `ports`")
    if stream := await loopback.connect(
        binding.published_port, loopback.addresses_to_dial(binding.address or loopback.IPV4)
    ):
        return stream, binding.published_port
    raise NothingListens(binding.published_port)


async def _always_pass() -> str:
    return ""


class _CommandProbe:
    """A health check that runs a command in the container.

    The engine cannot kill such a command, so no new check is started while the previous one is still running.
    """

    def __init__(self, engine: Engine, container: Callable[[], str], argv: tuple[str, ...]) -> None:
        self._engine, self._container, self._argv = engine, container, argv
        self._exec_id = ""

    async def run(self) -> str:
        try:
            if self._exec_id and await self._engine.exec_exit_code(self._exec_id) is None:
                return "the previous health check is still running"
            self._exec_id = await self._engine.create_exec(self._container(), self._argv)
            last_line = await self._engine.run_exec(self._exec_id)
            code = await self._engine.exec_exit_code(self._exec_id)
        except (EngineAway, EngineRefused) as error:
            return str(error)
        self._exec_id = ""
        return "" if code == 0 else last_line or f"the health check exited with code {code}"
