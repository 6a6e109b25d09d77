"""Runs one health check of a container: commands run inside it, HTTP and TCP checks from the node."""

from __future__ import annotations

import secrets
from collections.abc import Callable
from contextlib import suppress
from functools import partial

import trio

from swarmtui.agent.containers.request import ContainerPlan
from swarmtui.agent.launcher.client import LauncherLink
from swarmtui.agent.processes.probes import Probe, make_builtin_probe
from swarmtui.agent.task.port_probes import NotConnected, NothingListens
from swarmtui.engine.api import Engine, EngineAway, EngineRefused
from swarmtui.objects.health import CheckKind
from swarmtui.objects.states import PublishMode
from swarmtui.util import loopback

SHELL = "/bin/sh"
MARK_VARIABLE = "SWARMTUI_HEALTH_CHECK"
HUNG_CHECKS_MAX = 16  # keeps a container without a shell from filling up with checks

# Defines `signal_marked SIGNAL MARK...`, which signals the processes whose environment has one of the marks.
# It uses only builtins; `read` skips the NUL bytes.
SIGNAL_MARKED = """
signal_marked() {
    signal=$1; shift
    for process in /proc/[0-9]*; do
        variables= line=
        while IFS= read -r line; do variables=$variables$line; done < "$process/environ"
        for mark; do
            case $variables$line in *"$mark"*) kill "-$signal" "${process#/proc/}" ;; esac
        done
    done
}
"""
_KILL_SCRIPT = SIGNAL_MARKED + 'signal_marked 9 "$@"'


def make_container_probe(
    plan: ContainerPlan, engine: Engine, container: Callable[[], str], launcher: LauncherLink
) -> Probe:
    """Return the function that runs the container's health check. `container` returns the container's ID."""
    match plan.check.test if plan.check is not None else ():
        case ():
            return _always_pass
        case (CheckKind.SHELL, line):
            return _ContainerProbe(engine, container, (SHELL, "-c", line)).run
        case (CheckKind.COMMAND, *argv):
            return _ContainerProbe(engine, container, tuple(argv)).run
        case test:
            take_unstored = partial(launcher.take_unstored_output, plan.task.id)
            return make_builtin_probe(test, partial(_connect, plan), plan.output, take_unstored, loopback.HANG_UP_S)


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


class _ContainerProbe:
    """A health check that runs a command in the container.

    The engine kills its own checks at their timeout, but has no request to kill ours. So each run marks its processes
    with a variable, and the next run has the container's shell kill those that are left. It does not wait for that.
    """

    def __init__(self, engine: Engine, container: Callable[[], str], argv: tuple[str, ...]) -> None:
        self._engine, self._container, self._argv = engine, container, argv
        self._unfinished: dict[str, str] = {}  # the mark of each run that was cancelled, by exec ID

    async def run(self) -> str:
        try:
            self._unfinished = {id: mark for id, mark in self._unfinished.items() if await self._is_running(id)}
        except (EngineAway, EngineRefused) as error:
            return str(error)
        failure = f"{HUNG_CHECKS_MAX} earlier health checks still hang, and could not be killed"
        async with trio.open_nursery() as nursery:
            if self._unfinished:
                nursery.start_soon(self._kill, list(self._unfinished.values()))
            if len(self._unfinished) < HUNG_CHECKS_MAX:
                failure = await self._check()
        return failure

    async def _check(self) -> str:
        mark = f"{MARK_VARIABLE}={secrets.token_hex(8)}"
        try:
            id = await self._engine.create_exec(self._container(), self._argv, {"Env": [mark]})
            self._unfinished[id] = mark
            last_line = await self._engine.run_exec(id)
            code = await self._engine.exec_exit_code(id)
        except (EngineAway, EngineRefused) as error:
            return str(error)
        del self._unfinished[id]
        return "" if code == 0 else last_line or f"the health check exited with code {code}"

    async def _is_running(self, id: str) -> bool:
        try:
            return await self._engine.exec_exit_code(id) is None
        except EngineRefused as error:
            if error.status != 404:  # The engine forgets its exec instances when it restarts.
                raise
            return False

    async def _kill(self, marks: list[str]) -> None:
        with suppress(EngineAway, EngineRefused):  # for example, the image has no shell
            argv = (SHELL, "-c", _KILL_SCRIPT, SHELL, *marks)
            await self._engine.start_exec(await self._engine.create_exec(self._container(), argv))
